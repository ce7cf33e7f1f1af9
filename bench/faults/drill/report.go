package main

import (
	"fmt"
	"os"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/ticketing-go/ticketing/bench/faults/history"
)

// result is what all chapters together have shown.
type result struct {
	fromReply int // leases that were judged from their reply

	ops        int
	outcomes   [history.Unanswered + 1]int
	pairs      int
	joins      int // grants of joins that waited
	overtook   int // of these, how many overtook somebody who was away
	violations int
	rules      map[history.Rule]int
	checking   time.Duration
	still      []time.Duration // with places: the longest time in each round in which nobody was granted the hot key
	ghosts     []time.Duration // and of that, the time with a leader
	turnedAway int             // joins that were answered B
	outages    []time.Duration // fault to first grant on a key with nothing in flight
	hot        []time.Duration // fault to the first grant on the hot key
	gaps       []time.Duration // with a slow fault: the longest time in each round in which nothing was granted
	overtaken  int             // with a slow fault: joins that were granted after one with a later place
	tenures    int             // and rounds in which the stricter order was checked
	heals      []time.Duration // heal to first grant
	rejoins    []time.Duration // start to all ready
	done       int             // faults made
	amid       int             // answers to volleys that a fault fell into
	silence    time.Duration   // longest time in which the whole service gave no answer, though it had a leader and ran
	starved    time.Duration   // longest time that a thread of a node, or the drill, waited for a core
	unasked    int             // changes of leader in drills whose leader is to stay
	besides    int             // changes of leader, or of its mind, that no fault of the drill explains
	notes      []string
	failures   []string

	requests, batched, streamed, reservations, returns, picks, cartChanges, controls, purges int // of the sale
}

func (r *result) add(d *drill, h *history.History, report *history.Report, stopped time.Duration) {
	r.ops += report.Ops
	r.requests += len(h.Requests)
	r.reservations += report.Reservations
	r.returns += report.Returns
	r.picks += report.Picks
	r.cartChanges += report.CartChanges
	r.controls += len(h.Controls)
	r.purges += len(h.Purges)
	r.pairs += report.Pairs
	r.joins += report.Joins
	r.overtook += report.Overtook
	r.checking += report.Took
	for i, n := range report.Outcomes {
		r.outcomes[i] += n
	}
	for _, v := range report.Violations {
		r.violated(v.Rule)
	}
	for rule, count := range report.Unlisted {
		r.rules[rule] += count
		r.violations += count
	}
	for _, k := range d.kills {
		at := firstOn(h, d.hotKey(), k)
		if at > 0 {
			r.hot = append(r.hot, at)
		}
		if at == 0 || at > hotWithin {
			r.unlessBusy(fmt.Sprintf("the hot key was not granted within %v of a kill", hotWithin))
		}
	}
	if d.places {
		r.judgePlaces(d, h)
	}
	if d.fault != nil {
		r.judgeSlow(d, h)
	}
	for _, w := range h.Stalls {
		r.starved = max(r.starved, w.To-w.From)
	}
	r.silence = max(r.silence, h.Silence())
	if d.steady {
		still := d.standstills(h.Stalls)
		r.unasked += len(outside(h.Changes(calmAfter), still))
		for _, what := range errorsAtLeader(h, stopped, still) {
			r.unlessBusy(what)
		}
	}
}

// fail records err as a failure, unless it is nil.
func (r *result) fail(err error) {
	if err != nil {
		r.failures = append(r.failures, err.Error())
	}
}

// violated counts one violation of a rule.
func (r *result) violated(rule history.Rule) {
	if r.rules == nil {
		r.rules = map[history.Rule]int{}
	}
	r.rules[rule]++
	r.violations++
}

// outside are the windows that share no instant with any of others.
func outside(windows, others []history.Window) (out []history.Window) {
	for _, w := range windows {
		if !slices.ContainsFunc(others, func(o history.Window) bool { return o.From <= w.To && w.From <= o.To }) {
			out = append(out, w)
		}
	}
	return out
}

// overloaded is the number of processes that want a core, for each core, from which a change of leader says nothing: a
// leader that does not run for its lease of an election timeout has lost it. Nor does the end of a session, which
// such a leader closes (PROTOCOL.md, section 6).
const overloaded = 2

// loadAverage is that of the last minute; 0 where it is not told.
func loadAverage() float64 {
	var load float64
	if text, err := os.ReadFile("/proc/loadavg"); err == nil {
		fmt.Sscan(string(text), &load)
	}
	return load
}

// leastGrants is how many grants a round must see: with fewer there was no load for its fault to fall into.
const leastGrants = 10

