//go:build compat

package compat

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/bench/daemon/fleet"
	"github.com/ticketing-go/ticketing/bench/daemon/launch"
	"github.com/ticketing-go/ticketing/bench/faults/history"
	"github.com/ticketing-go/ticketing/bench/faults/session"
	"github.com/ticketing-go/ticketing/internal/testkit/gatetest"
)

// installation is what one user runs with the default data directories: two standalone nodes, a cluster under load, and a gate with its
// own server. It remembers what their clients were told.
type installation struct {
	t        *testing.T
	home     string
	programs string // those that are installed

	standalone []*fleet.Fleet          // without and with HTTP_BIND
	lastToken  map[*fleet.Fleet]uint64 // of each standalone node
	cart       string                  // on the one with HTTP_BIND, as reservation.String has it

	cluster      *fleet.Fleet
	crew         *session.Crew
	recorder     *history.Recorder
	reservations map[string]string // as reservation.String has them, by ID
	waiters      []string          // their IDs, in order

	gate      *daemon.Process
	gateFlags []string
	room      string
	visitors  []*gatetest.Browser // the first is admitted, and the others wait
	places    []string            // their IDs
	codes     []string            // in a presale, one for each visitor
}

func startInstallation(t *testing.T) *installation {
	in := &installation{
		t: t, home: t.TempDir(), programs: *released,
		lastToken: map[*fleet.Fleet]uint64{}, reservations: map[string]string{},
	}
	for _, hasHTTP := range []bool{false, true} {
		f := in.startNodes(fleet.Options{Nodes: 1, HTTP: hasHTTP})
		in.standalone = append(in.standalone, f)
		in.takeHigherToken(f)
	}
	in.cart = reserve(t, in.standalone[1], http.MethodPut, "cart", `{"keys": ["seat"], "lease_seconds": 600}`).String()

	in.cluster = in.startNodes(fleet.Options{Nodes: 3, HTTP: true, Election: 2 * time.Second})
	control(t, in.cluster, http.MethodPatch, "queue", `{"capacity": 0}`)
	in.startLoad()
	in.addReservations()
	in.openRoom()
	return in
}

// openRoom starts the gate with these further flags, and gives it three visitors.
func (in *installation) openRoom(flags ...string) {
	shop := httptest.NewServer(gatetest.NewShop())
	in.t.Cleanup(shop.Close)
	ports, err := daemon.FreePorts(1)
	must(in.t, err)
	address := daemon.Loopback(ports[0].Client)
	in.room = "http://" + address
	in.gateFlags = append([]string{"--listen", address, "--shop", shop.URL, "--capacity", "1"}, flags...)
	in.startGate()
	for range 3 {
		in.addVisitor()
	}
}

func (in *installation) startNodes(o fleet.Options) *fleet.Fleet {
	o.Dir, o.Home = in.t.TempDir(), in.home
	o.Env = append(o.Env, adminToken)
	f, err := fleet.New(o)
	must(in.t, err)
	in.t.Cleanup(f.Kill)
	start(in.t, f, in.programs)
	return f
}

func (in *installation) fleets() []*fleet.Fleet {
	return append(slices.Clone(in.standalone), in.cluster)
}

// takeHigherToken takes a key on a standalone node, and expects a token above all of its earlier ones.
func (in *installation) takeHigherToken(f *fleet.Fleet) uint64 {
	in.t.Helper()
	const lease = 2 // seconds; a kill leaves a grace period of this length
	last := in.lastToken[f]
	token := acquire(in.t, connect(in.t, f), fmt.Sprint("after-", last), lease)
	if token <= last {
		in.t.Fatalf("token %d after %d, with the daemon in %s", token, last, in.programs)
	}
	in.lastToken[f] = token
	return token
}

// startLoad has the drills' clients contend for a few keys of the cluster, until finish.
func (in *installation) startLoad() {
	route := &session.Route{}
	for _, n := range in.cluster.Members {
		route.Places = append(route.Places, session.Place{Addr: n.Addr, Node: n.Number, Name: n.Advertised()})
	}
	in.recorder = history.NewRecorder(0)
	dialer := &session.Dialer{
		Token: in.cluster.Token, Log: in.recorder, Hints: route.Told,
		Settle: 250 * time.Millisecond, Patience: time.Second, Overdue: 5 * time.Second,
	}
	load := session.Load{Prefix: "load", Keys: 12, Seats: 3, Workers: 4, Pause: 100 * time.Millisecond, Hot: true}
	in.crew = session.NewCrew(route, dialer, load)
	in.t.Cleanup(in.stopLoad)
	in.awaitGrants()
}

func (in *installation) stopLoad() {
	if in.crew != nil {
		in.crew.Stop()
		in.crew = nil
	}
}

// awaitGrants waits until the load has been granted further keys.
func (in *installation) awaitGrants() {
	in.t.Helper()
	const enough = 20
	seen, grants := in.recorder.Len(), 0
	await(in.t, "grants for the load", func() bool {
		for _, op := range in.recorder.History().Ops[seen:] {
			seen++
			if op.Outcome == history.Granted {
				grants++
			}
		}
		return grants >= enough
	})
}

