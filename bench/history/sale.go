package history

import (
	"fmt"
	"time"
)

// Verb is the kind of a Request.
type Verb string

// The requests of the HTTP API.
const (
	Put    Verb = "put"
	Poll   Verb = "wait"
	Get    Verb = "get"
	Renew  Verb = "renew"
	Delete Verb = "delete"
)

// State is what the response to a Request reported.
type State string

// The states of a reservation.
const (
	Waiting    State = "waiting"
	Offered    State = "offered"
	Held       State = "held"
	Ended      State = "ended"      // 404 or 204
	Unreported State = "unreported" // a rejection or no response; the request may have taken effect
)

// Cart is what a buyer asks for. All requests for one purchase share it.
type Cart struct {
	ID                 string
	Semaphore          string // or else Keys
	Keys               []string
	Lease, Idle, Claim time.Duration
	Since              time.Duration // no Put sent before this instant can have created its reservation
}

// queues returns the names of the queues that the cart waits in.
func (c *Cart) queues() []string {
	if c.Semaphore != "" {
		return []string{c.Semaphore}
	}
	return c.Keys
}

// Request is one HTTP request about a reservation, as its client saw it.
type Request struct {
	Cart         *Cart
	Verb         Verb
	Target       uint64 // the serial that the client means, or 0 if it knows none; sent with Poll, Renew and Delete
	Call, Return time.Duration

	State                State
	Serial, Token        uint64
	Keys                 []string
	PollAfter, ExpiresIn time.Duration
}

// String describes the request for a report.
func (q *Request) String() string {
	return fmt.Sprintf("[%v..%v %s %s serial %d: %s serial %d token %d %s]",
		q.Call, q.Return, q.Verb, q.Cart.ID, q.Target, q.State, q.Serial, q.Token, q.Keys)
}

// Control is one attempt to change a semaphore. It replaces the earlier controls with the same Rule.
type Control struct {
	Semaphore    string
	Rule         Rule          // OverCapacity, WhileStopped, BeforeOpening or OverRate
	Permits      int           // how many permits may be out; unused by OverRate
	NotBefore    time.Duration // no permit is granted before this instant
	Interval     time.Duration // OverRate: the least time between grants, for the whole history
	Call, Return time.Duration
	Acknowledged bool
}

// The rules that apply to reservations and semaphores alone.
const (
	ReservationLost Rule = "reservation ended without a cause"
	Resurrected     Rule = "reservation held after its end"
	GrantedTwice    Rule = "reservation granted twice"
	WrongSerial     Rule = "serial ignored or reused"
	OverCapacity    Rule = "permit granted at capacity"
	OverRate        Rule = "permits granted above the rate"
	WhileStopped    Rule = "permit granted while paused or closed"
	BeforeOpening   Rule = "permit granted before the opening"
)

// AddRequest records a request that has completed or failed.
func (r *Recorder) AddRequest(q Request) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mu.h.Requests = append(r.mu.h.Requests, q)
}

// AddControl records a change that has completed or failed. The changes to one semaphore must be made one at a time.
func (r *Recorder) AddControl(c Control) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mu.h.Controls = append(r.mu.h.Controls, c)
}
