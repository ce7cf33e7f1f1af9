package main

import (
	"context"
	cryptorand "crypto/rand"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon/fleet"
	"github.com/ticketing-go/ticketing/bench/faults/history"
	"github.com/ticketing-go/ticketing/bench/faults/session"
	"github.com/ticketing-go/ticketing/bench/internal/disk"
	"github.com/ticketing-go/ticketing/bench/internal/netlab"
	"github.com/ticketing-go/ticketing/bench/internal/rerun"
	"github.com/ticketing-go/ticketing/bench/internal/slow"
)

type settings struct {
	name     string
	count    int
	bin, cli string
	before   string
	old      int         // members that run before, in a drill with a slow fault
	fault    *slow.Fault // nil in other drills
	aggravations
	nodes        int
	seed         uint64
	durable      bool
	setElection  time.Duration // ELECTION_MS of the nodes; 0: unset
	election     time.Duration // in effect
	expected     history.Rule  // must catch the injected bug; empty without one
	strict       bool
	lossy        bool
	peerTLS      bool
	places       bool          // the load has places
	reservations bool          // the load includes a sale
	crowd        time.Duration // if not 0, the sale is the mixed crowd, and this is the mean time between faults
	shape        string
	simdisk      string // the program behind a simulated disk
	during       string // a key of moments
	keep         string
	network      string
	limit        time.Duration
	env          list
}

// list is a flag that may be repeated.
type list []string

func (l *list) String() string     { return strings.Join(*l, " ") }
func (l *list) Set(s string) error { *l = append(*l, s); return nil }

const (
	readyWithin = 30 * time.Second
	serveWithin = 15 * time.Second // longest time without a grant that is not called a stall
	calmAfter   = 300 * time.Millisecond
	chapterOps  = 150_000 // operations after which a history is checked and a new one begun
	chapterLong = 50      // faults likewise
)

// errStall says that the service, or a part of it, did not come back.
var errStall = errors.New("stall")

// errStop says that the drill was interrupted or its time is over.
var errStop = errors.New("stopped before its count")

// errBroken says that a rule was broken: what comes after only repeats it.
var errBroken = errors.New("ended at the first violation")

// drill is one run of one drill.
type drill struct {
	*settings
	out   io.Writer
	dir   string
	rnd   *rand.Rand
	fleet *fleet.Fleet
	route *session.Route
	lab   *netlab.Lab // nil: loopback
	site  *slow.Site  // with a slow fault
	began time.Time
	quit  chan os.Signal

	adminToken string // with reservations or a slow fault

	disks  disk.Set      // of a power cut, by place
	dying  []*fleet.Node // killed, but perhaps stuck in a write to a frozen disk
	cycled atomic.Uint64 // keys that cycleNewKeys has used

	settle   time.Duration // session.Dialer.Settle, Patience and Overdue
	patience time.Duration
	overdue  time.Duration

	// The present chapter.
	rec     *history.Recorder
	crew    *session.Crew
	sale    *sale  // nil without reservations
	machine func() // ends the watching of the machine
	chapter int
	faults  int
	victims int // of amnesia, over all chapters
	kills   []kill
	tenure  history.Window   // in which a leader kept its term under a slow fault; else empty
	spans   []history.Window // each round of a drill with places, from before its fault until all was well again
	steady  bool             // the leader stays all through the chapter: its clients must see no error
	forgets bool             // a process that is started again has forgotten who holds what, and grants nothing until that is over
	above   uint64
	told    map[uint64]told // grants of all chapters, by token; nil: nobody asks

	result result
}

// kill is the end of a leader, for the outage of the hot key.
type kill struct {
	at   time.Duration
	node int32
}

// run runs a drill from start to verdict. ok is what the exit code says.
func run(s *settings, out io.Writer) (ok bool, err error) {
	if (s.name == "partition" || s.fault != nil) && s.network == "" {
		return rerun.InNetwork(s.nodes, s.link(), out)
	}
	d := &drill{settings: s, out: out, rnd: rand.New(rand.NewPCG(s.seed, 0xd1)), began: time.Now(),
		quit: make(chan os.Signal, 2), settle: 250 * time.Millisecond, patience: time.Second, overdue: 5 * time.Second}
	signal.Notify(d.quit, os.Interrupt, syscall.SIGTERM)
	defer signal.Stop(d.quit)
	fmt.Fprintf(out, "drill %s count=%d nodes=%d seed=%d durable=%v lossy=%v election=%v loops=%s\n",
		s.name, s.count, s.nodes, s.seed, s.durable, s.lossy, s.election, s.eventLoops())
	if s.keep != "" {
		if err := os.MkdirAll(s.keep, 0o755); err != nil {
			return false, err
		}
	}
	if d.dir, err = os.MkdirTemp(s.keep, "drill-"+s.name+"-"); err != nil {
		return false, err
	}
	if err := d.start(); err != nil {
		d.result.fail(err)
	} else {
		err := d.play()
		d.result.fail(err)
		if d.crew != nil {
			d.end()
		}
		if !errors.Is(err, errStop) { // a terminal interrupts the nodes as well
			d.result.failures = append(d.result.failures, d.fleet.Ended()...)
		}
	}
	if d.fleet != nil {
		d.fleet.Kill()
	}
	d.result.fail(d.disks.Each((*disk.Disk).Close))
	if d.site != nil {
		d.result.fail(d.site.Close())
	}
	ok = d.verdict()
	if s.keep != "" || !ok {
		fmt.Fprintf(out, "logs and data: %s\n", d.dir)
		return ok, nil
	}
	return ok, os.RemoveAll(d.dir)
}