// addReservations gives the cluster another cart and another waiter.
func (in *installation) addReservations() {
	in.t.Helper()
	cart, waiter := fmt.Sprint("cart-", len(in.waiters)), fmt.Sprint("waiter-", len(in.waiters))
	for id, terms := range map[string]string{
		cart:   fmt.Sprintf(`{"keys": [%q], "lease_seconds": 600}`, cart),
		waiter: `{"semaphore": "queue", "lease_seconds": 600, "idle_seconds": 900, "claim_seconds": 900}`,
	} {
		in.reservations[id] = reserve(in.t, in.cluster, http.MethodPut, id, terms).String()
	}
	in.waiters = append(in.waiters, waiter)
}

// pickCart has the cluster choose two seats.
func (in *installation) pickCart() {
	const terms = `{"pick": 2, "from": [["A1"], ["B1", "B2", "B3"]], "lease_seconds": 600}`
	in.reservations["picked"] = reserve(in.t, in.cluster, http.MethodPut, "picked", terms).String()
}

// expectPickedSeatsHeld asks for one seat of the picked cart, and renews that cart.
func (in *installation) expectPickedSeatsHeld() {
	in.t.Helper()
	const terms = `{"keys": ["B2"], "lease_seconds": 600}`
	status, text := send(in.t, in.cluster, awaitLeader(in.t, in.cluster), false, http.MethodPut, "/v1/reservations/rival", terms)
	if status != http.StatusConflict {
		in.t.Errorf("with the daemon in %s, a cart for a picked seat got %d: %s", in.programs, status, text)
	}
	if got := reserve(in.t, in.cluster, http.MethodPost, "picked/renew", "{}").String(); got != in.reservations["picked"] {
		in.t.Errorf("with the daemon in %s, the renewed cart is %s; it was %s", in.programs, got, in.reservations["picked"])
	}
}

// expectSaleContinues checks that the cluster grants keys and has every reservation, and adds two.
func (in *installation) expectSaleContinues() {
	in.t.Helper()
	in.awaitGrants()
	for id, want := range in.reservations {
		if got := reserve(in.t, in.cluster, http.MethodGet, id, "").String(); got != want {
			in.t.Fatalf("%s is %s; it was %s", id, got, want)
		}
	}
	in.addReservations()
}

// restartMembers restarts one member at a time with the installed programs, the leader last.
func (in *installation) restartMembers() {
	in.t.Helper()
	leader := awaitLeader(in.t, in.cluster)
	followers := slices.DeleteFunc(slices.Clone(in.cluster.Members), func(n *fleet.Node) bool { return n == leader })
	for _, n := range append(followers, leader) {
		must(in.t, n.Stop())
		restart(in.t, in.cluster, n, in.programs)
		in.expectSaleContinues()
	}
}

// startGate does without launch.Gate, which would turn the default data directory off.
func (in *installation) startGate() {
	gate, err := daemon.Start(daemon.Options{
		Bin:  filepath.Join(in.programs, "ticketing"),
		Args: append([]string{"gate"}, in.gateFlags...),
		Env:  []string{"HOME=" + in.home, "TMPDIR=" + in.t.TempDir()},
	})
	must(in.t, err)
	in.t.Cleanup(func() { _ = gate.Stop() }) // unlike a kill, this waits for its server, which writes to the home
	await(in.t, "the gate's start", func() bool { return launch.Printed(gate, "room") != "" || !gate.Alive() })
	if !gate.Alive() {
		in.t.Fatalf("the gate in %s has ended:\n%s", in.programs, gate.Log())
	}
	in.gate = gate
}

func (in *installation) addVisitor() {
	in.t.Helper()
	b := &gatetest.Browser{T: in.t, URL: in.room}
	if in.codes != nil {
		b.SendCode(in.codes[len(in.visitors)])
	}
	await(in.t, "a place", func() bool { return b.Visit("/").Place().State != "outage" })
	in.places = append(in.places, awaitPlace(in.t, b, stateOfVisitor(len(in.visitors))).ID)
	in.visitors = append(in.visitors, b)
}

func stateOfVisitor(i int) string {
	if i == 0 {
		return "admitted"
	}
	return "waiting"
}

// expectQueueKept has the visitors return in reverse order, which a lost queue would show, and adds one.
func (in *installation) expectQueueKept() {
	in.t.Helper()
	for i, b := range slices.Backward(in.visitors) {
		place := awaitPlace(in.t, b, stateOfVisitor(i))
		hasMoved := i > 0 && (place.Ahead == nil || *place.Ahead != i-1)
		if place.ID != in.places[i] || place.Ended != "" || hasMoved {
			in.t.Fatalf("with the gate in %s, the place %s of visitor %d has become %+v", in.programs, in.places[i], i, place)
		}
	}
	in.addVisitor()
}

// finish checks the order of the cluster's waiters, and all that its load has seen.
func (in *installation) finish() {
	expectAdmissions(in.t, in.cluster, in.waiters...)
	in.stopLoad()
	in.recorder.Unstable(0, in.recorder.Now()) // on a busy machine, a late reply proves nothing
	report := history.Check(in.recorder.History(), history.DefaultLimits())
	for _, violation := range report.Violations {
		in.t.Error(violation)
	}
	in.t.Logf("the load had %d grants", report.Outcomes[history.Granted])
}
