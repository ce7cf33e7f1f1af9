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

	Granted      uint64 `json:"granted"`
	MissedOffers uint64 `json:"missed_offers"`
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
