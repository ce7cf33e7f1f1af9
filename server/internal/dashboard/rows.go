package dashboard

import (
	"math"
	"time"

	"github.com/ticketing-go/ticketing/internal/locktable"
)

// Numbers is what the leader has counted since it began to lead, and what is so at this moment.
type Numbers struct {
	Waiters, Held                                       int
	Queued, Grants, HandOvers, Releases, Expiries, Busy uint64
	Waits, Holds                                        locktable.Histogram // as locktable.Table counts them
	Grace                                               time.Duration       // left of it; 0: none
	OldestWait, LongestHold                             *Longest            // nil: nobody waits
	LongestUnrenewed                                    *Longest            // nil: all who are waited for renew their leases

	Sale
	ReservationsCreated, MissedOffers uint64
	Carts, CartsRefused               uint64
	Busiest                           Samples
}

// Sale is the current state of reservations and semaphores.
type Sale struct {
	Reservations       int    `json:"reservations_waiting,omitempty"`
	BehindReservations int    `json:"behind_reservations,omitempty"` // connected waiters for keys that reservations hold
	Semaphores         int    `json:"semaphores,omitempty"`
	StalledSemaphore   string `json:"stalled_semaphore,omitempty"`
}

// Longest is a key with the time that makes it the worst of all: how long its first waiter has waited, or how long it has
// been held while others wait.
type Longest struct {
	Key     string  `json:"key"`
	Seconds float64 `json:"seconds"`
	Holder  string  `json:"holder,omitempty"` // client name

	Renewing bool `json:"renewing,omitempty"` // the holder keeps renewing its lease
}

// Row is one second of GET /live. What is missing is 0, or was not to be had. Names are added to and never changed.
type Row struct {
	At          int64    `json:"t"` // Unix seconds, rising
	Leaderless  bool     `json:"leaderless,omitempty"`
	Waiters     int      `json:"waiters,omitempty"`
	Held        int      `json:"held,omitempty"`
	Queued      uint64   `json:"queued,omitempty"` // this and the next five: within the second
	Grants      uint64   `json:"grants,omitempty"`
	HandOvers   uint64   `json:"hand_overs,omitempty"`
	Releases    uint64   `json:"releases,omitempty"`
	Expiries    uint64   `json:"expiries,omitempty"`
	Busy        uint64   `json:"busy,omitempty"`
	WaitP50     float64  `json:"wait_p50,omitempty"` // seconds, as the next two: of the last ten seconds
	WaitP99     float64  `json:"wait_p99,omitempty"`
	HoldP50     float64  `json:"hold_p50,omitempty"`
	Grace       float64  `json:"grace,omitempty"` // seconds
	OldestWait  *Longest `json:"oldest_wait,omitempty"`
	LongestHold *Longest `json:"longest_hold,omitempty"`
	Marks       []Mark   `json:"marks,omitempty"`
	Revision    uint64   `json:"revision,omitempty"` // up to which the changes of semaphores have their marks

	LongestUnrenewed *Longest `json:"longest_unrenewed,omitempty"` // LongestHold among the holders that are not renewing

	Sale
	ReservationsCreated uint64   `json:"reservations_created,omitempty"` // this and the next: within the second
	MissedOffers        uint64   `json:"missed_offers,omitempty"`
	Samples             []Sample `json:"samples,omitempty"` // of the busiest semaphores

	Carts        uint64 `json:"carts,omitempty"`         // creations with keys or a pick within the second
	CartsRefused uint64 `json:"carts_refused,omitempty"` // those of them that were unavailable
}

// Mark is something that happened: a new leader, a member lost, a release by an operator.
type Mark struct {
	Text  string `json:"text"`
	More  string `json:"more,omitempty"`  // what a list has room for and a chart has not
	Chart string `json:"chart,omitempty"` // leader or operator: it is drawn into the charts

	Semaphore string `json:"semaphore,omitempty"` // that it is about; the charts of the others leave it out
}

// window is over how many seconds quantiles are taken: of a single second they would jump.
const window = 10

// meter makes rows of the numbers of one leader.
type meter struct {
	last         Numbers
	waits, holds [window]locktable.Histogram // the totals of the last seconds, in turn
	seconds      int                         // measured so far
}

// row is the second that ended with n. The first one has no counts: there is nothing to compare it with.
func (m *meter) row(at int64, n *Numbers) Row {
	r := Row{
		At: at, Waiters: n.Waiters, Held: n.Held, Grace: n.Grace.Seconds(), OldestWait: n.OldestWait, LongestHold: n.LongestHold,
		LongestUnrenewed: n.LongestUnrenewed, Sale: n.Sale, Samples: n.Busiest.list(),
	}
	cell := m.seconds % window
	if m.seconds > 0 {
		r.Queued, r.Grants, r.HandOvers = n.Queued-m.last.Queued, n.Grants-m.last.Grants, n.HandOvers-m.last.HandOvers
		r.Releases, r.Expiries, r.Busy = n.Releases-m.last.Releases, n.Expiries-m.last.Expiries, n.Busy-m.last.Busy
		r.ReservationsCreated = n.ReservationsCreated - m.last.ReservationsCreated
		r.MissedOffers = n.MissedOffers - m.last.MissedOffers
		r.Carts = n.Carts - m.last.Carts
		r.CartsRefused = n.CartsRefused - m.last.CartsRefused
		oldest := cell
		if m.seconds < window {
			oldest = 0
		}
		waits, holds := since(&n.Waits, &m.waits[oldest]), since(&n.Holds, &m.holds[oldest])
		r.WaitP50, r.WaitP99, r.HoldP50 = quantile(&waits, 0.5), quantile(&waits, 0.99), quantile(&holds, 0.5)
	}
	m.waits[cell], m.holds[cell], m.last = n.Waits, n.Holds, *n
	m.seconds++
	return r
}

func since(now, then *locktable.Histogram) locktable.Histogram {
	d := *now
	for i := range d.Buckets {
		d.Buckets[i] -= then.Buckets[i]
	}
	return d
}

// quantile estimates in seconds what the share q of all durations does not exceed; 0: none were counted. Within a bucket,
// which ends at twice its beginning, durations are taken to be spread evenly over the logarithm.
func quantile(h *locktable.Histogram, q float64) float64 {
	var total uint64
	for _, n := range h.Buckets {
		total += n
	}
	rank := q * float64(total)
	for i, n := range h.Buckets {
		if n > 0 && rank <= float64(n) {
			micros := math.Exp2(float64(i-1) + rank/float64(n))
			return math.Round(micros) / 1e6
		}
		rank -= float64(n)
	}
	return 0
}
