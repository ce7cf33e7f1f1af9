package locktable

import "time"

// A purge commits as a mark on its semaphore: the reservations up to a serial are purged. From then on the semaphore grants nothing,
// and whoever leads ends them a part at a time. A request that finds one of them ends it first.

// purge is the replicated state of a semaphore's purges.
type purge struct {
	waitersUpTo, holdersUpTo uint64 // serials; an offered reservation counts as a waiter
	waiters, holders         int    // purged and not yet ended
}

const (
	// purgeNote is the note of the releases that a purge makes. Its SemaphoreEvent names the operator.
	purgeNote = "purge"
	// purgeRetry is when a purge looks again for reservations whose ending was refused.
	purgeRetry = 250 * time.Millisecond
)

func (p *purge) left() int { return p.waiters + p.holders }

func (p *purge) covers(r *reservation) bool {
	if r.state == ReservationHeld {
		return r.serial <= p.holdersUpTo
	}
	return r.serial <= p.waitersUpTo
}

// beginPurge marks all reservations of s, and returns how many an earlier purge had not marked.
func (s *semaphore) beginPurge(lastSerial uint64, withHolders bool) (waiters, holders int) {
	before := s.purge
	s.purge.waitersUpTo = lastSerial
	s.purge.waiters = s.waiting() + s.offers.size
	if withHolders {
		s.purge.holdersUpTo = lastSerial
		s.purge.holders = s.holders.size - s.offers.size
	}
	return s.purge.waiters - before.waiters, s.purge.holders - before.holders
}

func (s *sales) isPurged(r *reservation) bool {
	sem := s.byNumber[r.semaphore]
	return sem != nil && sem.purge.covers(r)
}

// countPurged adds r, if it is purged, to those that are left, or with n = -1 subtracts it.
func (s *sales) countPurged(r *reservation, n int) {
	if !s.isPurged(r) {
		return
	}
	p := &s.byNumber[r.semaphore].purge
	if r.state == ReservationHeld {
		p.holders += n
	} else {
		p.waiters += n
	}
}

// servePurge ends the next purged reservations of sem, and returns how many reservations it visited.
func (e *engine) servePurge(now time.Duration, sem *semaphore) (visited int) {
	for at, r := range sem.members(sem.purgeAt) {
		if visited == ownEntriesPerTick || !e.epoch.mayPropose() {
			sem.purgeAt = at
			e.epoch.review(sem)
			return visited
		}
		visited++
		if sem.purge.covers(r) && !r.unsettled() {
			e.endPurged(r)
		}
	}
	sem.purgeAt = cursor{}
	e.epoch.reviewAt(sem, now+purgeRetry)
	return visited
}

// endPurged proposes the end of r, which is purged and settled.
func (e *engine) endPurged(r *reservation) {
	if r.grant == nil {
		e.proposeOwn(dropEntry, &saleEntry{target: r, ending: EndedRemoved})
		return
	}
	e.epoch.allowance--
	e.endToken(r, ByOperator, &Rest{Note: purgeNote})
}
