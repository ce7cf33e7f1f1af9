package locktable

import (
	"cmp"
	"slices"
	"time"
)

// The leader plans with an entry from its decision until its record is resolved, and then settles what follows from the outcome.

// propose adds an entry to the batch.
func (e *engine) propose(kind EntryKind, entry *saleEntry) {
	if entry.target != nil {
		entry.serial = entry.target.serial
	}
	f := e.table.nextFlight()
	f.record.Entries = append(f.record.Entries, Entry{Kind: kind, Rest: &Rest{sale: entry}})
	f.items = append(f.items, item{})
	e.plan(kind, entry, 1)
}

// proposeOwn proposes an entry that no request asked for.
func (e *engine) proposeOwn(kind EntryKind, entry *saleEntry) {
	entry.own = true
	e.epoch.allowance--
	e.propose(kind, entry)
}

// proposeFor proposes the entry that carries out q, and decides q again when it is resolved.
func (e *engine) proposeFor(q saleRequest, kind EntryKind, entry *saleEntry) {
	entry.request = q.tracked()
	entry.request.writes++
	e.propose(kind, entry)
	e.await(q)
}

// permitRelease is the end of a permit's token, in flight.
type permitRelease struct {
	sem *semaphore
	own bool // no request asked for it
}

// endToken proposes the end of the token of r. The next waiter can be granted in the same record.
func (e *engine) endToken(r *reservation, why EndReason, rest *Rest) {
	e.table.inherit(r.grant)
	e.table.end(r.grant, why, rest)
	if sem := e.sales.byNumber[r.semaphore]; sem != nil {
		release := permitRelease{sem: sem, own: sem.purge.covers(r)}
		f := e.table.batch[len(e.table.batch)-1]
		f.permits = append(f.permits, release)
		e.planRelease(release, 1)
	}
	e.table.grantNext()
}

// planRelease is plan for the end of a permit's token.
func (e *engine) planRelease(release permitRelease, n int) {
	release.sem.releasing += n
	if release.own {
		e.epoch.ownEntries += n
	}
	e.epoch.review(release.sem)
}

// saleEntries yields the entries of reservations and semaphores in f, with their indices.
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

// salesProposed starts the rate interval of each permit in a record that is being proposed.
func (e *engine) salesProposed(now time.Duration, f *flight) {
	for i, entry := range f.saleEntries {
		if sem := entry.paced; sem != nil {
			startsInterval := sem.leaveBatch()
			if startsInterval {
				sem.startInterval(now)
			}
			e.epoch.spread.follow(now, sem, e.table.limits.MaxRecords)
			if f.record.Entries[i].Kind != offerEntry { // an offer counts when it is claimed
				sem.countAdmission(now)
			}
			e.epoch.review(sem)
		}
	}
	e.epoch.spread.proposed(now)
}

// plan notes that an entry is in flight, or with n = -1 that it no longer is.
func (e *engine) plan(kind EntryKind, entry *saleEntry, n int) {
	s, r := e.epoch, entry.target
	inFlight := n > 0
	if entry.own {
		s.ownEntries += n
	}
	switch kind {
	case semaphoreEntry:
		setMember(s.changing, entry.config.name, inFlight)
	case createEntry:
		r = entry.created
		setMember(s.creating, reservationID{r.client, r.id()}, inFlight)
		s.creatingBytes += n * r.cost()
		e.planQueues(entry, r, r.state == ReservationHeld, n)
	case offerEntry, handoverEntry:
		r.changing = inFlight
		e.planQueues(entry, r, true, n)
	case leaseEntry:
		if entry.claims {
			r.changing = inFlight
		}
		if entry.grant.token == entry.token {
			entry.grant.extends += uint16(n)
		}
	case cartEntry:
		s.creatingBytes += n * entry.growth
		var changed reservation
		changed.setKeys(string(entry.keys), "")
		e.planQueues(entry, &changed, true, n)
	case backEntry:
		r.changing = inFlight
		e.planReturn(entry, inFlight)
	case promoteEntry:
		r.changing = inFlight
		setMember(s.changing, e.sales.semaphoreName(r), inFlight)
	default:
		r.changing = inFlight
	}
}

