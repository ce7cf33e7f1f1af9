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
	decide(e *engine, now time.Duration)
	fail(err error)
}

// progress is the table's own state of a request.
type progress struct {
	order     uint64 // of arrival
	confirmed bool   // a record proposed after its arrival has committed, so the committed state is current enough to report
	writes    int    // its entries that were or may yet be done
	done      bool   // one of them was done
	pinned    uint64 // the serial that it has acted on; any other counts as gone

	noted bool          // see noteRequest
	gap   time.Duration // since the reservation's previous request
}

func (p *progress) tracked() *progress { return p }

// salesEpoch is the leader-only state of reservations and semaphores. A leader that uses neither has none.
type salesEpoch struct {
	answeredUpTo uint64 // the put that created a higher serial is still in undecided

	undecided []saleRequest
	parked    []*ReservationRequest
	polls     map[*reservation][]*ReservationRequest // the same, by reservation

	// Entries in flight:
	creating       map[reservationID]bool
	creatingBytes  int
	keyPlans       map[string]keyPlan
	plannedPermits permitNames     // of keyPlans
	changing       map[string]bool // by semaphore name
	ownEntries     int             // that no request asked for

	allowance int // how many more of those may be proposed before the next tick
	spread    recordSpread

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

// beginEpoch makes the leader-only state. It visits the semaphores, but no reservation.
func (e *engine) beginEpoch() {
	e.epoch = &salesEpoch{
		answeredUpTo: e.sales.lastSerial,
		polls:        map[*reservation][]*ReservationRequest{},
		creating:     map[reservationID]bool{},
		keyPlans:     map[string]keyPlan{},
		changing:     map[string]bool{},
		allowance:    ownEntriesPerTick,
	}
	for _, sem := range e.sales.semaphores {
		sem.semaphoreEpoch = semaphoreEpoch{lastGrant: e.table.born} // the predecessor's last grant was no later
		e.inheritOpening(sem)
	}
	e.reviewAll()
}

func (e *engine) submit(now time.Duration, q saleRequest) {
	if !e.table.leading {
		q.fail(ErrNotLeader)
		return
	}
	if e.epoch == nil {
		e.beginEpoch()
	}
	e.table.order++
	*q.tracked() = progress{order: e.table.order}
	e.epoch.undecided = append(e.epoch.undecided, q)
	e.serveSales(now)
}

// serveSales makes the offers that are possible, and then decides requests, which therefore find their offers in flight.
func (e *engine) serveSales(now time.Duration) {
	e.table.now = now
	if e.table.refused {
		return
	}
	if e.table.grace && e.table.GraceLeft(now) == 0 {
		e.table.endGrace()
	}
	e.serveQueues(now)
	requests := e.epoch.undecided
	slices.SortFunc(requests, func(a, b saleRequest) int { return cmp.Compare(a.tracked().order, b.tracked().order) })
	for _, q := range requests {
		q.decide(e, now)
	}
	clear(requests)
	e.epoch.undecided = requests[:0]
	e.epoch.answeredUpTo = e.sales.lastSerial
}

// await decides q again when the next record is resolved. A record without entries is a barrier.
func (e *engine) await(q saleRequest) {
	if len(e.table.batch) == 0 {
		e.table.nextFlight()
	}
	f := e.table.batch[len(e.table.batch)-1]
	f.requests = append(f.requests, q)
}

// afterBarrier answers q with respond if the committed state is current enough. If not, q waits for a barrier and is decided again.
func (e *engine) afterBarrier(q saleRequest, respond func()) {
	if q.tracked().confirmed {
		respond()
	} else {
		e.await(q)
	}
}
