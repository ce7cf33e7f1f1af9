package answer

import "time"

// Semaphores is the response to GET /semaphores, sorted by name or, with a limit, busiest first.
type Semaphores struct {
	Semaphores []Semaphore `json:"semaphores"`
	Time       time.Time   `json:"time,omitzero"` // the leader's clock, for countdowns
}

// Semaphore is the response to GET /semaphores/NAME and to every change of it except deletion.
type Semaphore struct {
	Name     string    `json:"name"`
	State    string    `json:"state"` // the first that applies of closed, paused, not_open and open
	Capacity int       `json:"capacity"`
	Rate     string    `json:"rate,omitempty"` // such as 50/s or 600/m; empty: unlimited
	OpenAt   time.Time `json:"open_at,omitzero"`
	Shuffle  bool      `json:"shuffle"`
	Reason   string    `json:"reason,omitempty"`  // why it is closed
	Stalled  bool      `json:"stalled,omitempty"` // it could grant a permit and does not

	Held    int `json:"held"`
	Offered int `json:"offered"` // granted and not yet claimed
	Waiting int `json:"waiting"`
	Away    int `json:"away"`              // part of Waiting
	Purging int `json:"purging,omitempty"` // reservations that a purge has yet to end

	Granted      uint64 `json:"granted"`
	MissedOffers uint64 `json:"missed_offers"`

	Funnel Funnel  `json:"funnel,omitzero"`         // zero until the first arrival after every member was upgraded
	Visit  float64 `json:"visit_seconds,omitempty"` // how long permits have recently been held; 0 if unknown
	Drain  float64 `json:"drain_seconds,omitempty"` // until the last waiter that is not away is admitted; 0 if unknown

	Warning string `json:"warning,omitempty"` // a consequence of this change that the operator may not expect
}

// Funnel counts what became of a semaphore's reservations. A purge does not reset it.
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

// SemaphorePurge is the optional body of POST /semaphores/NAME/purge.
type SemaphorePurge struct {
	Holders bool   `json:"holders,omitempty"` // end the holders too
	Why     string `json:"why,omitempty"`     // for the log and the audit log
}

// SemaphoreChange is the body of PATCH /semaphores/NAME. A nil field keeps its value. Creation needs Capacity.
type SemaphoreChange struct {
	Capacity *int    `json:"capacity,omitempty"`
	Rate     *string `json:"rate,omitempty"`    // 50/s, 600/m or off
	OpenAt   *string `json:"open_at,omitempty"` // RFC 3339 with a zone, +10m or now, by the leader's clock
	Shuffle  *bool   `json:"shuffle,omitempty"`
}

// SemaphoreClose is the optional body of POST /semaphores/NAME/close.
type SemaphoreClose struct {
	Reason string `json:"reason,omitempty"` // returned to clients
}