// thin says that nothing much was asked of the service.
func (r *result) thin() {
	if got, want := r.outcomes[history.Granted], leastGrants*r.done; got < want {
		r.failures = append(r.failures, fmt.Sprintf("%d grants in %d rounds, want %d: the load was too thin", got, r.done, want))
	}
}

const (
	mostOvertake = 0.01   // of the grants to waiters with places
	enoughGrants = 50_000 // with fewer, the share says nothing
)

// overtaking judges how many were quicker to come back after a fault than others who stood before them.
func (r *result) overtaking() {
	if r.joins >= enoughGrants && float64(r.overtook) > mostOvertake*float64(r.joins) {
		r.unlessBusy(fmt.Sprintf("%d of %d grants to waiters with places overtook somebody who was away", r.overtook, r.joins))
	}
}

// changesUnasked judges the changes of leader in a drill whose leader was to stay.
func (r *result) changesUnasked() {
	if r.unasked > 0 {
		r.unlessBusy(fmt.Sprintf("the leader changed %d times, and nothing was done to it", r.unasked))
	}
}

// unlessBusy is a failure, or, where the machine was too busy to tell, a note.
func (r *result) unlessBusy(what string) {
	if load := loadAverage(); load > overloaded*float64(runtime.NumCPU()) {
		r.notes = append(r.notes, fmt.Sprintf("%s: excused, load %.1f on %d cores", what, load, runtime.NumCPU()))
		return
	}
	r.failures = append(r.failures, what)
}

// firstOn is how long after a kill a key was first granted by another process; 0: not at all.
func firstOn(h *history.History, key string, k kill) time.Duration {
	first := history.Never
	for i := range h.Ops {
		op := &h.Ops[i]
		if op.Key == key && op.Outcome == history.Granted && op.Return > k.at && op.Node != k.node {
			first = min(first, op.Return)
		}
	}
	if first == history.Never {
		return 0
	}
	return first - k.at
}

// grantsOf returns the grants of a history in the order in which they were told.
func grantsOf(h *history.History) (grants []*history.Op) {
	for i := range h.Ops {
		if h.Ops[i].Outcome == history.Granted {
			grants = append(grants, &h.Ops[i])
		}
	}
	slices.SortFunc(grants, func(a, b *history.Op) int { return int(a.Return - b.Return) })
	return grants
}

// errorsAtLeader lists what clients of a leader must not see while it stays: anything but an answer to the request. Nothing is said of
// what fell into the windows given.
func errorsAtLeader(h *history.History, stopped time.Duration, but []history.Window) []string {
	grants := grantsOf(h)
	leads := func(op *history.Op) bool { // when the request was made
		i, _ := slices.BinarySearchFunc(grants, op.Call, func(g *history.Op, at time.Duration) int { return int(g.Return - at) })
		return i > 0 && grants[i-1].Node == op.Node
	}
	var out []string
	changes := append(h.Changes(calmAfter), but...)
	changing := func(op *history.Op) bool {
		end := op.Return
		if end == history.Never {
			end = op.Gone
		}
		return slices.ContainsFunc(changes, func(w history.Window) bool { return w.From <= end && op.Call <= w.To })
	}
	for i := range h.Ops {
		op := &h.Ops[i]
		bad := op.Outcome == history.Busy || op.Outcome == history.Refused ||
			(op.Outcome == history.Unknown || op.Outcome == history.Unanswered) && op.Gone < stopped
		if bad && len(out) < 5 && leads(op) && !changing(op) {
			out = append(out, "client error at the leader, though it stayed: "+op.String())
		}
	}
	return out
}

// spread is a line of quantiles.
func spread(what string, ds []time.Duration) string {
	if len(ds) == 0 {
		return ""
	}
	ds = slices.Sorted(slices.Values(ds))
	at := func(q float64) time.Duration {
		return ds[min(len(ds)-1, int(q*float64(len(ds))))].Round(time.Millisecond)
	}
	return fmt.Sprintf("%s: n=%d p50=%v p90=%v p99=%v max=%v\n", what, len(ds), at(0.5), at(0.9), at(0.99), at(1))
}

// goal is a bound on quantiles of an outage.
type goal struct{ p50, p99 time.Duration }

// goals are those of the issue; what is not listed has none.
var goals = map[string]goal{
	"kill-leader": {5 * defaultElection / 2, 5 * defaultElection},
	"pause":       {0, 5 * defaultElection},
	"places":      {3 * defaultElection, 6 * defaultElection}, // on the hot key
}

// restartGoal is how long a key that many wait for with places may be held by nobody when a member is stopped in good order.
var restartGoal = goal{0, 500 * time.Millisecond}

