package main

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/bench/daemon/fleet"
	"github.com/ticketing-go/ticketing/bench/faults/history"
	"github.com/ticketing-go/ticketing/bench/faults/session"
	"github.com/ticketing-go/ticketing/bench/internal/slow"
)

// waitersUnderSlowFaults are few enough for each to be granted its key under a fault, at ten handoffs per second. The resumable
// acquires for the hot key use two sessions, so that one can overtake the other.
var waitersUnderSlowFaults = session.Load{
	Joins: 30, JoinLease: placesLease, Keys: 4, Seats: 2, Workers: 4, Pause: 100 * time.Millisecond, Keep: keptLease,
}

const (
	// resumedAfter is how many handoffs show that a cluster grants again. A single grant may have been committed before the fault.
	resumedAfter = 5
	// resumeWithin leaves room for several split votes on slow disks. The benchmark, not a drill, shows how long a gap is.
	resumeWithin = 30 * time.Second
)

func (s *settings) checkSlow() error {
	switch {
	case s.simdisk == "":
		return fmt.Errorf("drill: %s wants -simdisk; scripts/drill builds it", s.name)
	case s.lossy || s.places:
		return fmt.Errorf("drill: %s has its own network and waiters, so it takes neither -lossy nor -places", s.name)
	case s.before != "" && (s.old < 1 || s.old >= s.nodes):
		return fmt.Errorf("drill: -old %d: want 1 to %d", s.old, s.nodes-1)
	}
	return nil
}

// moveToSite gives each node a simulated disk, and the last ones the release of -before, if any.
func (d *drill) moveToSite() error {
	for _, n := range d.fleet.Nodes {
		if n.Slot >= d.nodes-d.old {
			n.Bin = d.before
		}
		if err := d.site.Mount(n.DataDir()); err != nil {
			return err
		}
	}
	return nil
}

// slowDown injects a slow fault. No node may exit, grants must resume while the fault lasts, and waiters must keep their order.
func slowDown(d *drill) error {
	d.settle = -1 // joins are sent again at once
	// A client that gave up on a slow leader would lose its place by itself.
	d.patience = resumeWithin + d.stall
	d.overdue = 2 * d.patience
	d.site.WhileFrozen = d.whileFrozen
	for i := 0; i < d.count || d.lacksDelayedGrant(); i++ {
		if i == d.count+extraRounds {
			return errors.New("no freeze has delayed a grant, so no lease was judged from its reply")
		}
		if err := d.slowChapter(); err != nil {
			return fmt.Errorf("round %d: %w", i+1, err)
		}
		d.end()
		d.result.done++
		if err := d.over(); err != nil {
			return err
		}
	}
	return nil
}

// slowChapter begins a chapter, and injects the fault once. Whatever fails, it leaves a cluster that lets the load end.
func (d *drill) slowChapter() error {
	before := d.reign()
	d.begin()
	if err := d.awaitHandoffs("before the fault"); err != nil {
		return err
	}
	d.rest(100*time.Millisecond, 600*time.Millisecond)
	from := d.rec.Now()
	err := d.endure()
	err = errors.Join(err, d.site.Heal())
	healed := d.rec.Now()
	if err == nil && d.failover == failoverAfter {
		err = d.failOverAfter()
	}
	err = errors.Join(err, d.revive())
	d.spans = append(d.spans, history.Window{From: from, To: d.rec.Now()})
	d.rec.Unstable(from, d.rec.Now()+calmAfter)
	if before.leader != nil && d.reign() == before {
		d.tenure = history.Window{To: healed}
	}
	if d.failover != "" {
		time.Sleep(keptLease) // so that the history shows when those leases end
	}
	return err
}

// reign is a leader in one term. A leader that steps down needs a new term, so two equal reigns had no election between them.
type reign struct {
	leader *fleet.Node // nil: none is known
	term   uint64
}

func (d *drill) reign() reign {
	leader := d.fleet.Leader()
	if leader == nil {
		return reign{}
	}
	term, err := leader.Term()
	if err != nil {
		return reign{}
	}
	return reign{leader, term}
}

