package locktable

import "time"

// engine runs reservations and semaphores on the keys, tokens and records of its table. This file has the hooks through which the
// table drives a leader's engine; each does nothing while there is no epoch. Every member also calls applySale and endReservation
// while it applies a record, and reclaim afterwards.
type engine struct {
	table  *Table
	sales  *sales            // replicated
	epoch  *salesEpoch       // leader only; nil while reservations and semaphores are unused
	counts ReservationCounts // the counters; the gauges are filled in on demand

	discarded   Funnel // see funnelOf
	hasControls bool   // see awaitsControls
}

// begin starts the epoch of a new leader. If the log has never had a reservation or semaphore, the first request starts it.
func (e *engine) begin() {
	if e.sales.lastSerial > 0 || e.sales.changes > 0 {
		e.beginEpoch()
	}
}

// ahead reports whether a reservation has a prior claim to a key, given with its length byte.
func (e *engine) ahead(name []byte, at rank) bool {
	return e.epoch != nil && e.reservationAhead(name, at, (*keyQueue).first)
}

// owns reports whether any of the keys belongs to a semaphore.
func (e *engine) owns(keys []named) bool {
	return e.epoch != nil && e.namesPermit(keys)
}

// freed notes keys that may have become free.
func (e *engine) freed(keys []*key) {
	if e.epoch != nil {
		e.reviewKeys(keys)
	}
}

// graceEnded notes that every queue may now be served.
func (e *engine) graceEnded() {
	if e.epoch != nil {
		e.reviewAll()
	}
}

// serve makes the offers that are possible, and decides requests.
func (e *engine) serve(now time.Duration) {
	if e.epoch != nil {
		e.serveSales(now)
	}
}

// tick is serve with a new allowance of entries. It reports whether another tick has work at once.
func (e *engine) tick(now time.Duration) (more bool) {
	if e.epoch == nil {
		return false
	}
	e.epoch.allowance = ownEntriesPerTick
	e.serveSales(now)
	return e.hasQueuesToServe()
}

// deadline returns when tick next has work, or Forever.
func (e *engine) deadline() time.Duration {
	if e.epoch == nil {
		return Forever
	}
	return e.salesDeadline()
}

// nextRecord returns the earliest time for a record that is not full, or 0 if it need not wait.
func (e *engine) nextRecord() time.Duration {
	if e.epoch == nil {
		return 0
	}
	return e.epoch.spread.due(len(e.table.pending), e.table.limits.SerialLog)
}

// proposed completes a record that is being proposed.
func (e *engine) proposed(now time.Duration, f *flight) {
	if e.epoch != nil {
		e.salesProposed(now, f)
	}
}

// settle follows up on a record that has just been applied, or else never will be.
func (e *engine) settle(now time.Duration, f *flight, committed bool) {
	if e.epoch != nil {
		e.settleSales(now, f, committed)
	}
}

// reclaim frees the reservations that have ended, unless a refused record, which may refer to one, has yet to be settled. No other
// record can: nothing is proposed about a reservation behind the entry that ends it.
func (e *engine) reclaim() {
	if !e.table.refused {
		e.sales.store.reclaim()
	}
}

// stop answers all long polls.
func (e *engine) stop(now time.Duration) {
	if e.epoch != nil {
		e.dismissPolls(now)
	}
}

// lose answers every request, and ends the epoch.
func (e *engine) lose(now time.Duration) {
	if e.epoch != nil {
		e.loseSales(now)
		e.epoch = nil
	}
}
