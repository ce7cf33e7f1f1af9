package locktable

import (
	"cmp"
	"slices"
	"time"
)

// The leader plans with an entry from its decision until its record is resolved, and then settles what follows from the outcome.

// proposeSale adds an entry to the batch, for q or, if that is nil, for the leader itself.
func (e *engine) proposeSale(kind EntryKind, entry *saleEntry, q saleRequest) {
	if entry.target != nil {
		entry.serial = entry.target.serial
	}
	f := e.table.nextFlight()
	f.record.Entries = append(f.record.Entries, Entry{Kind: kind, Rest: &Rest{sale: entry}})
	f.items = append(f.items, item{})
	if q == nil {
		e.epoch.allowance--
	} else {
		entry.request = q.tracked()
		entry.request.writes++
		e.await(q)
	}
	e.plan(kind, entry, 1)
}

// saleEntries yields the entries of FormatReservations in f, with their indices.
func (f *flight) saleEntries(yield func(int, *saleEntry) bool) {
	for i := range f.record.Entries {
		entry := &f.record.Entries[i]
		if entry.Kind < createEntry {
			continue
		}
		if !yield(i, entry.Rest.sale) {
			return
		}
	}
}

// salesProposed sets the format of a record that is being proposed, and starts the rate interval of each permit in it.
func (e *engine) salesProposed(now time.Duration, f *flight) {
	for _, entry := range f.saleEntries {
		f.record.Version = FormatReservations
		if sem := entry.paced; sem != nil {
			sem.startInterval(now)
			sem.unproposed--
			e.epoch.review(sem)
		}
	}
}

// plan notes that an entry is in flight, or with n = -1 that it no longer is.
func (e *engine) plan(kind EntryKind, entry *saleEntry, n int) {
	s, r := e.epoch, entry.target
	if entry.request == nil {
		s.ownEntries += n
	}
	switch kind {
	case semaphoreEntry:
		setMember(s.changing, entry.config.name, n > 0)
	case createEntry:
		r = entry.created
		setMember(s.creating, reservationID{r.client, r.id()}, n > 0)
		s.creatingBytes += n * r.cost()
		e.planQueues(entry, r, r.state == ReservationHeld, n)
	case offerEntry:
		r.changing = n > 0
		e.planQueues(entry, r, true, n)
	case dropEntry:
		r.changing = n > 0
	default:
		r.changing = n > 0 && entry.claims
		if r.grant != nil {
			r.grant.extends += uint16(n)
		}
	}
}

// planQueues is plan for the semaphore or keys of r, which is being granted or else is joining their queues.
func (e *engine) planQueues(entry *saleEntry, r *reservation, granting bool, n int) {
	if sem := e.sales.byNumber[r.semaphore]; sem != nil && granting {
		sem.granting += n
		sem.unproposed += max(n, 0)
		entry.paced = sem
	} else if sem != nil {
		sem.arriving += n
	}
	for name := range r.keys {
		e.epoch.plannedPermits.count([]byte(name), n)
		p := e.epoch.keyPlans[name]
		switch {
		case granting:
			p.granting = n > 0
		case n > 0:
			p.arriving = append(p.arriving, r.serial)
		default:
			i := slices.Index(p.arriving, r.serial)
			p.arriving = slices.Delete(p.arriving, i, i+1)
		}
		e.epoch.keyPlans[name] = p
		if !p.granting && len(p.arriving) == 0 {
			delete(e.epoch.keyPlans, name)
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
func (e *engine) settleSales(now time.Duration, f *flight, committed bool) {
	for i, entry := range f.saleEntries {
		kind := f.record.Entries[i].Kind
		done := committed && e.table.results.ended[i]
		e.plan(kind, entry, -1)
		if entry.paced != nil && f.record.Seq == 0 {
			entry.paced.unproposed--
		}
		if p := entry.request; p != nil && done {
			p.done = true
		} else if p != nil {
			p.writes--
		}
		switch kind {
		case semaphoreEntry:
			e.settleSemaphore(now, entry.config.name)
		case leaseEntry:
			e.settleLease(now, entry, done)
		default:
			e.reviewQueuesOf(cmp.Or(entry.target, entry.created))
			if done {
				e.settleReservation(now, kind, entry)
			}
		}
	}
	for _, q := range f.requests {
		q.tracked().confirmed = q.tracked().confirmed || committed
	}
	e.epoch.undecided = append(e.epoch.undecided, f.requests...)
	f.requests = nil
}

// settleReservation follows up on a creation, offer or drop that was done.
func (e *engine) settleReservation(now time.Duration, kind EntryKind, entry *saleEntry) {
	r := entry.target
	if kind == createEntry {
		r = e.sales.bySerial.get(entry.created.serial)
		r.polled = now
		entry.request.pinned = r.serial
		e.counts.Created++
	} else if kind == dropEntry && entry.request == nil {
		e.counts.IdledOut++
	}
	if g := r.grant; g != nil {
		g.hold = hold{granted: now, order: e.table.bornOrder, copies: forever}
		e.table.arm(g, now)
		e.table.counts.Grants++
	}
	e.epoch.wakePolls(r)
}

// settleLease arms the lease again, whose timer may have fired while the entry was in flight. Only a claim can shorten it.
func (e *engine) settleLease(now time.Duration, entry *saleEntry, done bool) {
	if done {
		entry.request.pinned = entry.serial
	}
	g := entry.target.grant
	if g == nil {
		return
	}
	at := g.tm.at()
	end := millisUp(now + counted(entry.lease.duration()))
	switch {
	case done && entry.claims:
		at = end
	case done:
		at = max(at, end)
	}
	e.table.leases.cancel(g)
	e.table.leases.schedule(g, at)
}

// loseSales answers every request at the end of the epoch. It visits what is in flight or parked, but no queue.
func (e *engine) loseSales(now time.Duration) {
	e.dismissPolls(now)
	for _, f := range slices.Concat(e.table.undone, e.table.batch) {
		e.settleSales(now, f, false)
	}
	requests := e.epoch.undecided
	for _, f := range e.table.pending {
		for i, entry := range f.saleEntries {
			kind := f.record.Entries[i].Kind
			e.plan(kind, entry, -1)
			if kind == leaseEntry {
				e.settleLease(now, entry, false)
			}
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