// endure injects the fault, and waits for grants under it.
func (d *drill) endure() error {
	cluster := slow.Fleet{Fleet: d.fleet}
	from, won := d.rec.Now(), d.electionsWon()
	err := d.fault.Inject(d.site, cluster)
	d.reap()
	if strings.HasPrefix(d.name, "slow-loss") {
		d.judgeElections(from, won)
	}
	if err == nil && d.failover == failoverDuring && len(d.stopped()) == 0 {
		err = slow.KillLeader(cluster)
	}
	if err != nil {
		return err
	}
	hasQuorum := len(d.stopped()) <= d.nodes/2
	if !hasQuorum {
		return nil
	}
	return d.awaitHandoffs("under the fault")
}

// electionsWon returns the counter of each member that responds.
func (d *drill) electionsWon() map[*fleet.Node]int {
	won := map[*fleet.Node]int{}
	for _, n := range d.fleet.Nodes {
		if m, err := n.Metrics(); err == nil {
			won[n] = int(m["ticketing_raft_elections_won_total"])
		}
	}
	return won
}

// judgeElections fails on repeated elections. One is tolerated, because retransmissions can be lost too.
func (d *drill) judgeElections(since time.Duration, before map[*fleet.Node]int) {
	elections := 0
	for n, won := range d.electionsWon() { // order does not matter: a sum
		elections += won - before[n]
	}
	summary := fmt.Sprintf("elections while packets were lost: %d", elections)
	if elections > 1 {
		d.unlessStoodStill(since, summary)
	} else {
		d.result.notes = append(d.result.notes, summary)
	}
}

func (d *drill) stopped() []*fleet.Node {
	return slices.DeleteFunc(slices.Clone(d.fleet.Nodes), (*fleet.Node).Running)
}

// revive starts the nodes that were killed or have exited, and waits until the cluster is whole and grants.
func (d *drill) revive() error {
	var exits, err error
	// A node that gave up on a frozen disk ends only after the thaw, so each may still spoil one attempt.
	for range len(d.fleet.Nodes) + 1 {
		stopped := d.stopped()
		for _, n := range stopped {
			exits = errors.Join(exits, n.Ended())
		}
		err = d.restart(stopped...)
		if !errors.Is(err, daemon.ErrExited) {
			break
		}
	}
	if err == nil {
		err = d.awaitHandoffs("after the fault")
	}
	return errors.Join(exits, err)
}

// awaitHandoffs waits until the hot key has been granted resumedAfter more times.
func (d *drill) awaitHandoffs(when string) error {
	key := d.hotKey()
	seen := d.rec.Len()
	grants := 0
	for began := time.Now(); time.Since(began) < resumeWithin; time.Sleep(20 * time.Millisecond) {
		for _, op := range d.rec.History().Ops[seen:] {
			seen++
			if op.Key == key && op.Outcome == history.Granted {
				grants++
			}
		}
		if grants >= resumedAfter {
			return nil
		}
	}
	return fmt.Errorf("%w: %d grants of the hot key in %v %s, want %d", errStall, grants, resumeWithin, when, resumedAfter)
}

// judgeSlow adds a chapter's gaps in grants, and the waiters that were overtaken. The checker has reported those that must not be; the
// others were disconnected by an election.
func (r *result) judgeSlow(d *drill, h *history.History) {
	var all, hot []time.Duration
	for _, op := range grantsOf(h) {
		all = append(all, op.Return)
		if op.Key == d.hotKey() {
			hot = append(hot, op.Return)
		}
	}
	for _, span := range d.spans {
		r.gaps = append(r.gaps, slow.LongestGap(all, span.From, span.To))
		r.still = append(r.still, slow.LongestGap(hot, span.From, span.To))
	}
	if d.tenure.To > 0 {
		r.tenures++
	}
	r.overtaken += len(h.Overtakings())
}

// order reports what a drill with a slow fault has seen of the order of waiters.
func (r *result) order(strict bool) {
	summary := fmt.Sprintf("order: %d waiters were overtaken; in %d rounds a leader kept its term", r.overtaken, r.tenures)
	if r.overtaken > 0 && strict {
		r.failures = append(r.failures, summary)
	} else {
		r.notes = append(r.notes, summary)
	}
}
