package reservation

import (
	"context"
	"net/http"
	"time"
)

// purgePoll is the interval at which PurgeSemaphore asks whether the server has finished.
const purgePoll = 50 * time.Millisecond

// Sale is what an operator sees of a semaphore.
type Sale struct {
	Semaphore
	Rate    string // such as "50/s" or "600/m"; empty if unlimited
	Away    int    // part of Waiting
	Offered int    // part of Inside: offers that nobody has claimed yet
	Purging int    // reservations that a purge has yet to end
	Funnel  Funnel
	Visit   time.Duration // how long permits have recently been held; zero if unknown
	DrainIn time.Duration // until the last waiter that is not away is admitted; zero if unknown

	// Decision says why the semaphore awaits an operator, if it does. See Controls.Decision.
	Decision string
}

// Funnel counts what became of a semaphore's reservations. It is zero until every member of the cluster is upgraded.
type Funnel struct {
	Arrived  uint64 `json:"arrived"`
	Admitted uint64 `json:"admitted"`

	// Ended without being admitted:
	Left      uint64 `json:"left"`
	IdledOut  uint64 `json:"idled_out"`
	MissedOut uint64 `json:"missed_out"`
	Removed   uint64 `json:"removed"`

	PassedOver uint64 `json:"passed_over"` // times that a waiter was set away without an offer
}

type saleBody struct {
	Semaphore
	Rate    string  `json:"rate"`
	Held    int     `json:"held"`
	Offered int     `json:"offered"`
	Away    int     `json:"away"`
	Purging int     `json:"purging"`
	Funnel  Funnel  `json:"funnel"`
	Visit   float64 `json:"visit_seconds"`
	Drain   float64 `json:"drain_seconds"`

	Decision string `json:"decision"`
}

func (b *saleBody) sale() Sale {
	s := Sale{Semaphore: b.Semaphore, Away: b.Away, Purging: b.Purging, Funnel: b.Funnel, Visit: duration(b.Visit), DrainIn: duration(b.Drain)}
	s.Rate = b.Rate
	s.Decision = b.Decision
	s.Offered = b.Offered
	s.Inside = b.Held + b.Offered
	return s
}

// Semaphore reads a semaphore with its funnel, or returns ErrUnknownSemaphore.
func (a *Admin) Semaphore(ctx context.Context, name string) (Sale, error) {
	return a.sale(ctx, name, call{method: http.MethodGet})
}

// Purge holds the options of PurgeSemaphore.
type Purge struct {
	Holders bool   `json:"holders,omitempty"` // end the holders too
	Why     string `json:"why,omitempty"`     // for the audit log
}

// PurgeSemaphore ends all waiters and unclaimed offers, and returns when they are gone. Those who arrive during the call may
// stay. A purge that is committed continues after ctx ends.
func (a *Admin) PurgeSemaphore(ctx context.Context, name string, p Purge) error {
	s, err := a.sale(ctx, name, call{method: http.MethodPost, path: "/purge", body: p})
	for err == nil && s.Purging > 0 {
		sleep(ctx, purgePoll)
		s, err = a.Semaphore(ctx, name)
	}
	return err
}
