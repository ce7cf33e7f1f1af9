package rehearse

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"fmt"
	"math"
	"net/http"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/bench/load/crowd"
	"github.com/ticketing-go/ticketing/internal/input"
	"github.com/ticketing-go/ticketing/internal/loadterms"
)

// Limits of a waiting room's drill.
const (
	MaxRoomBuyers = 1_000_000
	MaxGates      = 8
	maxCapacity   = 50_000 // permits; the server's limit
	maxDuration   = 24 * time.Hour
	maxMaxP99     = 5 * time.Minute  // a histogram holds twice that
	maxVisit      = 15 * time.Minute // the longest visit and its margin fit the default MAX_RESERVATION_LEASE
)

const (
	defaultCapacity = 300
	// assumedPace, in admissions per second, times the buyers' behavior at a gate whose limits are not given.
	assumedPace = 5
	// spareBuyers is how many times more buyers come by default than the room can admit, so that the queue never empties.
	spareBuyers    = 1.25
	leaseMargin    = 2 * time.Minute // beyond the longest visit, so that an outage does not expire a permit
	requestTimeout = 40 * time.Second
	// defaultMaxP99 outlasts a failover, but not the pause after which a browser repeats a failed request.
	defaultMaxP99 = 3 * time.Second
	// gentleArrivals, in buyers per second, is what one core of a gate serves with time to spare.
	gentleArrivals = 500
)

// RoomOptions describe the drill of a waiting room. It goes to URLs if there are any, and otherwise to a semaphore of its own: on
// Servers, or on the nodes of Stage, there through Gates if that is not 0.
type RoomOptions struct {
	Stage Stage // its Target is not used

	Servers, Admins   []string // HTTP_BIND and ADMIN_BIND addresses of a running cluster
	Token, AdminToken string
	TLS               *tls.Config
	AcceptsPlain      bool // AdminToken may go to a public address without TLS

	URLs  []string // a protected page, at each gate
	Enter bool     // with URLs: admitted browsers load that page from the shop
	Done  string   // with URLs: the path that ends a visit; it implies Enter
	Gates int
	CLI   string // the program that has the gate command; empty: this one

	Codes            string // with URLs or Gates: the path of the gates' list of codes, of which each buyer takes one
	Addresses        int    // with URLs or Gates: how many client addresses the buyers share; 0: one each
	PlacesPerAddress int    // with Gates: their limit; 0: none
	KeepConnections  bool   // with URLs: each browser keeps a connection of its own

	Capacity int    // 0: 300 without a Rate, and otherwise no limit. With URLs it describes the gate, and 0 means unknown.
	Rate     string // as the gate takes it; empty: no limit, or unknown

	Buyers   int // 0: enough to keep the queue full
	Mix      crowd.Mix
	Over     time.Duration
	AutoOver bool // lengthens Over for a large default number of Buyers
	Visit    time.Duration
	Duration time.Duration
	MaxP99   time.Duration // of each kind of request, for the crowd to count as served; 0: 3 s
	Conns    int           // requests in flight; browsers need MaxConns to arrive on time at a slow gate
	Seed     uint64
	Output   Output

	perSecond float64  // Rate
	codes     []string // of Codes
}

// RoomDefaults is the mixed crowd, for seven minutes.
func RoomDefaults() RoomOptions {
	return RoomOptions{Mix: crowd.Mixed(), Over: 10 * time.Second, Visit: time.Minute, Duration: 7 * time.Minute, MaxP99: defaultMaxP99, Conns: 128}
}

func badOption(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrOptions, fmt.Sprintf(format, args...))
}

