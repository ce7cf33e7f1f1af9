package answer

import "time"

// Reservations is the response to GET /reservations: those with one ID, or a page of a semaphore's.
type Reservations struct {
	Reservations []Reservation `json:"reservations"`
	Next         string        `json:"next,omitempty"` // the from parameter of the next page; empty after the last
	Time         time.Time     `json:"time,omitzero"`  // the leader's clock
}

// Reservation is the response to GET /reservations/ID, and to a promotion or removal.
type Reservation struct {
	ID        string    `json:"id"`
	Client    string    `json:"client"` // "-" if it has no name
	Serial    uint64    `json:"serial"`
	State     string    `json:"state"` // waiting, offered, held or ended
	Created   time.Time `json:"created"`
	Semaphore string    `json:"semaphore,omitempty"`
	Keys      []string  `json:"keys,omitempty"`

	LastRequest  time.Time `json:"last_request,omitzero"` // zero if there was none since the leader was elected
	Promoted     bool      `json:"promoted,omitempty"`
	MissedOffers int       `json:"missed_offers,omitempty"`

	// While it waits:
	Ahead   *int    `json:"ahead,omitempty"` // without away waiters; nil if unknown
	ETA     float64 `json:"eta_seconds,omitempty"`
	Away    bool    `json:"away,omitempty"`    // it was passed over or missed an offer, and keeps its rank
	Overdue bool    `json:"overdue,omitempty"` // it would be passed over now

	// While it is offered or held:
	Token     uint64  `json:"token,omitempty"`
	ExpiresIn float64 `json:"expires_in_seconds,omitempty"`

	// Once it has ended:
	Ended   string    `json:"ended,omitempty"` // released, expired, idle, missed or removed
	EndedAt time.Time `json:"ended_at,omitzero"`
	WasHeld bool      `json:"was_held,omitempty"`
}

// ReservationChange is the optional body of POST /reservations/ID/promote and /remove.
type ReservationChange struct {
	Why string `json:"why,omitempty"` // for the log and the audit log
}
