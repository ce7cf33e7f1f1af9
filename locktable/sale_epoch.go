package locktable

import (
	"cmp"
	"slices"
	"time"
)

// Every request about a reservation or a semaphore runs the same loop. It is decided against the committed state. If it needs a
// change, or a response that must not be stale, it waits for the next record and is decided again. Refusals, lost races and
// barriers are all just further rounds.

// saleRequest is a ReservationRequest or a SemaphoreRequest.
type saleRequest interface {
	tracked() *progress
	decide(t *Table, now time.Duration)
	fail(err error)
}

// progress is the table's own state of a request.
type progress struct {
	order     uint64 // of arrival
	confirmed bool   // a record proposed after its arrival has committed, so the committed state is current enough to report
	writes    int    // its entries that were or may yet be done
	done      bool   // one of them was done
	pinned    uint64 // the serial that it has acted on; any other counts as gone
}

func (p *progress) tracked() *progress { return p }

// salesEpoch is the leader-only state of reservations and semaphores. A leader that uses neither has none.
type salesEpoch struct {
	undecided []saleRequest
	parked    []*ReservationRequest
	polls     map[*reservation][]*ReservationRequest // the same, by reservation

	// Entries in flight:
	creating      map[reservationID]bool
	creatingBytes int
	keyPlans      map[string]keyPlan
	changing      map[string]bool // by semaphore name

	// Queues whose head may have become eligible:
	semaphores []*semaphore
	keyQueues  []*keyQueue
	unreviewed int              // this many of sales.keyQueueList have not been checked since granting began
	timers     []semaphoreTimer // sorted by time

	sweepAt   time.Duration
	sweepFrom uint64 // serial
}

type reservationID struct {
	client uint32
	id     string
}

// keyPlan is what entries in flight will do to a key.
type keyPlan struct {
	arriving []uint64 // serials that will wait for it, ascending
	granting bool
}

// beginSales makes the leader-only state. It visits the semaphores, but no reservation.
func (t *Table) beginSales() {
	t.selling = &salesEpoch{
		polls: map[*reservation][]*ReservationRequest{}, creating: map[reservationID]bool{},
		keyPlans: map[string]keyPlan{}, changing: map[string]bool{},
	}
	for _, sem := range t.sales.semaphores {
		sem.semaphoreEpoch = semaphoreEpoch{lastGrant: t.born} // the predecessor's last grant was no later
	}
	t.reviewAll()
}

func (t *Table) submit(now time.Duration, q saleRequest) {
	if !t.leading {
		q.fail(ErrNotLeader)
		return
	}
	if t.selling == nil {
		t.beginSales()
	}
	t.order++
	*q.tracked() = progress{order: t.order}
	t.selling.undecided = append(t.selling.undecided, q)
	t.serveSales(now)
}

// serveSales makes the offers that are possible, and then decides requests, which therefore find their offers in flight.
func (t *Table) serveSales(now time.Duration) {
	if t.now = now; t.refused {
		return
	}
	if t.grace && now >= t.graceOver {
		t.endGrace()
	}
	t.serveQueues(now)
	requests := t.selling.undecided
	slices.SortFunc(requests, func(a, b saleRequest) int { return cmp.Compare(a.tracked().order, b.tracked().order) })
	for _, q := range requests {
		q.decide(t, now)
	}
	clear(requests)
	t.selling.undecided = requests[:0]
}

// await decides q again when the next record is resolved. A record without entries is a barrier.
func (t *Table) await(q saleRequest) {
	if len(t.batch) == 0 {
		t.nextFlight()
	}
	f := t.batch[len(t.batch)-1]
	f.requests = append(f.requests, q)
}

// confirm reports whether q may be answered from the committed state. If not, q waits for a barrier.
func (t *Table) confirm(q saleRequest) bool {
	if !q.tracked().confirmed {
		t.await(q)
	}
	return q.tracked().confirmed
}

// proposeSale adds an entry to the batch, for q or, if that is nil, for the leader itself.
func (t *Table) proposeSale(kind EntryKind, e *saleEntry, q saleRequest) {
	if e.target != nil {
		e.serial = e.target.serial
	}
	f := t.nextFlight()
	f.record.Entries = append(f.record.Entries, Entry{Kind: kind, Rest: &Rest{sale: e}})
	f.items = append(f.items, item{})
	t.plan(kind, e, 1)
	if q != nil {
		e.request = q.tracked()
		e.request.writes++
		t.await(q)
	}
}

// saleEntries yields the entries of FormatReservations in f, with their indices.
func (f *flight) saleEntries(yield func(int, *saleEntry) bool) {
	for i := range f.record.Entries {
		if e := &f.record.Entries[i]; e.Kind >= createEntry && !yield(i, e.Rest.sale) {
			return
		}
	}
}