// play makes the drill's faults.
func (d *drill) play() error {
	if d.fault != nil {
		return slowDown(d)
	}
	if d.crowd > 0 {
		return d.audit(drills[d.name])
	}
	return drills[d.name](d)
}

// start makes the fleet and starts it.
func (d *drill) start() (err error) {
	if d.fault != nil {
		d.site, err = slow.NewSite(d.network, d.nodes, d.simdisk, d.dir)
		if err != nil {
			return err
		}
	}
	o := fleet.Options{Bin: d.bin, CLI: d.cli, Nodes: d.nodes, Dir: d.dir, Durable: d.durable, Election: d.setElection,
		Env: append(slices.Clip(d.env), loopsSetting+d.eventLoops()), Spares: d.name == "members"}
	d.place(&o)
	if d.peerTLS {
		if err := d.usePeerTLS(&o); err != nil {
			return err
		}
	}
	if d.name == "audit" {
		o.Clients = auditClients
	}
	if d.name == "audit" || d.crowd > 0 {
		o.Own = func(n *fleet.Node) []string { return []string{"AUDIT_DIR=" + d.auditDir(n)} }
	}
	if d.places {
		d.settle = -1 // joins are sent again at once
		if d.nodes == 1 && !d.durable {
			o.Own = startedByOperator
		}
	}
	o.HTTP = d.reservations || d.recovers()
	if o.HTTP || d.fault != nil || d.shape == shapeMTU || d.shape == shapeVanish {
		d.adminToken = cryptorand.Text()
		o.Env = append(slices.Clip(o.Env), "ADMIN_TOKEN="+d.adminToken)
	}
	if d.nodes == 1 && (d.reservations || d.name == powerCutName) {
		o.Env = append(slices.Clip(o.Env), "PERSIST=all")
	}
	if d.fleet, err = fleet.New(o); err != nil {
		return err
	}
	d.route = &session.Route{}
	for _, n := range d.fleet.Nodes {
		d.route.Places = append(d.route.Places, session.Place{Addr: n.Addr, Node: n.Number, Name: n.Advertised()})
	}
	switch {
	case d.name == powerCutName:
		err = d.mountDisks()
	case d.fault != nil:
		err = d.moveToSite()
	default:
		for _, n := range d.fleet.Nodes {
			n.Bin = d.before
		}
	}
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), readyWithin)
	defer cancel()
	return d.fleet.Start(ctx)
}

// begin starts a chapter: a new history, and a crew on keys of its own.
func (d *drill) begin() {
	load := d.load()
	d.chapter++
	d.faults, d.kills, d.spans, d.tenure = 0, nil, nil, history.Window{}
	d.rec = history.NewRecorder(d.above)
	load.Prefix = fmt.Sprintf("c%d", d.chapter)
	load.Seed = d.seed + uint64(d.chapter)
	for _, name := range d.fleet.Clients {
		load.Clients = append(load.Clients, session.Client{Name: name, Token: d.fleet.ClientToken(name)})
	}
	d.machine = d.watchMachine(d.rec)
	d.crew = session.NewCrew(d.route, d.dialer(d.settle), load)
	if d.reservations {
		d.sale = d.startSale(load.Prefix, load.Seed)
	}
}

// dialer makes sessions of the present chapter.
func (d *drill) dialer(settle time.Duration) *session.Dialer {
	return &session.Dialer{Token: d.fleet.Token, Log: d.rec, Hints: d.route.Told, Settle: settle, Patience: d.patience,
		Overdue: d.overdue}
}

// load is what goes on while faults are made: some hundred operations a second, or a queue whose waiters have places.
func (d *drill) load() session.Load {
	if d.fault != nil {
		return waitersUnderSlowFaults
	}
	if d.places {
		return waitersWithPlaces(d.nodes == 1)
	}
	if d.crowd > 0 { // enough to date the crowd's grants
		return session.Load{Keys: 12, Seats: 1, Workers: 4, Pause: 100 * time.Millisecond, Hot: true, Lapse: 48}
	}
	return session.Load{Keys: 12, Seats: 6, Workers: 6, Pause: 30 * time.Millisecond, Hot: true, Lapse: 48}
}

func (d *drill) hotKey() string { return session.Load{Prefix: fmt.Sprintf("c%d", d.chapter)}.HotKey() }

