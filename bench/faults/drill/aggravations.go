package main

import (
	"cmp"
	"errors"
	"fmt"
	"syscall"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon/fleet"
	"github.com/ticketing-go/ticketing/bench/internal/slow"
)

// The values of -failover.
const (
	failoverDuring = "during"
	failoverAfter  = "after"
)

const (
	// keptLease is long enough for a failover and the bound of history.ShortFromReply to fit into it.
	keptLease = 5 * time.Second
	// longestStall is shorter than the wait of the load's resumable acquires.
	longestStall = 45 * time.Second
)

// aggravations make a slow fault worse. The fields are flags.
type aggravations struct {
	failover string
	stall    time.Duration
	degraded bool
}

func (a aggravations) check(drill string) error {
	switch {
	case a.failover != "" && a.failover != failoverDuring && a.failover != failoverAfter:
		return fmt.Errorf("drill: -failover %q: want %s or %s", a.failover, failoverDuring, failoverAfter)
	case a.failover != "" && slow.Named(drill) == nil:
		return errors.New("drill: -failover wants a slow fault")
	case a.stall < 0 || a.stall > longestStall:
		return fmt.Errorf("drill: -stall %v: want 0 to %v", a.stall, longestStall)
	case a.stall > 0 && drill != "slow-freeze" && drill != "slow-stalls":
		return errors.New("drill: -stall wants slow-freeze or slow-stalls")
	case a.degraded && drill != "slow-freeze":
		return errors.New("drill: -degraded wants slow-freeze")
	}
	return nil
}

// whileFrozen waits out a freeze of all disks, and records it as an outage.
func (d *drill) whileFrozen(usual time.Duration) error {
	from := d.rec.Now()
	length := cmp.Or(d.stall, usual)
	leader := slow.Fleet{Fleet: d.fleet}.Leader()
	if leader == nil { // nobody can be elected before the thaw
		d.result.notes = append(d.result.notes, "a freeze found no leader, so it was neither aggravated nor checked as an outage")
		time.Sleep(length)
		return nil
	}
	var err error
	killsLeader := d.failover == failoverDuring && len(d.dying) == 0
	if d.degraded {
		err = errors.Join(d.site.Thaw(leader.Place), d.killFrozen(d.others(leader)[0]))
	}
	untilKill := upTo(d.rnd, length)
	time.Sleep(untilKill)
	if killsLeader && leader.Running() {
		err = errors.Join(err, d.killFrozen(leader))
	}
	time.Sleep(length - untilKill)
	d.rec.Outage(from, d.rec.Now())
	return err
}

// killFrozen kills a node without waiting for its end, which may need the thaw. Call reap after that.
func (d *drill) killFrozen(n *fleet.Node) error {
	d.dying = append(d.dying, n)
	return n.Signal(syscall.SIGKILL)
}

func (d *drill) reap() {
	for _, n := range d.dying {
		n.Kill()
	}
	d.dying = nil
}

// extraRounds is how many rounds a drill may add to get a delayed grant. An election at the thaw leaves none.
const extraRounds = 3

// lacksDelayedGrant reports whether a drill that is meant to judge a lease from its reply has not done so yet.
func (d *drill) lacksDelayedGrant() bool {
	meant := d.name == "slow-freeze" && d.failover == failoverAfter && d.before == ""
	return meant && d.result.fromReply == 0
}

// failOverAfter kills the leader as soon as it has sent the grants that the fault has delayed, and the cluster can spare it.
func (d *drill) failOverAfter() error {
	if err := d.revive(); err != nil {
		return err
	}
	return slow.KillLeader(slow.Fleet{Fleet: d.fleet})
}
