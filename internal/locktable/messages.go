package locktable

import (
	"bytes"
	"math"
	"time"
	"unicode/utf8"

	"github.com/ticketing-go/ticketing/internal/keylimit"
)

// Forever is a wait without an end.
const Forever = time.Duration(math.MaxInt64)

// KeySet is one to 16 keys, each behind its length in one byte, in ascending order, none twice. The table compares key
// sets byte by byte and keeps none that it is given.
type KeySet []byte

// Single says whether the set is of one key.
func (s KeySet) Single() bool { return len(s) == 1+int(s[0]) }

// First is the first key of the set.
func (s KeySet) First() []byte { return s[1 : 1+int(s[0])] }

// valid says whether s is what KeySet promises.
func (s KeySet) valid() bool {
	var last []byte
	n := 0
	for rest := s; len(rest) > 0; n++ {
		size := 1 + int(rest[0])
		if size == 1 || size > 1+maxKeyBytes || size > len(rest) || !utf8.Valid(rest[1:size]) {
			return false
		}
		if n > 0 && bytes.Compare(last, rest[1:size]) >= 0 {
			return false
		}
		last, rest = rest[1:size], rest[size:]
	}
	return n >= 1 && n <= maxSetKeys
}

// first is the first key behind its length, and the rest of the set.
func (s KeySet) first() (name []byte, rest KeySet) {
	n := 1 + int(s[0])
	return s[:n:n], s[n:]
}

const (
	maxKeyBytes    = keylimit.Bytes
	maxSetKeys     = keylimit.PerSet
	maxClientBytes = 32
)

// Session names a client's session: loop in the highest 8 bits, place in the next 24, generation (never 0) in the lowest
// 32. The table uses loop and place as indices, so they must be dense, and the generation to tell one user of a place from
// the next.
type Session uint64

// Token is a fencing token. 0 is never issued.
type Token uint64

// LastToken is the last token that is ever issued (PROTOCOL.md section 3).
const LastToken Token = math.MaxUint64 - 1

// Flags are what a wire asks of an acquire or a release beside the usual; they come back with the replies, Idempotent only
// where it counts.
type Flags uint8

const (
	// AsSet means nothing to the table: it is echoed.
	AsSet Flags = 1 << iota
	// Idempotent: an acquire that is identified by its ID (not 0) and first key (WIRES.md section 4). A set must be Placed too.
	Idempotent
	// ByKey: an acquire whose grant may be released by key alone, and such a release (WIRES.md section 5.3).
	ByKey
	// InOrder: the answer waits for those to earlier acquires of the same session and key (WIRES.md section 5.2).
	InOrder
	// Placed: a join (PROTOCOL.md section 9). It is told its place while it waits, may show it again, and may be called off.
	Placed
	// Timed, with Placed: the Age of the acquire is exact, and the Age of its grant includes the time spent in the queue.
	Timed
)

// Acquire asks for a set of keys.
type Acquire struct {
	Session Session
	ID      uint64 // echoed
	Keys    KeySet
	Flags   Flags
	Wait    time.Duration // until its TimedOut is due; 0: one attempt without queueing; Forever
	// Lease is above 0, 49 days at most, and rounded up to whole milliseconds. A join calls itself off with Wait and Lease 0.
	Lease time.Duration
	// Of a join: how long ago it was sent first, rounded down to whole seconds, and the place that it shows (0: none).
	Age    time.Duration
	Place  uint64
	Client string // see Release.Client
}

// Release gives a set of keys back. For the grant of a Placed acquire, its first key stands for the whole set.
type Release struct {
	Session Session
	ID      uint64 // echoed
	Token   Token
	Keys    KeySet
	Flags   Flags
	// Client is the name of who asks, at most 32 bytes; "-" is the name of those without one. What was granted to another
	// name counts as not held. An empty name is not compared: it may end any grant, and anybody who names the token may end what was
	// granted to it.
	Client string
	// Note makes it an operator's release: the record says so with these words, at most 256 bytes (who it was, and why).
	Note string

	lease time.Duration // above 0: the lease is to begin anew, and nothing is released (Extend)
}

