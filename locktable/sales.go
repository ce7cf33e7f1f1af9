package locktable

import (
	"cmp"
	"hash/maphash"
	"strings"
	"time"
)

// sales is the replicated state of reservations and semaphores. Every member maintains it while applying the log, so a new leader
// has nothing to rebuild.
type sales struct {
	lastSerial uint64
	bySerial   reservationList
	byID       reservationList // ranked by idHash
	byToken    map[Token]*reservation
	seed       maphash.Seed

	keyQueues     map[string]*keyQueue
	keyQueueList  []*keyQueue
	queuedPermits permitNames // of keyQueues

	changes    uint64       // see SemaphoreEvent.Seq
	semaphores []*semaphore // sorted by name
	byNumber   map[uint64]*semaphore

	waiterEvents uint64  // see WaiterEvent.Seq
	endings      endings // not in snapshots

	offered, away, heldKeys, bytes int
}

func newSales() *sales {
	return &sales{
		seed:      maphash.MakeSeed(),
		byToken:   map[Token]*reservation{},
		keyQueues: map[string]*keyQueue{},
		byNumber:  map[uint64]*semaphore{},
	}
}

// reservation is an acquire that belongs to no session. It takes 96 bytes, an allocation size class.
type reservation struct {
	serial    uint64 // also its place among connected waiters
	lot       uint64 // its number in a shuffle, below lotLimit, or among the promoted; otherwise 0
	semaphore uint64 // its number; 0 for keys
	text      string // the ID, the KeySet, and after a cart change the KeySet of its Terms
	grant     *grant // nil while it waits

	lease, idle, claim millis
	client             uint32 // its number in Table.clients
	permit             uint16 // once a semaphore has granted it
	formerBytes        uint16 // of the third part of text
	idBytes            uint8
	state              ReservationState
	queue              bool
	away, promoted     bool
	missed             uint8 // offers

	// Leader only. Times from before stint.born belong to an earlier epoch and are ignored, so nothing has to reset them.
	changing bool          // an entry that changes its state is in flight
	erratic  bool          // its latest request followed a gap that leaves it overdue
	advice   uint16        // milliseconds from seen to its expected request
	polled   time.Duration // local time of the latest request that prevents idleness
	seen     time.Duration // local time of the latest request that shows its presence
}

// millis is a duration in milliseconds.
type millis uint32

func toMillis(d time.Duration) millis    { return millis(millisUp(d)) }
func (m millis) duration() time.Duration { return time.Duration(m) * time.Millisecond }

// A queue has the promoted first, then those who drew lots, then all others by serial.
const (
	lotLimit        = 1 << 63
	firstLotRank    = 1 << 61
	firstSerialRank = firstLotRank + lotLimit
)

// rank is the position of r in every queue that it waits in.
func (r *reservation) rank() uint64 {
	switch {
	case r.promoted:
		return r.lot
	case r.lot != 0:
		return firstLotRank + r.lot
	}
	return firstSerialRank + r.serial
}

func (r *reservation) id() string     { return r.text[:r.idBytes] }
func (r *reservation) keySet() string { return r.text[r.idBytes : len(r.text)-int(r.formerBytes)] }

// formerKeys returns the keys of the Terms of r if a cart change has replaced them, and otherwise "".
func (r *reservation) formerKeys() string { return r.text[len(r.text)-int(r.formerBytes):] }

// termKeys returns the keys that r was created with.
func (r *reservation) termKeys() string { return cmp.Or(r.formerKeys(), r.keySet()) }

// setKeys makes keys the KeySet of r, whose Terms had termKeys.
func (r *reservation) setKeys(keys, termKeys string) {
	former := termKeys
	if former == keys {
		former = ""
	}
	r.text = r.id() + keys + former
	r.formerBytes = uint16(len(former))
}

// age returns how long r has existed when the leader's wall clock shows micros.
func (r *reservation) age(micros uint64) time.Duration { return elapsed(r.serial, micros) }

// elapsed returns the time between two readings of wall clocks, or 0 if they are out of order.
func elapsed(from, to uint64) time.Duration {
	if to <= from {
		return 0
	}
	return time.Duration(min(to-from, uint64(longestEstimate.Microseconds()))) * time.Microsecond
}

// keys yields the keys that r names, each with its length byte.
func (r *reservation) keys(yield func(string) bool) {
	for rest := r.keySet(); rest != ""; {
		size := 1 + int(rest[0])
		if !yield(rest[:size]) {
			return
		}
		rest = rest[size:]
	}
}

// The byte cap keeps large key sets from multiplying the memory that Limits.MaxReservations allows.
const (
	budgetBytesEach = 384     // per allowed reservation
	budgetBytesMin  = 1 << 20 // however few are allowed
	overheadBytes   = 128     // charged per reservation and per key
)

// cost is what r is charged against the byte cap.
func (r *reservation) cost() int {
	n := overheadBytes + len(r.text)
	for name := range r.keys {
		n += overheadBytes + len(name)
	}
	return n
}

