package locktable

import "time"

// After a failover, clients reach the new leader in no particular order, and each resumes its own acquires oldest first. A leader that
// granted immediately would serve the whole backlog of the first client ahead of older waiters that are a few milliseconds behind.
// So it holds resumed acquires back for as long as further sessions keep returning, within Limits.ReturnWindow.
const (
	returnQuiet      = 20 * time.Millisecond  // time without another returning session that ends the hold
	returnQuietAdded = 100 * time.Microsecond // per session that has returned: a crowd takes longer to connect and to be read
)

// returns is an epoch's record of the sessions that resume acquires at its start.
type returns struct {
	sessions  int
	lastPlace uint64        // the highest that they presented
	holdUntil time.Duration // 0: nothing is held back
}

// holdsBack reports whether a connected waiter at this rank must wait for others to return.
func (r *returns) holdsBack(at rank) bool {
	return r.holdUntil != 0 && at.order != 0 && at.place <= r.lastPlace
}

// noteReturn starts or prolongs the hold if a is the first acquire that its session resumes.
func (t *Table) noteReturn(now time.Duration, a *Acquire, place uint64) {
	end := t.born + t.limits.ReturnWindow
	if place == 0 || a.Wait == 0 || now >= end {
		return
	}
	r := &t.returns
	r.lastPlace = max(r.lastPlace, place)
	if x := t.sessionOf(a.Session); x != nil && !x.returned {
		x.returned = true
		r.sessions++
		r.holdUntil = min(now+returnQuiet+time.Duration(r.sessions)*returnQuietAdded, end)
	}
}

// endHold has Tick review every queue once the hold is over. During a grace period, its end does that.
func (t *Table) endHold(now time.Duration) {
	if r := &t.returns; r.holdUntil != 0 && now >= r.holdUntil {
		r.holdUntil = 0
		if !t.grace {
			t.asleep = t.queued
		}
	}
}