// complete checks the options and fills in the defaults that depend on others.
func (o *RoomOptions) complete() error {
	if err := o.readRate(); err != nil {
		return err
	}
	switch {
	case o.Capacity < 0 || o.Capacity > maxCapacity:
		return badOption("--capacity must be 1 to %s, not %s", grouped(maxCapacity), grouped(o.Capacity))
	case o.Buyers < 0 || o.Buyers > MaxRoomBuyers:
		return badOption("--buyers must be 1 to %s for a waiting room, not %s", grouped(MaxRoomBuyers), grouped(o.Buyers))
	case !o.Mix.Valid():
		return badOption("--leave, --hide, --sleep and --rare must be fractions that add up to at most 1, not %v, %v, %v and %v",
			o.Mix.Leave, o.Mix.Hide, o.Mix.Sleep, o.Mix.Rare)
	case o.Duration < time.Second || o.Duration > maxDuration:
		return badOption("--duration must be 1s to %v, not %v", maxDuration, o.Duration)
	case o.Over < 0 || o.Over > maxDuration:
		return badOption("--over must be 0 to %v, not %v", maxDuration, o.Over)
	case o.MaxP99 < 0 || o.MaxP99 > maxMaxP99:
		return badOption("--max-p99 must be above 0 and at most %v, not %v", maxMaxP99, o.MaxP99)
	case o.Visit <= 0 || o.Visit > maxVisit:
		return badOption("--visit must be above 0 and at most %v, not %v", maxVisit, o.Visit)
	case o.Conns < 1 || o.Conns > MaxConns:
		return badOption("--connections must be 1 to %s, not %s", grouped(MaxConns), grouped(o.Conns))
	case o.Gates < 0 || o.Gates > MaxGates:
		return badOption("--gates must be 1 to %d, not %d", MaxGates, o.Gates)
	case o.Addresses < 0 || o.Addresses > crowd.MaxAddresses:
		return badOption("--addresses must be 1 to %s, not %s", grouped(crowd.MaxAddresses), grouped(o.Addresses))
	case len(o.URLs) > 0 && o.Capacity > 0 && o.Done == "":
		return badOption("with --url, --capacity needs --done: buyers who stop at admission free no permit")
	case len(o.Servers) > 0 && len(o.Admins) == 0:
		return badOption("--servers also needs --admin, to create and delete the drill's semaphore")
	}
	switch {
	case len(o.URLs) > 0 && o.Done == "":
		o.Visit = 0
	case len(o.URLs) > 0:
	case o.Rate == "":
		o.Capacity = cmp.Or(o.Capacity, defaultCapacity)
	default:
		o.Capacity = cmp.Or(o.Capacity, maxCapacity)
	}
	if err := o.readCodes(); err != nil {
		return err
	}
	if o.Buyers == 0 {
		o.chooseBuyers()
	}
	o.MaxP99 = cmp.Or(o.MaxP99, defaultMaxP99)
	return o.Output.check()
}

// chooseBuyers sets enough buyers to keep the queue full. Nobody has asked for the rate at which
// they arrive, so it should not be what fails the drill.
func (o *RoomOptions) chooseBuyers() {
	pace, _ := o.ideal()
	admissions := cmp.Or(pace, assumedPace) * (o.Duration + o.Visit).Seconds()
	stay := max(1-o.Mix.Leave-o.Mix.Rare, 0.01)
	o.Buyers = int(min(math.Ceil(spareBuyers*admissions/stay), MaxRoomBuyers))
	o.Buyers = min(o.Buyers, cmp.Or(len(o.codes), o.Buyers))
	if o.AutoOver {
		gentle := time.Duration(o.Buyers) * time.Second / gentleArrivals
		o.Over = max(o.Over, min(gentle, o.Duration/2))
	}
}

// readRate sets perSecond, and clears a Rate that means no limit.
func (o *RoomOptions) readRate() error {
	grants, per, err := input.Rate(cmp.Or(o.Rate, "unlimited"), loadterms.MaxGrants)
	switch {
	case err != nil:
		return badOption("--%v", err)
	case grants == 0:
		o.Rate, o.perSecond = "", 0
	default:
		o.perSecond = float64(grants) / per.Seconds()
	}
	return nil
}

// ideal returns the admissions per second that the limits allow, and the limit that decides it; or 0 if it is unknown.
func (o *RoomOptions) ideal() (perSecond float64, limit string) {
	if o.Capacity > 0 && o.Visit > 0 {
		byCapacity := float64(o.Capacity) / o.Visit.Seconds()
		if o.perSecond == 0 || byCapacity < o.perSecond {
			return byCapacity, "capacity"
		}
	}
	if o.perSecond == 0 {
		return 0, ""
	}
	return o.perSecond, "rate"
}

func (o *RoomOptions) say(format string, args ...any) {
	if o.Output.Text != nil {
		fmt.Fprintf(o.Output.Text, format+"\n", args...)
	}
}

