package locktable

// endingsKept is how many endings a member remembers, in about 18 MiB.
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
//
// Endings are numbered from 1. An index is a hash table of chains that run from the newest ending to older ones. A chain ends at
// a number that has left the ring, so forgetting an ending takes no work.
type endings struct {
	ring     []linkedEnding
	count    uint64   // of all that have been added
	bySerial []uint64 // the head of each chain; the length is a power of two, and at least that of ring
	byID     []uint64 // likewise, but a chain leaves out an ending that the next one of its ID directly follows
}

type linkedEnding struct {
	ending
	nextBySerial, nextByID uint64
}

// firstEndingChains is the least length of an index.
const firstEndingChains = 16

func (m *endings) add(end ending) {
	if len(m.ring) < endingsKept {
		m.grow()
	}
	m.count++
	m.at(m.count).ending = end
	m.link(m.count)
}

// grow adds an element to the ring, which has not wrapped yet.
func (m *endings) grow() {
	m.ring = append(m.ring, linkedEnding{})
	if len(m.ring) <= len(m.byID) {
		return
	}
	chains := max(2*len(m.byID), firstEndingChains)
	m.bySerial, m.byID = make([]uint64, chains), make([]uint64, chains)
	for number := range m.count {
		m.link(number + 1)
	}
}

func (m *endings) link(number uint64) {
	end := m.at(number)
	bySerial, byID := m.chain(m.bySerial, end.serial), m.chain(m.byID, end.idHash)
	end.nextBySerial, end.nextByID = *bySerial, *byID
	if head := m.at(*byID); head != nil && head.idHash == end.idHash { // an ID that is used again and again makes no long chain
		end.nextByID = head.nextByID
	}
	*bySerial, *byID = number, number
}

func (*endings) chain(index []uint64, hash uint64) *uint64 { return &index[hash&uint64(len(index)-1)] }

// at returns the ending with that number, or nil if it is not in the ring.
func (m *endings) at(number uint64) *linkedEnding {
	if number == 0 || m.count-number >= endingsKept {
		return nil
	}
	return &m.ring[(number-1)%endingsKept]
}

// find returns the ending of the reservation with that ID and serial, or with serial 0 the latest of that ID. If there is none, the
// result is zero.
func (m *endings) find(idHash, serial uint64) ending {
	if m.count == 0 {
		return ending{}
	}
	if serial == 0 {
		return m.latestOf(idHash)
	}
	for end := m.at(*m.chain(m.bySerial, serial)); end != nil; end = m.at(end.nextBySerial) {
		if end.serial == serial && end.idHash == idHash {
			return end.ending
		}
	}
	return ending{}
}

func (m *endings) latestOf(idHash uint64) ending {
	for end := m.at(*m.chain(m.byID, idHash)); end != nil; end = m.at(end.nextByID) {
		if end.idHash == idHash {
			return end.ending
		}
	}
	return ending{}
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