// planReturn is plan for an away waiter that comes back.
func (e *engine) planReturn(entry *saleEntry, inFlight bool) {
	sem := e.sales.byNumber[entry.target.semaphore]
	i, _ := slices.BinarySearchFunc(sem.returning, entry.back, listKey.compare)
	if inFlight {
		sem.returning = slices.Insert(sem.returning, i, entry.back)
	} else {
		sem.returning = slices.Delete(sem.returning, i, i+1)
	}
}

// planQueues is plan for the semaphore or keys of r, which is being granted or else is joining their queues.
func (e *engine) planQueues(entry *saleEntry, r *reservation, granting bool, n int) {
	if sem := e.sales.byNumber[r.semaphore]; sem != nil && granting {
		sem.granting += n
		if n > 0 {
			e.planGrant(entry, sem)
		}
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

// planGrant notes that a grant of sem has joined the batch.
func (e *engine) planGrant(entry *saleEntry, sem *semaphore) {
	entry.decided = e.table.now
	urgent := sem.joinBatch(entry.decided)
	if urgent {
		e.epoch.spread.hurry()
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
		if entry.paced != nil && entry.paced.windowIsFull() {
			entry.paced.fullUntil = now
		}
		e.plan(kind, entry, -1)
		if entry.paced != nil && f.record.Seq == 0 {
			entry.paced.leaveBatch()
		}
		if entry.paced != nil && committed {
			entry.paced.commits.observe(entry.decided, now)
		}
		if entry.paced != nil && done && e.table.uptime.pausedSince(f.proposed, now) > 0 {
			entry.paced.lastGrant = now // its buyer enters only now, so the next must not follow at once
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
		case cartEntry:
			e.settleCart(now, entry, done)
		default:
			e.reviewQueuesOf(cmp.Or(entry.target, entry.created))
			if done {
				e.settleReservation(now, kind, entry)
			}
		}
	}
	for _, release := range f.permits {
		e.planRelease(release, -1)
	}
	for _, q := range f.requests {
		q.tracked().confirmed = q.tracked().confirmed || committed
	}
	e.epoch.undecided = append(e.epoch.undecided, f.requests...)
	f.permits, f.requests = nil, nil
}

// settleReservation follows up on an entry that was done to a new or waiting reservation.
func (e *engine) settleReservation(now time.Duration, kind EntryKind, entry *saleEntry) {
	r := entry.target
	switch kind {
	case createEntry:
		r = e.sales.bySerial.get(entry.created.serial)
		r.polled, r.seen = now, now
		entry.request.pinned, entry.request.noted = r.serial, true
		e.counts.Created++
	case dropEntry:
		if entry.ending == EndedIdle {
			e.counts.IdledOut++
		}
	case handoverEntry:
		for _, q := range e.epoch.polls[r] { // each was parked before the entry was decided
			q.confirmed = true
		}
	case backEntry: // however long the commit took, it is not overdue yet
		e.expect(now, r, 0)
	case promoteEntry: // its buyer gets the time to learn of it
		r.erratic = false
		e.expect(now, r, r.longestGap())
	}
	if r.grant != nil {
		e.beginHold(now, r.grant)
		e.table.arm(r.grant, e.table.uptime.read(now))
	}
	e.epoch.wakePolls(r)
}

// beginHold starts this leader's account of a reservation's new grant.
func (e *engine) beginHold(now time.Duration, g *grant) {
	g.hold = hold{granted: now, order: e.table.bornOrder, copies: forever}
	e.table.counts.Grants++
}

// settleLease arms the lease again, whose timer may have fired while the entry was in flight. Only a claim can shorten it.
func (e *engine) settleLease(now time.Duration, entry *saleEntry, done bool) {
	if done {
		entry.request.pinned = entry.serial
	}
	g := entry.grant
	if g.token != entry.token {
		return
	}
	at := g.tm.at()
	end := millisUp(e.table.uptime.read(now) + counted(entry.lease.duration()))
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
