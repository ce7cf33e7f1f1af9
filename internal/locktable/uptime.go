package locktable

import (
	"sort"
	"time"
)

// maxPauses is how many pauses an uptime remembers individually.
const maxPauses = 1024

// uptime is a leader's clock without the time in which its log was stalled. It pauses while a record has been in flight for
// Limits.CommitPatience, so no grant commits more than that after its lease began, and nobody loses time that they could not use.
//
// Leases, offers, the grace period and the lease clock are in readings of uptime. Idle and claim times are extended by its pauses.
// Whatever a client measures too stays on the caller's clock: an acquire's wait and age, and wall-clock times.
//
// The zero value runs, and reads the same as the caller's clock.
type uptime struct {
	pausesAt time.Duration // on the caller's clock; 0 if no record is in flight
	paused   time.Duration // the sum of the pauses that have ended
	pauses   []pause       // the latest of those, oldest first
}

// pause is a span of the caller's clock.
type pause struct {
	from, to time.Duration
	before   time.Duration // the sum of all earlier pauses
}

func (u *uptime) isPaused(now time.Duration) bool { return u.pausesAt != 0 && now > u.pausesAt }

// read returns the present reading.
func (u *uptime) read(now time.Duration) time.Duration {
	if u.isPaused(now) {
		return u.pausesAt - u.paused
	}
	return now - u.paused
}

// reaches returns when the clock shows a reading, or Forever if that takes a commit.
func (u *uptime) reaches(reading time.Duration) time.Duration {
	at := reading + u.paused
	if u.isPaused(at) {
		return Forever
	}
	return at
}

// pausedSince returns how much of the time between then and now does not count. If then precedes the pauses that are remembered, the
// result may be too high, so a waiter can end late but never early.
func (u *uptime) pausedSince(then, now time.Duration) time.Duration {
	var current time.Duration
	if u.isPaused(now) {
		current = now - max(then, u.pausesAt)
	}
	i := sort.Search(len(u.pauses), func(i int) bool { return u.pauses[i].to > then })
	if i == len(u.pauses) {
		return current
	}
	next := u.pauses[i]
	pausedUntilThen := next.before + max(then-next.from, 0)
	if i == 0 && then < next.from {
		pausedUntilThen -= min(next.before, next.from-then) // as much of the forgotten pauses as fits
	}
	return current + u.paused - pausedUntilThen
}

// run ends the present pause, if any, and cancels the next.
func (u *uptime) run(now time.Duration) {
	if u.isPaused(now) {
		if len(u.pauses) == maxPauses {
			u.pauses = u.pauses[1:]
		}
		u.pauses = append(u.pauses, pause{from: u.pausesAt, to: now, before: u.paused})
		u.paused += now - u.pausesAt
	}
	u.pausesAt = 0
}

// followLog must be called whenever the oldest record in flight changes.
func (t *Table) followLog(now time.Duration) {
	t.uptime.run(now)
	if len(t.pending) > 0 && t.limits.CommitPatience > 0 {
		t.uptime.pausesAt = t.uptime.reaches(t.pending[0].stamp + t.limits.CommitPatience)
	}
}

// watchesLog reports whether records must be proposed only to notice a stall, which may keep the polls of waiters away.
func (t *Table) watchesLog() bool {
	return t.limits.CommitPatience > 0 && t.engine.sales.waiting() > 0
}
