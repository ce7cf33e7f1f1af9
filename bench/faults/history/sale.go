package history

import (
	"fmt"
	"time"
)

// Verb is the kind of a Request.
type Verb string

// The requests of the HTTP API, and an operator's requests about one serial.
const (
	Put    Verb = "put"
	Poll   Verb = "wait"
	Get    Verb = "get"
	Renew  Verb = "renew"
	Patch  Verb = "patch"
	Delete Verb = "delete"

	Promote Verb = "promote"
	Remove  Verb = "remove"
)

// State is what the response to a Request reported.
type State string

// The states of a reservation.
const (
	Waiting    State = "waiting"
	Offered    State = "offered"
	Held       State = "held"
	Ended      State = "ended"      // 404 or 204
	Rejected   State = "rejected"   // 409: the request changed nothing
	Unreported State = "unreported" // another error or no response; the request may have taken effect
)

// Cause is why a reservation ended. It is empty if the response names none.
type Cause string

// The causes of an ending.
const (
	ByRelease  Cause = "released"
	ByExpiry   Cause = "expired"
	ByIdleness Cause = "idle"
	ByMiss     Cause = "missed"
	ByRemoval  Cause = "removed"
	Forgotten  Cause = "unknown" // a DELETE's way to name none
)

// lateness is how long after a change of leader the old one may still answer "waiting", and how long after its failure a request may
// still reach a leader, for example over a link that has healed. It exceeds the longest pause or partition of a drill.
const lateness = 10 * time.Second

// Cart is what a buyer asks for. All requests for one purchase share it.
type Cart struct {
	ID                 string
	Semaphore          string // or else Keys, or else Pick
	Keys               []string
	Pick               int // this many adjacent keys of one list in From
	From               [][]string
	Lease, Idle, Claim time.Duration
	Since              time.Duration // no Put sent before this instant can have created its reservation
}

// mayBeAway reports whether the cart is passed over when it is absent. Queues of keys and waiting lists keep strict order.
func (c *Cart) mayBeAway() bool { return c.Semaphore != "" && c.Idle <= time.Hour }

// Request is one HTTP request about a reservation, as its client saw it.
type Request struct {
	Cart         *Cart
	Verb         Verb
	Target       uint64   // the serial that the client means, or 0 if it knows none; sent with every verb but Put and Get
	Want         []string // Patch: the keys that it asks for
	Call, Return time.Duration

	State                State
	Cause                Cause
	Serial, Token        uint64
	Keys                 []string
	PollAfter, ExpiresIn time.Duration
}

// String describes the request for a report.
func (q *Request) String() string {
	return fmt.Sprintf("[%v..%v %s %s serial %d %s: %s %q serial %d token %d %s hint %v]",
		q.Call, q.Return, q.Verb, q.Cart.ID, q.Target, q.Want, q.State, q.Cause, q.Serial, q.Token, q.Keys, q.PollAfter)
}

// settled returns the last instant at which the request can have taken effect.
func (q *Request) settled() time.Duration {
	if q.State == Unreported {
		return q.Return + lateness
	}
	return q.Return
}

// Purge is one attempt to end the waiters of a semaphore.
type Purge struct {
	Semaphore    string
	Holders      bool // it ends those too
	Call, Return time.Duration
	Acknowledged bool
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
	ReservationLost  Rule = "reservation ended without a cause"
	Resurrected      Rule = "reservation held after its end"
	GrantedTwice     Rule = "reservation granted twice"
	WrongSerial      Rule = "serial ignored or reused"
	OverCapacity     Rule = "permit granted at capacity"
	OverRate         Rule = "permits granted above the rate"
	WhileStopped     Rule = "permit granted while paused or closed"
	BeforeOpening    Rule = "permit granted before the opening"
	PassedOverEarly  Rule = "waiter passed over before it was overdue"
	RankLost         Rule = "waiter overtaken after its return"
	PromotionIgnored Rule = "promoted waiter overtaken"
	WrongCause       Rule = "ending with an impossible cause"
	WrongCart        Rule = "cart with the wrong keys or token"
	WorseRun         Rule = "pick passed over free seats"
	KeptKeyFreed     Rule = "key freed during a cart change"
	PurgeIgnored     Rule = "reservation outlived its purge"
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

// AddPurge records a purge that has completed or failed.
func (r *Recorder) AddPurge(p Purge) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mu.h.Purges = append(r.mu.h.Purges, p)
}
