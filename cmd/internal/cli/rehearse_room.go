package cli

import (
	"cmp"
	"context"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/ticketing-go/ticketing/bench/rehearse"
	"github.com/ticketing-go/ticketing/client"
	"github.com/ticketing-go/ticketing/internal/adminclient"
	"github.com/ticketing-go/ticketing/internal/input"
)

const roomHelp = `
With --semaphore it rehearses a waiting room over HTTP, on a semaphore of its own. Its buyers follow the poll hint, leave,
hide the tab or fall asleep. It checks order, capacity, rate and kept places, and compares admissions with the ideal and
eta_seconds with the real wait. --servers then names HTTP_BIND addresses, and needs --admin and TICKETING_ADMIN_TOKEN.
It refuses a cluster that has reservations, stops when buyers arrive at another semaphore, and removes what it created.

With --url the same buyers are browsers at a running gate, whose --rate you may give to have it checked. They take real
places, and stop at admission unless --enter or --done is given. --gates starts temporary gates and a stand-in shop instead.
Each browser claims its own address in X-Forwarded-For, and with --codes it enters its own code. Never aim --url at production.

A waiting room passes only if its crowd was served: every buyer got a place, no request of an admitted buyer failed, and
each kind of request, timed from when it was due, kept --max-p99. Otherwise the drill says who was too slow.
`

// drillFlags lists, for each kind of drill, the flags that not every kind accepts. The empty kind is the drill of locks.
var drillFlags = map[string]string{
	"":          "servers client-token-file admin nodes ticketingd kill-leader sections seats arrive die hold lease wait histograms",
	"semaphore": "servers client-token-file admin nodes ticketingd kill-leader " + crowdFlags,
	"url":       "enter done keep-connections codes addresses " + crowdFlags,
	"gates":     "nodes ticketingd kill-leader codes addresses places-per-address " + crowdFlags,
}

const crowdFlags = "capacity rate visit duration max-p99 leave hide sleep rare"

// roomKinds are the flags that select the drill of a waiting room.
var roomKinds = []string{"semaphore", "url", "gates"}

// roomFlags are the flags of drill that concern a waiting room.
type roomFlags struct {
	rehearse.RoomOptions
	semaphore bool
}

func (f *roomFlags) add(c *cobra.Command) {
	f.RoomOptions = rehearse.RoomDefaults()
	set := c.Flags()
	set.BoolVar(&f.semaphore, "semaphore", false, "rehearse a waiting room through the HTTP API")
	set.StringArrayVar(&f.URLs, "url", nil, "rehearse with browsers at this `URL` behind a gate, never in production; repeat it for each gate")
	set.Var(countFlag[int]{&f.Gates}, "gates", "rehearse with browsers at this many temporary gates, in front of a stand-in shop")
	set.Lookup("gates").DefValue = "0"
	set.BoolVar(&f.Enter, "enter", false, "with --url: admitted browsers load the URL from the shop")
	set.StringVar(&f.Done, "done", "", "with --url: browsers enter, and after --visit request this `PATH`, which the gate's --done matches")
	set.BoolVar(&f.KeepConnections, "keep-connections", false, "with --url: each browser keeps a connection of its own, and the report counts them")
	set.Func("codes", "with --url or --gates: the gates' list of codes, a CSV `file`; each browser takes one", setListPath(&f.Codes))
	set.Var(countFlag[int]{&f.Addresses}, "addresses", "with --url or --gates: browsers share this many client addresses (default: one each)")
	set.Lookup("addresses").DefValue = "0"
	set.Var(countFlag[int]{&f.PlacesPerAddress}, "places-per-address", "with --gates: their limit of waiters from one address")
	set.Lookup("places-per-address").DefValue = "0"
	set.Var(countFlag[int]{&f.Capacity}, "capacity", "waiting room: number of permits (default 300, or 50000 with --rate)")
	set.Lookup("capacity").DefValue = "0"
	set.StringVar(&f.Rate, "rate", "", "waiting room: limit on admissions, `N/s` or N/m")
	set.Float64Var(&f.Mix.Leave, "leave", f.Mix.Leave, "waiting room: fraction of buyers that leave; naming one fraction sets the others to 0")
	set.Float64Var(&f.Mix.Hide, "hide", f.Mix.Hide, "waiting room: fraction that hide the tab, and then poll once a minute")
	set.Float64Var(&f.Mix.Sleep, "sleep", f.Mix.Sleep, "waiting room: fraction that sleep once, for 1 to 4 minutes")
	set.Float64Var(&f.Mix.Rare, "rare", f.Mix.Rare, "waiting room: fraction that poll every 2 minutes")
	times(c, map[string]*time.Duration{"visit": &f.Visit, "duration": &f.Duration, "max-p99": &f.MaxP99},
		map[string]string{"visit": "waiting room: mean time that a buyer stays inside", "duration": "waiting room: time after which buyers send no new requests",
			"max-p99": "waiting room: highest p99 of first visits, polls or admitted buyers' requests with which the drill passes"})

	otherArgs := c.Args
	c.Args = func(c *cobra.Command, args []string) error {
		if len(args) > 0 && f.semaphore {
			return usage("--semaphore takes no name: the drill creates a semaphore of its own, with --capacity and --rate")
		}
		return otherArgs(c, args)
	}
}