// end ends a chapter and checks it. Tokens of the next one must be above.
func (d *drill) end() {
	if d.sale != nil {
		d.endSale()
	}
	stopped := d.rec.Now()
	d.crew.Stop()
	d.crew = nil
	d.machine()
	h := d.rec.History()
	if d.forgets {
		forgetN(h)
	}
	if d.told != nil {
		d.remember(h)
	}
	changes := h.Changes(calmAfter)
	d.result.besides += len(outside(changes, h.Unstable))
	h.Unstable = append(slices.Clip(h.Unstable), changes...)
	r := history.Check(h, d.limits())
	r.CheckTenure(h, d.tenure)
	d.result.fromReply += r.CheckFromReply(h, d.limits(), session.Keeps)
	d.above = r.LastToken
	if !r.OK() {
		d.result.failures = append(d.result.failures, d.keepHistory(h)...)
	}
	d.result.add(d, h, r, stopped)
	for i, v := range r.Violations {
		if i == 5 {
			fmt.Fprintf(d.out, "  … and %d more\n", r.Count()-i)
			break
		}
		fmt.Fprintf(d.out, "  VIOLATION in chapter %d: %v\n", d.chapter, v)
	}
}

// keepHistory writes a history that broke a rule down, one operation a line by Call, with what excused lateness.
func (d *drill) keepHistory(h *history.History) (failed []string) {
	ops := slices.Clone(h.Ops)
	slices.SortFunc(ops, func(a, b history.Op) int { return int(a.Call - b.Call) })
	var b strings.Builder
	for what, ws := range map[string][]history.Window{"unstable": h.Unstable, "stall": h.Stalls, "silence": h.Silences} { // order does not matter
		for _, w := range ws {
			fmt.Fprintf(&b, "%s %v..%v\n", what, w.From, w.To)
		}
	}
	for i := range ops {
		fmt.Fprintf(&b, "%v queued %v gone %v\n", &ops[i], ops[i].Queued, ops[i].Gone)
	}
	for i := range h.Requests {
		fmt.Fprintln(&b, &h.Requests[i])
	}
	for _, c := range h.Controls {
		fmt.Fprintf(&b, "%+v\n", c)
	}
	for _, p := range h.Purges {
		fmt.Fprintf(&b, "%+v\n", p)
	}
	name := filepath.Join(d.dir, fmt.Sprintf("chapter-%d.txt", d.chapter))
	if err := os.WriteFile(name, []byte(b.String()), 0o600); err != nil {
		return []string{err.Error()}
	}
	return nil
}

// limits are those of the protocol. Where packets are lost, one is sent again after some 200 ms, and after twice that
// when it is lost again; four in a row are one in 160,000.
func (d *drill) limits() history.Limits {
	l := history.DefaultLimits()
	if d.lossy {
		l.HandOver, l.Timely, l.Silence = 4*time.Second, 4*time.Second, 4*time.Second
	}
	return l
}

// afterFault is called after every fault: it begins a new chapter when this one is long.
func (d *drill) afterFault() {
	d.result.done++
	d.faults++
	long := d.crowd == 0 && (d.faults >= chapterLong || d.rec.Len() >= chapterOps) // a crowd needs its minutes in one piece
	mayBeCaught := d.injected() && d.rec.Now() >= d.injectedChapter()
	if long || mayBeCaught {
		d.end()
		d.begin()
	}
}

// over says whether the drill must stop now: interrupted, out of time, or a violation found.
func (d *drill) over() error {
	select {
	case <-d.quit:
		return errStop
	default:
	}
	if time.Since(d.began) > d.limit {
		return errStop
	}
	if d.caught() || (!d.injected() && d.result.violations > 0) {
		return errBroken
	}
	return nil
}

// pause lets the load run.
func (d *drill) pause(from, to time.Duration) {
	time.Sleep(from + time.Duration(d.rnd.Int64N(int64(to-from))))
}

// leader waits until somebody grants, and says who.
func (d *drill) leader() (*fleet.Node, error) {
	_, place, ok := d.crew.FirstGrant(serveWithin)
	if !ok {
		return nil, fmt.Errorf("%w: no grant within %v with all nodes up", errStall, serveWithin)
	}
	return d.fleet.Nodes[place], nil
}

// others are all members but one, in random order.
func (d *drill) others(not *fleet.Node) []*fleet.Node {
	var out []*fleet.Node
	for _, i := range d.rnd.Perm(len(d.fleet.Members)) {
		if n := d.fleet.Members[i]; n != not {
			out = append(out, n)
		}
	}
	return out
}

// served waits for the first grant after a fault that began at from, and records the span without a leader.
func (d *drill) served(from time.Duration) (outage time.Duration, by *fleet.Node, err error) {
	at, place, ok := d.crew.FirstGrant(serveWithin)
	if !ok {
		d.rec.Unstable(from, history.Never)
		return 0, nil, fmt.Errorf("%w: no grant within %v of the fault", errStall, serveWithin)
	}
	d.rec.Unstable(from, at+calmAfter)
	return at - from, d.fleet.Nodes[place], nil
}

// ready waits until every node is a member again.
func (d *drill) ready() (took time.Duration, err error) {
	began := time.Now()
	within := readyWithin
	if d.crowd > 0 {
		within = crowdReadyWithin
	}
	if err := d.fleet.Ready(within); err != nil {
		return 0, fmt.Errorf("%w: %w", errStall, err)
	}
	return time.Since(began), nil
}
