package locktable

import "time"

// The callers of a hot key or semaphore queue and release, which would take two commits per handoff.
// A caller that is going to wait anyway loses nothing if its creation commits a little later, so
// that entry lingers in the batch and shares the next record.

const (
	// maxLinger is the longest time that an entry waits for another to share its record.
	maxLinger = 5 * time.Millisecond
	// lingerBehind is how many waiters must be ahead. One may already be getting the key, and the other takes a further commit.
	lingerBehind = 2
)

// linger counts the entries of a flight that need no prompt commit.
type linger struct {
	entries int
	until   time.Duration
}

// lingerIfPatient marks the creation of r, which is the latest entry, if nothing is gained by committing it promptly.
func (e *engine) lingerIfPatient(now time.Duration, q *ReservationRequest, r *reservation) {
	if !q.Patient || e.table.alone || !e.hasLongQueue(r) {
		return
	}
	f := e.table.batch[len(e.table.batch)-1]
	if f.linger.entries == 0 {
		f.linger.until = now + maxLinger
	}
	f.linger.entries++
}

// hasLongQueue reports whether lingerBehind reservations wait for the semaphore of r, or for one
// of its keys. A semaphore can have many grants in flight, whose waiters do not count.
func (e *engine) hasLongQueue(r *reservation) bool {
	if sem := e.sales.byNumber[r.semaphore]; sem != nil {
		return sem.queue.size-sem.granting >= lingerBehind
	}
	for name := range r.keys {
		if queue := e.sales.keyQueues[name]; queue != nil && queue.size >= lingerBehind {
			return true
		}
	}
	return false
}

// lingerDeadline returns until when the batch may stay unproposed, and false if it is empty or due at once.
func (t *Table) lingerDeadline() (time.Duration, bool) {
	if len(t.batch) != 1 || t.stopped {
		return 0, false
	}
	f := t.batch[0]
	// Each lingering entry has one request. A further request needs this record as its barrier.
	onlyPatient := f.linger.entries > 0 && f.linger.entries == len(f.items) && f.linger.entries == len(f.requests)
	until := t.engine.nextRecord()
	if onlyPatient {
		until = max(until, f.linger.until)
	}
	return until, until > 0
}

// lingers reports whether the batch may stay unproposed for now.
func (t *Table) lingers(now time.Duration) bool {
	until, ok := t.lingerDeadline()
	return ok && now < until
}
