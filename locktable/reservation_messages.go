package locktable

import (
	"errors"
	"time"
)

// Limits of reservations.
const (
	DefaultMaxReservations     = 1 << 20          // see Limits.MaxReservations
	DefaultMaxReservationLease = 30 * time.Minute // see Limits.MaxReservationLease
	MaxReservationIDBytes      = 64
	MaxReservationIdle         = 7 * 24 * time.Hour // longest Terms.Idle
)

// Errors of reservation and semaphore requests. Compare them with errors.Is.
var (
	// ErrInvalid is wrapped by errors that name a field outside its limits.
	ErrInvalid = errors.New("invalid request")
	// ErrNotLeader means that the request changed nothing, and may be sent to the next leader.
	ErrNotLeader = errors.New("this node is not the leader")
	// ErrOutcomeUnknown means that the next leader may or may not commit the requested change.
	ErrOutcomeUnknown = errors.New("leadership was lost before the commit; outcome unknown")
	// ErrUpgrading means that a member does not read FormatReservations.
	ErrUpgrading = errors.New("not every member is known to support reservations and semaphores; finish the upgrade and retry")
	// ErrNoReservation means that the reservation has ended, never existed, or has another serial.
	ErrNoReservation = errors.New("no such reservation")
	// ErrNoSemaphore means that the named semaphore does not exist.
	ErrNoSemaphore = errors.New("no such semaphore")
	// ErrForbidden means that ReservationRequest.Allow returned false.
	ErrForbidden = errors.New("the reservation is outside this client's key prefixes")
	// ErrConflict means that the ID belongs to a reservation with other Terms.
	ErrConflict = errors.New("a reservation with this ID exists with different terms")
	// ErrUnavailable rejects a reservation that may not queue, or that names a semaphore's key. See Reservation.Taken.
	ErrUnavailable = errors.New("not available")
	// ErrNotHeld rejects the renewal of a reservation that still waits.
	ErrNotHeld = errors.New("the reservation is still waiting")
	// ErrClosed means that the semaphore is closed. See Reservation.Reason.
	ErrClosed = errors.New("the semaphore is closed")
	// ErrBusy is wrapped by errors that name a temporary limit: the reservation budget or a grace period.
	ErrBusy = errors.New("busy")
	// ErrRejected is wrapped by errors that explain why the state of a semaphore does not allow a change.
	ErrRejected = errors.New("change rejected")
)

// ReservationOp selects what a ReservationRequest does.
type ReservationOp uint8

// The operations on a reservation.
const (
	PutReservation    ReservationOp = iota + 1 // creates it unless it exists, then acts as WaitReservation
	WaitReservation                            // keeps a waiter alive, and claims an offer
	GetReservation                             // has no side effect
	RenewReservation                           // claims an offer or renews the lease, which it never shortens
	DeleteReservation                          // leaves the queue or releases; succeeds if it is already gone
)

// Terms describe what a reservation asks for. Durations must be positive, and are rounded up to whole milliseconds.
type Terms struct {
	Keys      KeySet // exactly one of Keys and Semaphore is set
	Semaphore string
	Queue     bool          // wait if it cannot be granted immediately
	Lease     time.Duration // at most Limits.MaxReservationLease
	Idle      time.Duration // a waiter that has not polled for this long is dropped
	Claim     time.Duration // how long an offer is kept; Limits.MaxReservationLease caps the offer
}

// ReservationRequest is one operation on a reservation: an acquire that belongs to no session. It is submitted once, and belongs to
// the table until Done is called.
type ReservationRequest struct {
	Op     ReservationOp
	Client string // see Release.Client
	ID     string // unique per client
	Serial uint64 // if not 0, a reservation with another serial counts as gone; PutReservation ignores it

	Terms Terms         // PutReservation
	Lot   uint64        // PutReservation: a uniformly random number, which decides the position in a shuffle
	Lease time.Duration // RenewReservation; 0 means Terms.Lease of the reservation

	// Allow, if set, is given the keys or semaphore of an existing reservation; false fails the request with ErrForbidden.
	// It must not block or call the table.
	Allow func(keys KeySet, semaphore string) bool

	// Abandoned, if set, is asked just before a put creates a reservation. If it returns true, the put creates nothing and fails
	// with ErrNoReservation. It must not block or call the table.
	Abandoned func() bool

	// Park makes a put or wait a long poll: while the reservation waits, the response is withheld until Table.Unpark.
	Park bool
	// Done is called exactly once, by a method of the table. It must not block or call the table, and may keep its arguments.
	Done func(Reservation, error)

	progress
	parkedOn *reservation
	parkedAt int // index in salesEpoch.parked
}

// ReservationState is the stage that a reservation has reached.
type ReservationState uint8

// The states of a reservation, in order.
const (
	ReservationWaiting ReservationState = iota + 1
	ReservationOffered                  // granted from the queue and not yet claimed
	ReservationHeld
)

// Reservation is the response to a ReservationRequest. It is zero after DeleteReservation.
type Reservation struct {
	Serial uint64 // rises with each creation, with gaps
	State  ReservationState

	Keys      []string      // held
	Token     Token         // held
	ExpiresIn time.Duration // held or offered: a lower bound, counted from the sending of the request

	Ahead     int            // waiting: an estimate; negative if unknown
	ETA       time.Duration  // waiting: an estimate; 0 if unknown
	PollAfter time.Duration  // waiting: a caller that polls again within this time cannot miss its offer
	Blocked   SemaphoreState // waiting: SemaphoreNotOpen, SemaphorePaused, or else SemaphoreOpen
	OpenAt    time.Time      // waiting: zero unless the semaphore has yet to open

	Taken  []string // with ErrUnavailable: the keys that are not available
	Reason string   // with ErrClosed
}

// ReservationCounts are gauges of the replicated state, and counters since the table was made.
type ReservationCounts struct {
	Waiting, Offered, Held int
	Bytes                  int // charged to the byte cap of Limits.MaxReservations
	Keys                   int // held by reservations: part of Counts.Keys, but exempt from Limits.MaxKeys
	Semaphores             int
	Parked                 int // long polls

	BudgetUsed float64 // share of Limits.MaxReservations or of its byte cap, whichever is larger

	Created, IdledOut, MissedOffers uint64 // counted by the leader
	Expiries                        uint64 // of leases and offers: part of Counts.Expiries
	Busy                            uint64 // creations rejected with ErrBusy
	DirectAcquires                  uint64 // acquires rejected for naming a semaphore's key
}