// Kind says what a reply says.
type Kind uint8

const (
	Granted Kind = iota + 1
	TimedOut
	Busy
	Released
	NotHeld
	Mismatched   // the token holds some of the keys named, but not exactly those
	LostQueued   // leadership was lost while the acquire was queued or decided, and not proposed
	LostProposed // leadership was lost while the request hung on a record in flight
	StopQueued   // Stop was called while the acquire was queued
	Left         // answers Leave; unasked: the session must end, too many answers are held back for it
	Queued       // a join waits: Place, with Ahead others before it
	Extended     // the lease of Token has begun anew
)

// Reply answers one command.
type Reply struct {
	Session Session
	Kind    Kind
	Flags   Flags
	ID      uint64
	Token   Token
	Key     []byte // the first key, borrowed while the sink runs

	Place uint64        // Queued
	Ahead uint32        // Queued
	Age   time.Duration // Granted, with Placed: the highest Age that had been read when the grant was decided
}

// Sink takes replies in the order in which they become true. It must not call the table.
type Sink interface {
	Reply(r *Reply)
}

// Limits are the bounds of a table (PROTOCOL.md section 5).
type Limits struct {
	MaxKeys         int // active keys: gate at 90 %, open below 75 %
	MaxWaiters      int // waiters of one key: no hysteresis
	MaxTotalWaiters int // waiters in all: gate at 90 %, open below 75 %
	// ReturnWaiters and ReturnTotalWaiters are the bounds for joins that show a valid place: they have waited before, and
	// pass the gates. 0, or less than the bound for everybody: as that.
	ReturnWaiters, ReturnTotalWaiters int
	// MaxResumableWaiters, if above 0, is the only limit of waiters for Placed acquires, new or returning, and they do not count against
	// MaxTotalWaiters. A set counts once per key. There is no hysteresis.
	MaxResumableWaiters int
	// ReturnWindow is how long after the start of an epoch the grants of resumed acquires may be held back, so that older ones can
	// return first. 0: they are not.
	ReturnWindow time.Duration
	// CommitPatience is how long a record may be in flight before the log counts as stalled. The rest of its wait counts toward no
	// lease, offer, idle time or grace period, like time without a leader. 0 means that all time counts.
	CommitPatience time.Duration
	// MaxReservations bounds reservations in any state, and their bytes to 384 each on average, without hysteresis. Those that are
	// granted without waiting have as much again, up to MaxReservationHeadroom. No other limit counts them or their keys. 0 means
	// DefaultMaxReservations.
	MaxReservations int
	// MaxReservationLease bounds their leases and offers. 0 means DefaultMaxReservationLease.
	MaxReservationLease time.Duration
	// MaxRecords is the number of records that may be in flight at once; MaxEntries the number of entries in one. One that asks for as many
	// grants takes no more entries either.
	MaxRecords int
	MaxEntries int
	// SerialLog says that the log may sync a waiting record before it reports the previous commit, as Raft with one voter does.
	SerialLog bool
	// ControlsPatience is how long after the start of an epoch no semaphore opens or serves its queue, unless one has been changed.
	ControlsPatience time.Duration
}

// Counts are what a table has counted since it was made, and what is in it now.
type Counts struct {
	Grants, Releases, NotHelds, Timeouts                uint64
	BusyKeys, BusyWaiters, BusyKeyWaiters, BusySpent    uint64 // Busy by reason: a gate, a gate, the limit of one key, the token counter
	BusyGrace                                           uint64 // and a grace
	BusyResumable                                       uint64 // and MaxResumableWaiters
	Expiries, Revocations, HandOvers, Reaffirms, Queued uint64
	PlacesShown, PlacesOutOfRange, Extensions           uint64 // places that joins showed, and those that counted as none; leases that began anew
	Keys, Held, Waiters                                 int    // active keys; keys held; waiting acquires
	UndecidedAcquires, UndecidedReleases                int    // commands that hang on a record not yet resolved
	ResumableWaiters                                    int    // waiting Placed acquires, a set once per key
	RecordsInFlight                                     int
	KeysGateClosed, WaitersGateClosed                   bool
}