// keyQueue holds the reservations that wait for a key. Table.eligible merges it with the key's connected waiters. It is kept
// outside the key index, so it neither counts towards Limits.MaxKeys nor is walked at a leader change.
type keyQueue struct {
	reservationList
	at int // index in sales.keyQueueList
}

func (s *sales) idHash(client uint32, id string) uint64 {
	return maphash.String(s.seed, id) + uint64(client)
}

// find returns the client's reservation with that ID, or nil.
func (s *sales) find(client uint32, id string) *reservation {
	hash := s.idHash(client, id)
	for rank, r := range s.byID.from(hash) {
		if rank != hash {
			break
		}
		if r.client == client && r.id() == id {
			return r
		}
	}
	return nil
}

// accepts reports whether r has a new serial, a free ID and, if it names one, an existing semaphore.
func (s *sales) accepts(r *reservation) bool {
	newSerial := r.serial > s.lastSerial
	freeID := s.find(r.client, r.id()) == nil
	lostSemaphore := r.semaphore != 0 && s.byNumber[r.semaphore] == nil
	return newSerial && freeID && !lostSemaphore
}

func (s *sales) add(r *reservation) {
	s.lastSerial = r.serial
	s.bySerial.insert(r.serial, r)
	s.byID.insert(s.idHash(r.client, r.id()), r)
	s.bytes += r.cost()
	s.countPurged(r, 1)
}

func (s *sales) remove(r *reservation) {
	s.bySerial.remove(r.serial, r)
	s.byID.remove(s.idHash(r.client, r.id()), r)
	s.bytes -= r.cost()
	s.countPurged(r, -1)
}

func (s *sales) enqueue(r *reservation) {
	if r.away {
		s.away++
	}
	if sem := s.byNumber[r.semaphore]; sem != nil {
		sem.listOf(r).insert(r.rank(), r)
	}
	for name := range r.keys {
		q := s.keyQueues[name]
		if q == nil {
			q = &keyQueue{at: len(s.keyQueueList)}
			s.keyQueues[strings.Clone(name)] = q
			s.keyQueueList = append(s.keyQueueList, q)
			s.queuedPermits.count([]byte(name), 1)
		}
		q.insert(r.rank(), r)
	}
}

func (s *sales) dequeue(r *reservation) {
	if r.away {
		s.away--
	}
	if sem := s.byNumber[r.semaphore]; sem != nil {
		sem.listOf(r).remove(r.rank(), r)
	}
	for name := range r.keys {
		q := s.keyQueues[name]
		q.remove(r.rank(), r)
		if q.size == 0 {
			delete(s.keyQueues, name)
			s.queuedPermits.count([]byte(name), -1)
			s.keyQueueList[len(s.keyQueueList)-1].at = q.at
			s.keyQueueList = swapOut(s.keyQueueList, q.at)
		}
	}
}

// swapOut removes element i by moving the last one into its place.
func swapOut[T any](list []*T, i int) []*T {
	last := len(list) - 1
	list[i], list[last] = list[last], nil
	return list[:last]
}

// isNext reports whether no other reservation waits ahead of r. Away waiters do not count.
func (s *sales) isNext(r *reservation) bool {
	if sem := s.byNumber[r.semaphore]; sem != nil {
		return sem.queue.size == 0 || sem.queue.first() == r
	}
	for name := range r.keys {
		if q := s.keyQueues[name]; q != nil && q.first() != r {
			return false
		}
	}
	return true
}

// grantKeys returns the keys that r holds once it is granted.
func (s *sales) grantKeys(r *reservation) KeySet {
	if sem := s.byNumber[r.semaphore]; sem != nil {
		return sem.permitKey(r.permit)
	}
	return KeySet(r.keySet())
}

// attach makes r, which is offered or held, the owner of g.
func (s *sales) attach(r *reservation, g *grant) {
	r.grant = g
	g.reserved = true
	s.byToken[g.token] = r
	s.countHolder(r, 1)
	if sem := s.byNumber[r.semaphore]; sem != nil {
		sem.holders.insert(r.serial, r)
	}
}

// detach undoes attach.
func (s *sales) detach(r *reservation) {
	if sem := s.byNumber[r.semaphore]; sem != nil {
		sem.holders.remove(r.serial, r)
	}
	s.countHolder(r, -1)
	delete(s.byToken, r.grant.token)
	r.grant = nil
}

// countHolder adds r, which is offered or held, to the gauges, or with n = -1 subtracts it.
func (s *sales) countHolder(r *reservation, n int) {
	offered := 0
	if r.state == ReservationOffered {
		offered = n
	}
	s.offered += offered
	s.heldKeys += n * (1 + len(r.grant.more()))
	if sem := s.byNumber[r.semaphore]; sem != nil {
		sem.offered += offered
		sem.togglePermit(r.permit)
	}
}
