package locktable

// endingsKept is how many endings a member remembers, in about 28 MiB.
const endingsKept = 1 << 18

// ending is what is remembered of a reservation that has ended.
type ending struct {
	idHash    uint64 // see sales.idHash; it stands for the client and the ID
	serial    uint64
	semaphore uint64
	micros    uint64
	cause     Ending
	wasHeld   bool
}

// endings is a ring of the latest endings, with two indexes. The zero value is empty.
type endings struct {
	ring     []ending
	next     uint32 // index in ring of the next one
	bySerial map[uint64]uint32
	byID     map[uint64]uint32 // the latest of each idHash
}

func (m *endings) add(end ending) {
	if m.ring == nil {
		m.bySerial, m.byID = map[uint64]uint32{}, map[uint64]uint32{}
	}
	if len(m.ring) < endingsKept {
		m.ring = append(m.ring, end)
	} else {
		m.forget(m.next)
		m.ring[m.next] = end
	}
	m.bySerial[end.serial] = m.next
	m.byID[end.idHash] = m.next
	m.next = (m.next + 1) % endingsKept
}

func (m *endings) forget(i uint32) {
	oldest := &m.ring[i]
	delete(m.bySerial, oldest.serial)
	if m.byID[oldest.idHash] == i {
		delete(m.byID, oldest.idHash)
	}
}

// find returns the ending of the reservation with that ID and serial, or with serial 0 the latest of that ID. If there is none, the
// result is zero.
func (m *endings) find(idHash, serial uint64) ending {
	i, ok := m.byID[idHash]
	if serial != 0 {
		i, ok = m.bySerial[serial]
	}
	if !ok || m.ring[i].idHash != idHash {
		return ending{}
	}
	return m.ring[i]
}

// endingOf returns the cause with which r ends when its token does.
func (e *engine) endingOf(r *reservation, why EndReason) Ending {
	switch {
	case why == ByOperator || e.sales.isPurged(r):
		return EndedRemoved
	case why != ByExpiry:
		return EndedReleased
	case r.state == ReservationOffered:
		return EndedMissed
	}
	return EndedExpired
}

// finishReservation removes r, which is in no queue and has no token, and remembers why.
func (e *engine) finishReservation(r *reservation, cause Ending, micros uint64) {
	e.sales.remove(r)
	if !e.appliesBuyers() {
		return
	}
	wasHeld := r.state == ReservationHeld
	e.sales.endings.add(ending{e.sales.idHashOf(r), r.serial, r.semaphore, micros, cause, wasHeld})
	if !wasHeld {
		e.funnelOf(r).countLoss(cause)
	}
}

func (f *Funnel) countLoss(cause Ending) {
	switch cause {
	case EndedReleased:
		f.Left++
	case EndedIdle:
		f.IdledOut++
	case EndedMissed:
		f.MissedOut++
	case EndedRemoved:
		f.Removed++
	case EndedExpired:
	}
}
