package locktable

import (
	"cmp"
	"time"
)

// reservation is an acquire that belongs to no session. It takes 128 bytes of a reservationStore. Both pointers are nil for a
// semaphore's waiter with an ordinary ID, so a crowd gives the garbage collector nothing to follow.
type reservation struct {
	grant *grant     // nil while it waits
	extra *extraText // nil without keys or a long ID

	serial    uint64 // also its place among connected waiters
	lot       uint64 // its number in a shuffle, below lotLimit, or among the promoted; otherwise 0
	semaphore uint64 // its number; 0 for keys
	slot      slot   // where it is stored

	lease, idle, claim millis
	client             uint32 // its number in Table.clients
	permit             uint16 // once a semaphore has granted it
	state              ReservationState
	queue              bool
	away, promoted     bool
	missed             uint8 // offers

	idBytes uint8
	idHead  [idHeadBytes]byte

	// Leader only. Times from before stint.born belong to an earlier epoch and are ignored, so nothing has to reset them.
	changing bool          // an entry that changes its state is in flight
	erratic  bool          // its latest request followed a gap that leaves it overdue
	advice   uint16        // milliseconds from seen to its expected request
	polled   time.Duration // local time of the latest request that prevents idleness
	seen     time.Duration // local time of the latest request that shows its presence
}

// idHeadBytes is how much of an ID a reservation holds in place. A UUID has 36.
const idHeadBytes = 40

// extraText is the text that does not fit in a reservation. It is never changed, so copies of a reservation may share it.
type extraText struct {
	text            string // the rest of the ID, the KeySet, and after a cart change the KeySet of its Terms
	keysAt, keysEnd uint16
}

// setText gives r its ID and its KeySet. termKeys is the KeySet of its Terms.
func (r *reservation) setText(id, keys, termKeys string) {
	r.idBytes = uint8(len(id))
	tail := id[copy(r.idHead[:], id):]
	if tail == "" && keys == "" {
		return
	}
	text := append([]byte(tail), keys...) // a copy, which keeps no request alive
	r.extra = &extraText{keysAt: uint16(len(tail)), keysEnd: uint16(len(text))}
	if termKeys != keys {
		text = append(text, termKeys...)
	}
	r.extra.text = string(text)
}

// setKeys makes keys the KeySet of r, whose Terms had termKeys.
func (r *reservation) setKeys(keys, termKeys string) { r.setText(r.id(), keys, termKeys) }

// idBuffer has room for any ID.
type idBuffer [MaxLongReservationIDBytes]byte

// readID returns the ID of r, in buffer.
func (r *reservation) readID(buffer *idBuffer) []byte {
	copy(buffer[:], r.idHead[:])
	if r.idBytes > idHeadBytes {
		copy(buffer[idHeadBytes:], r.extra.text[:r.extra.keysAt])
	}
	return buffer[:r.idBytes]
}

func (r *reservation) id() string           { return string(r.readID(new(idBuffer))) }
func (r *reservation) hasID(id string) bool { return string(r.readID(new(idBuffer))) == id }

func (r *reservation) keySet() string {
	if r.extra == nil {
		return ""
	}
	return r.extra.text[r.extra.keysAt:r.extra.keysEnd]
}

// formerKeys returns the keys of the Terms of r if a cart change has replaced them, and otherwise "".
func (r *reservation) formerKeys() string {
	if r.extra == nil {
		return ""
	}
	return r.extra.text[r.extra.keysEnd:]
}

// termKeys returns the keys that r was created with.
func (r *reservation) termKeys() string { return cmp.Or(r.formerKeys(), r.keySet()) }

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

// age returns how long r has existed when the leader's wall clock shows micros.
func (r *reservation) age(micros uint64) time.Duration { return elapsed(r.serial, micros) }

// elapsed returns the time between two readings of wall clocks, or 0 if they are out of order.
func elapsed(from, to uint64) time.Duration {
	if to <= from {
		return 0
	}
	return time.Duration(min(to-from, uint64(longestEstimate.Microseconds()))) * time.Microsecond
}

// The byte cap keeps large key sets from multiplying the memory that Limits.MaxReservations allows.
const (
	budgetBytesEach = 384     // per allowed reservation
	budgetBytesMin  = 1 << 20 // however few are allowed
	overheadBytes   = 128     // charged per reservation and per key
)

// cost is what r is charged against the byte cap.
func (r *reservation) cost() int {
	n := overheadBytes + int(r.idBytes) + len(r.keySet()) + len(r.formerKeys())
	for name := range r.keys {
		n += overheadBytes + len(name)
	}
	return n
}
