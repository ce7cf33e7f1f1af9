package httpapi

import (
	"context"
	"time"
)

// NotableDelay is the least total of Delays that is worth reporting. A faster call therefore allocates none.
const NotableDelay = 50 * time.Millisecond

// Delays say what a call has waited for, beyond the wait that its caller asked for.
type Delays struct {
	Leader  time.Duration // a leader that hears from a quorum
	Forward time.Duration // the leader's response to a follower, as far as the leader has not explained it
	Table   time.Duration // its turn at the lock table
	Commit  time.Duration // the disks and the replication
}

// IfNotable returns d for a Result, or nil if its total is below NotableDelay.
func (d Delays) IfNotable() *Delays {
	if d.total() < NotableDelay {
		return nil
	}
	return new(d)
}

func (d *Delays) total() time.Duration {
	if d == nil {
		return 0
	}
	return d.Leader + d.Forward + d.Table + d.Commit
}

// timing follows one call. Only the goroutine that runs the call uses it.
type timing struct {
	began  time.Duration // by ledger.now
	waited time.Duration // as the caller has asked
	delays *Delays       // nil: none is notable
}

type timingKey struct{}

// timingOf returns the timing of the call that ctx belongs to, or one that nobody reads.
func timingOf(ctx context.Context) *timing {
	if t, ok := ctx.Value(timingKey{}).(*timing); ok {
		return t
	}
	return new(timing)
}

// addDelays charges more, which may be nil, to the call of ctx.
func addDelays(ctx context.Context, more *Delays) {
	if more == nil {
		return
	}
	t := timingOf(ctx)
	if t.delays == nil {
		t.delays = new(Delays)
	}
	t.delays.Leader += more.Leader
	t.delays.Forward += more.Forward
	t.delays.Table += more.Table
	t.delays.Commit += more.Commit
}

// timeBeyond returns the time since began that does not fall into a requested wait, which ends at until.
func timeBeyond(began, until time.Time) time.Duration {
	return max(0, min(time.Since(began), time.Since(until)))
}

// chargeAttempt charges the time of an attempt in this epoch to the call of ctx.
func (e *epoch) chargeAttempt(ctx context.Context, result *Result, began, until time.Time) {
	addDelays(ctx, result.Delays)
	if e.Self {
		return
	}
	unexplained := timeBeyond(began, until) - result.Delays.total()
	hasLostLeader := result.Outcome == Unknown && e.ctx.Err() != nil
	if hasLostLeader || result.Outcome == NotLeader {
		addDelays(ctx, Delays{Leader: unexplained}.IfNotable())
	} else {
		addDelays(ctx, Delays{Forward: unexplained}.IfNotable())
	}
}