// kind returns the flag that selects the kind of drill, or "" for locks. It rejects the flags of other kinds.
func (f *roomFlags) kind(c *cobra.Command) (string, error) {
	given := c.Flags().Changed
	kind := ""
	for _, name := range roomKinds {
		switch {
		case !given(name), name == "semaphore" && !f.semaphore:
		case kind != "":
			return "", usage("use --%s or --%s, not both", kind, name)
		default:
			kind = name
		}
	}
	accepted := strings.Fields(drillFlags[kind])
	for _, other := range append([]string{""}, roomKinds...) {
		for name := range strings.FieldsSeq(drillFlags[other]) {
			switch {
			case !given(name), slices.Contains(accepted, name):
			case kind == "":
				return "", usage("--%s requires --%s", name, other)
			default:
				return "", usage("--%s does not apply with --%s", name, kind)
			}
		}
	}
	return kind, nil
}

// adopt takes over the flags that are shared with the drill of locks, whose defaults differ.
func (f *roomFlags) adopt(given func(flag string) bool, shared *rehearse.DrillOptions) error {
	f.Seed = shared.Seed
	f.Over = min(f.Over, f.Duration/2)
	f.AutoOver = !given("over")
	if given("over") {
		f.Over = shared.Over
	}
	if given("buyers") {
		f.Buyers = shared.Buyers
	}
	switch {
	case given("connections"):
		f.Conns = shared.Conns
	case !f.semaphore: // browsers do not wait for each other
		f.Conns = rehearse.MaxConns
	}
	shares := map[string]*float64{"leave": &f.Mix.Leave, "hide": &f.Mix.Hide, "sleep": &f.Mix.Sleep, "rare": &f.Mix.Rare}
	ownMix := given("leave") || given("hide") || given("sleep") || given("rare")
	for name, share := range shares { // order does not matter
		if ownMix && !given(name) {
			*share = 0
		}
	}
	switch { // to the options, 0 means the default
	case given("buyers") && f.Buyers == 0:
		return usage("--buyers must be at least 1")
	case given("capacity") && f.Capacity == 0:
		return usage("--capacity must be at least 1")
	case given("addresses") && f.Addresses == 0:
		return usage("--addresses must be at least 1")
	case given("max-p99") && f.MaxP99 == 0:
		return usage("--max-p99 must be above 0")
	case given("gates") && f.Gates == 0:
		return usage("--gates must be at least 1")
	case given("url") && given("visit") && f.Done == "":
		return usage("with --url, --visit needs --done")
	}
	return nil
}

// drillRoom runs the drill of a waiting room.
func (w *World) drillRoom(ctx context.Context, c *cobra.Command, f *roomFlags, stage *stageFlags, shared *rehearse.DrillOptions) error {
	if err := f.adopt(c.Flags().Changed, shared); err != nil {
		return err
	}
	f.Output = stage.output
	f.Output.Text, _ = w.Errs.(*os.File)
	if err := w.roomTarget(f, stage, shared.Admin); err != nil {
		return err
	}
	_, err := rehearse.Room(ctx, f.RoomOptions)
	return rehearsed(err)
}

// roomTarget completes the options that say where the buyers go.
func (w *World) roomTarget(f *roomFlags, stage *stageFlags, admins string) (err error) {
	if len(f.URLs) > 0 {
		f.TLS, err = client.Trust(cmp.Or(stage.tls, w.setting("TICKETING_TLS")))
		if err != nil {
			return exit{err, exitUsage}
		}
		return nil
	}
	if admins != "" && stage.servers == "" {
		return usage("--admin requires --servers")
	}
	if err := w.target(stage); err != nil {
		return err
	}
	f.Stage = stage.stage
	if stage.servers == "" {
		return nil
	}
	f.Servers, f.Admins = httpAddresses(stage.servers), httpAddresses(admins)
	f.Token, f.TLS = string(f.Stage.Target.Token), f.Stage.Target.TLS
	f.AcceptsPlain = w.acceptsPlain(stage)
	f.AdminToken, err = w.drillAdminToken()
	if err != nil {
		return exit{err, exitUsage}
	}
	return nil
}

func httpAddresses(list string) []string {
	addresses := input.List(list)
	for i := range addresses {
		addresses[i] = input.Address(addresses[i], -1)
	}
	return addresses
}

func (w *World) acceptsPlain(f *stageFlags) bool {
	return adminclient.AcceptsPlain(cmp.Or(f.tls, w.setting("TICKETING_TLS")))
}

// drillAdminToken finds the admin token where the operator's commands do.
func (w *World) drillAdminToken() (string, error) {
	token, file := w.setting("TICKETING_ADMIN_TOKEN"), w.setting("ADMIN_TOKEN_FILE")
	if token != "" || file == "" {
		return cmp.Or(token, w.setting("ADMIN_TOKEN")), nil
	}
	return w.tokenFromFile(file)
}