// salesProposed sets the format of a record that is being proposed, and starts the rate interval of each permit in it.
func (t *Table) salesProposed(now time.Duration, f *flight) {
	for _, e := range f.saleEntries {
		f.record.Version = FormatReservations
		if sem := e.paced; sem != nil {
			sem.startInterval(now)
			sem.unproposed--
			t.selling.review(sem)
		}
	}
}

// plan notes that an entry is in flight, or with n = -1 that it no longer is.
func (t *Table) plan(kind EntryKind, e *saleEntry, n int) {
	s, r := t.selling, e.target
	switch kind {
	case semaphoreEntry:
		setMember(s.changing, e.config.name, n > 0)
	case createEntry:
		r = e.created
		setMember(s.creating, reservationID{r.client, r.id()}, n > 0)
		s.creatingBytes += n * r.cost()
		t.planQueues(e, r, r.state == ReservationHeld, n)
	case offerEntry:
		r.changing = n > 0
		t.planQueues(e, r, true, n)
	case dropEntry:
		r.changing = n > 0
	default:
		r.changing = n > 0 && e.claims
		if r.grant != nil {
			r.grant.extends += uint16(n)
		}
	}
}

// planQueues is plan for the semaphore or keys of r, which is being granted or else is joining their queues.
func (t *Table) planQueues(e *saleEntry, r *reservation, granting bool, n int) {
	if sem := t.sales.byNumber[r.semaphore]; sem != nil && granting {
		sem.granting += n
		sem.unproposed += max(n, 0)
		e.paced = sem
	} else if sem != nil {
		sem.arriving += n
	}
	for name := range r.keys {
		p := t.selling.keyPlans[name]
		switch {
		case granting:
			p.granting = n > 0
		case n > 0:
			p.arriving = append(p.arriving, r.serial)
		default:
			i := slices.Index(p.arriving, r.serial)
			p.arriving = slices.Delete(p.arriving, i, i+1)
		}
		if t.selling.keyPlans[name] = p; !p.granting && len(p.arriving) == 0 {
			delete(t.selling.keyPlans, name)
		}
	}
}

func setMember[K comparable](set map[K]bool, k K, member bool) {
	if member {
		set[k] = true
	} else {
		delete(set, k)
	}
}

// settleSales follows up on a record that has just been applied, or else never will be.
func (t *Table) settleSales(now time.Duration, f *flight, committed bool) {
	for i, e := range f.saleEntries {
		kind, done := f.record.Entries[i].Kind, committed && t.results.ended[i]
		t.plan(kind, e, -1)
		if e.paced != nil && f.record.Seq == 0 {
			e.paced.unproposed--
		}
		if p := e.request; p != nil && done {
			p.done = true
		} else if p != nil {
			p.writes--
		}
		switch kind {
		case semaphoreEntry:
			t.settleSemaphore(now, e.config.name)
		case leaseEntry:
			t.settleLease(now, e, done)
		default:
			t.reviewQueuesOf(cmp.Or(e.target, e.created))
			if done {
				t.settleReservation(now, kind, e)
			}
		}
	}
	for _, q := range f.requests {
		q.tracked().confirmed = q.tracked().confirmed || committed
	}
	t.selling.undecided = append(t.selling.undecided, f.requests...)
	f.requests = nil
}

// settleReservation follows up on a creation, offer or drop that was done.
func (t *Table) settleReservation(now time.Duration, kind EntryKind, e *saleEntry) {
	r := e.target
	if kind == createEntry {
		r = t.sales.bySerial.get(e.created.serial)
		r.polled, e.request.pinned = now, r.serial
		t.saleCounts.Created++
	} else if kind == dropEntry && e.request == nil {
		t.saleCounts.IdledOut++
	}
	if g := r.grant; g != nil {
		g.hold = hold{granted: now, copies: forever}
		t.arm(g, now)
		t.counts.Grants++
	}
	t.selling.wakePolls(r)
}

// settleLease arms the lease again, whose timer may have fired while the entry was in flight. Only a claim can shorten it.
func (t *Table) settleLease(now time.Duration, e *saleEntry, done bool) {
	if done {
		e.request.pinned = e.serial
	}
	g := e.target.grant
	if g == nil {
		return
	}
	at := g.tm.at()
	if end := millisUp(now + counted(e.lease.duration())); done && (e.claims || end > at) {
		at = end
	}
	t.leases.cancel(g)
	t.leases.schedule(g, at)
}

// loseSales answers every request at the end of the epoch. It visits what is in flight or parked, but no queue.
func (t *Table) loseSales(now time.Duration) {
	t.dismissPolls(now)
	for _, f := range slices.Concat(t.undone, t.batch) {
		t.settleSales(now, f, false)
	}
	requests := t.selling.undecided
	for _, f := range t.pending {
		for i, e := range f.saleEntries {
			t.plan(f.record.Entries[i].Kind, e, -1)
		}
		requests = append(requests, f.requests...)
	}
	for _, q := range requests {
		if q.tracked().writes > 0 {
			q.fail(ErrOutcomeUnknown)
		} else {
			q.fail(ErrNotLeader)
		}
	}
}