// judged is what the drill's goal is about.
func (d *drill) judged() (goal, []time.Duration) {
	switch r := &d.result; {
	case d.name == "places":
		return goals[d.name], r.hot
	case d.name == "replace" && d.places:
		return restartGoal, r.still
	default:
		return goals[d.name], r.outages
	}
}

func (g goal) missed(ds []time.Duration) bool {
	if len(ds) == 0 {
		return false
	}
	ds = slices.Sorted(slices.Values(ds))
	at := func(q float64) time.Duration { return ds[min(len(ds)-1, int(q*float64(len(ds))))] }
	return g.p50 > 0 && at(0.5) > g.p50 || g.p99 > 0 && at(0.99) > g.p99
}

// verdict prints the outcome of the drill and says whether it passed.
func (d *drill) verdict() bool {
	r := &d.result
	r.changesUnasked()
	r.thin()
	r.overtaking()
	if d.fault != nil {
		r.order(d.strict)
	}
	var b strings.Builder
	b.WriteString(spread("outage, first grant on a new key", r.outages))
	b.WriteString(spread("outage, first grant on the hot key", r.hot))
	b.WriteString(spread("outage, longest gap in grants", r.gaps))
	b.WriteString(spread("the hot key granted to nobody, at each fault", r.still))
	b.WriteString(spread("of that, with a leader", r.ghosts))
	b.WriteString(spread("after the heal, first grant", r.heals))
	b.WriteString(spread("start to all ready", r.rejoins))
	if r.joins > 0 {
		fmt.Fprintf(&b, "grants to waiters with places: %d, of which %d (%.2f %%) overtook somebody who was away; %d were answered B; %d places lost\n",
			r.joins, r.overtook, 100*float64(r.overtook)/float64(r.joins), r.turnedAway, r.rules[history.PlaceLost])
	}
	if d.reservations {
		fmt.Fprintf(&b, "sale: %d requests (%d in batches, %d on streams), %d reservations held (%d after being passed over), %d picks, %d cart changes, %d semaphore changes, %d purges\n",
			r.requests, r.batched, r.streamed, r.reservations, r.returns, r.picks, r.cartChanges, r.controls, r.purges)
	}
	if r.amid > 0 {
		fmt.Fprintf(&b, "answers that came while a fault did, and had to last: %d\n", r.amid)
	}
	for _, n := range r.notes {
		fmt.Fprintf(&b, "%s\n", n)
	}
	if r.besides > 0 {
		fmt.Fprintf(&b, "changes of leader, or answers B, besides the faults: %d\n", r.besides)
	}
	fmt.Fprintf(&b, "longest silence of the service with a leader: %v; longest wait of a node or the drill for a core: %v\n",
		r.silence.Round(time.Millisecond), r.starved.Round(time.Millisecond))
	fmt.Fprintf(&b, "history: %d operations", r.ops)
	for o, n := range r.outcomes {
		if n > 0 {
			fmt.Fprintf(&b, ", %d %v", n, history.Outcome(o))
		}
	}
	fmt.Fprintf(&b, "; %d ordered pairs; checked in %v; %d violations\n", r.pairs, r.checking.Round(time.Millisecond), r.violations)
	rules := make([]string, 0, len(r.rules))
	for rule, n := range r.rules { // order does not matter: sorted below
		rules = append(rules, fmt.Sprintf("  %d × %s\n", n, rule))
	}
	slices.Sort(rules)
	b.WriteString(strings.Join(rules, ""))
	for _, f := range r.failures {
		fmt.Fprintf(&b, "FAILURE: %s\n", f)
	}
	want, got := d.judged()
	missed := want.missed(got) && !d.lossy
	if missed {
		fmt.Fprintf(&b, "GOAL MISSED: p50 %v, p99 %v; load %.1f on %d cores\n", want.p50, want.p99, loadAverage(), runtime.NumCPU())
	}
	ok := r.violations == 0 && len(r.failures) == 0 && !(missed && d.strict)
	what := "passed"
	switch {
	case d.caught():
		ok, what = true, fmt.Sprintf("passed: the planted fault was caught as %q", d.expected)
	case d.injected():
		ok, what = false, fmt.Sprintf("FAILED: the planted fault was not caught as %q", d.expected)
	case !ok:
		what = "FAILED"
	}
	fmt.Fprintf(&b, "verdict: drill %s, %d of %d, seed %d, %v: %s\n", d.name, d.result.done, d.count, d.seed,
		time.Since(d.began).Round(time.Second), what)
	fmt.Fprint(d.out, b.String())
	return ok
}
