package queue

import (
	"time"

	"github.com/ticketing-go/ticketing/client/reservation"
)

// States of a place, and of the page.
const (
	StateWaiting   = "waiting"
	StateCountdown = "countdown"
	StatePaused    = "paused"
	StateClosed    = "closed"
	StateOutage    = "outage"
	StateFull      = "full" // the server takes no more reservations, or the gate none from this network
	StateLost      = "lost"
	StateAdmitted  = "admitted"
	StateCode      = "code"     // the client needs a listed code
	StateCookies   = "cookies"  // the browser returns no cookie
	StateDone      = "done"     // the thank-you URL, without a visit
	StateShopDown  = "shopdown" // the shop did not respond
)

// CauseUnknown says that the server has forgotten a place, and why it ended.
const CauseUnknown reservation.Cause = "unknown"

// Place is what a client is told. Serials and tokens are not part of it.
type Place struct {
	State     string            `json:"state"`
	ID        string            `json:"id,omitempty"`
	Ahead     *int              `json:"ahead,omitempty"`
	ETA       *int              `json:"eta_seconds,omitempty"`
	OpensIn   int               `json:"opens_in_seconds,omitempty"` // relative, because a browser's clock may be wrong
	OpensAt   time.Time         `json:"opens_at,omitzero"`          // to be shown in the browser's time zone
	Drawn     bool              `json:"drawn,omitempty"`            // places are drawn at the opening
	Message   string            `json:"message,omitempty"`          // of the operator
	Reason    string            `json:"reason,omitempty"`           // why the sale is closed
	Ended     reservation.Cause `json:"ended,omitempty"`            // why the previous place or visit is gone
	PollAfter int               `json:"poll_after_seconds,omitempty"`
	Long      bool              `json:"long,omitempty"` // make a long poll now

	SharedAddress bool `json:"shared_address,omitempty"` // the room is full only for the client's network
	Wrong         bool `json:"wrong,omitempty"`          // the code that was sent is not listed
	Closed        bool `json:"closed,omitempty"`         // with StateCode: the door is closed to codes too
}

// Unjoined returns the place of a new ticket, which joins with its next request.
func Unjoined() Place { return Place{State: StateWaiting, PollAfter: 1, Long: true} }

// IsWithin reports whether the server expects a waiter's turn within d.
func (p Place) IsWithin(d time.Duration) bool {
	return p.State == StateWaiting && p.ETA != nil && *p.ETA <= wholeSeconds(d)
}

// wholeSeconds rounds up.
func wholeSeconds(d time.Duration) int { return int((d + time.Second - 1) / time.Second) }