// client returns an HTTP client that keeps its connections and follows no redirect.
func (o *RoomOptions) client() *http.Client {
	return &http.Client{
		Transport: &http.Transport{
			DialContext: crowd.Dial, TLSClientConfig: o.TLS, DisableCompression: true,
			MaxIdleConnsPerHost: MaxConns, IdleConnTimeout: requestTimeout,
		},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		Timeout:       requestTimeout,
	}
}

// roomDrill is a drill in progress.
type roomDrill struct {
	RoomOptions
	http      *http.Client
	adminHTTP *http.Client
	service   *running
	gates     []*daemon.Process // that were started here

	stopwatch *stopwatch
	stalls    stalls
}

// Room sends a simulated crowd to a waiting room, and shows the outcome. The error is ErrOptions, ErrFailed if a guarantee was
// violated or the crowd was not served, ErrVoid if the run shows nothing, or what ended the drill early.
func Room(ctx context.Context, o RoomOptions) (*RoomOutcome, error) {
	if err := o.complete(); err != nil {
		return nil, err
	}
	ctx, cancel := withoutCause(ctx)
	defer cancel()
	o.Stage.http = true
	if o.Stage.Nodes > 0 {
		o.AdminToken = rand.Text()
	}
	service, err := o.Stage.start(ctx, 0, "ADMIN_TOKEN="+o.AdminToken)
	if err != nil {
		return nil, err
	}
	defer service.stop()
	d := &roomDrill{RoomOptions: o, http: o.client(), service: service, stopwatch: newStopwatch(o.MaxP99)}
	defer d.http.CloseIdleConnections()
	d.adminHTTP = adminClient(d.http, o.AcceptsPlain)
	defer d.adminHTTP.CloseIdleConnections()
	if service.fleet != nil {
		d.Token = service.fleet.Token
		for _, n := range service.fleet.Nodes {
			d.Servers = append(d.Servers, n.HTTP)
			d.Admins = append(d.Admins, n.Admin)
		}
	}
	run := d.atSemaphore
	switch {
	case len(o.URLs) > 0:
		run = d.atURLs
	case o.Gates > 0:
		run = d.atOwnGates
	}
	out, err := run(ctx)
	if out == nil {
		return nil, err
	}
	written := d.Output.write(out)
	return out, cmp.Or(errors.Join(err, written), out.Err) // the verdict is printed already, and must not hide the others
}

// withoutCause returns a context that ends with parent, but whose cause is always context.Canceled. That tells an interrupt from
// the causes with which the drill aborts itself.
func withoutCause(parent context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(parent))
	stop := context.AfterFunc(parent, cancel)
	return ctx, func() {
		stop()
		cancel()
	}
}

// send runs the crowd until it is done, ctx ends or a temporary node fails.
func (d *roomDrill) send(ctx context.Context, room crowd.Room) (*crowd.Result, error) {
	ctx, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	total := int(d.Duration.Seconds())
	shown := d.Output.progress(total, func(done int) string { return fmt.Sprintf("%d of %d s", done, total) })
	defer shown.end()
	show := func(s crowd.Sample) {
		if err := d.failed(); err != nil {
			abort(err)
		}
		words := fmt.Sprintf("waiting %s  inside %s  admitted %s  left %s  lost %s", grouped(s.Stages[crowd.Queued]),
			grouped(s.Stages[crowd.Inside]), grouped(s.Admitted()), grouped(s.Stages[crowd.Left]), grouped(s.Stages[crowd.Lost]))
		shown.show(min(int(s.At.Seconds()), total), words, math.Round(s.At.Seconds()))
	}
	pace, _ := d.ideal()
	d.service.watch(time.Now())
	stopWatching := watchStalls(ctx, room)
	result, err := crowd.Run(ctx, room, crowd.Options{
		Buyers: d.Buyers, Mix: d.Mix, Seed: d.Seed, Pace: cmp.Or(pace, assumedPace), Over: d.Over, Visit: d.Visit,
		Duration: d.Duration, Grace: d.MaxP99, Workers: d.Conns, Progress: show, Timed: d.stopwatch.note,
	})
	d.stalls = stopWatching()
	return result, err
}
