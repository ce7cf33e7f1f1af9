package server

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"time"

	"github.com/ticketing-go/ticketing/internal/httpapi"
	"github.com/ticketing-go/ticketing/locktable"
)

// maxReservationRequests bounds the requests that wait for a commit, including those whose callers have given up. It has
// room for every connection of a member to poll at once.
const maxReservationRequests = 2 * httpapi.MaxConnections

var errOverloaded = fmt.Errorf("%w: too many requests are waiting for a commit; retry later", locktable.ErrBusy)

// reservations executes requests of the HTTP API on the lock table.
type reservations struct {
	server *Server

	// With the turn:
	order     idOrder
	deletions deletions
}

var (
	reservationOps = map[httpapi.Op]locktable.ReservationOp{
		httpapi.Create: locktable.PutReservation, httpapi.Poll: locktable.WaitReservation, httpapi.Read: locktable.GetReservation,
		httpapi.Renew: locktable.RenewReservation, httpapi.Delete: locktable.DeleteReservation,
	}
	reservationStates = [...]httpapi.Outcome{
		0:                            httpapi.Done,
		locktable.ReservationWaiting: httpapi.Waiting, locktable.ReservationOffered: httpapi.Offered, locktable.ReservationHeld: httpapi.Held,
	}
	reservationErrors = map[error]httpapi.Outcome{
		locktable.ErrInvalid: httpapi.Invalid, locktable.ErrNotLeader: httpapi.NotLeader, locktable.ErrUpgrading: httpapi.Upgrading,
		locktable.ErrNoReservation: httpapi.NotFound, locktable.ErrNoSemaphore: httpapi.UnknownSemaphore,
		locktable.ErrConflict: httpapi.Conflict, locktable.ErrUnavailable: httpapi.Unavailable, locktable.ErrNotHeld: httpapi.NotHeld,
		locktable.ErrClosed: httpapi.Closed, locktable.ErrBusy: httpapi.Busy, locktable.ErrForbidden: httpapi.Forbidden,
	}
	keyStates = [...]httpapi.KeyState{locktable.Free: httpapi.KeyFree, locktable.Held: httpapi.KeyHeld, locktable.WaitedFor: httpapi.KeyQueued}
)

func (b *reservations) DialLeader(ctx context.Context) (net.Conn, error) { return b.server.Leader(ctx) }

func (b *reservations) Execute(ctx context.Context, r *httpapi.Request) httpapi.Result {
	d := b.server.decider
	if !d.inTouch() {
		return httpapi.Result{Outcome: httpapi.NotLeader}
	}
	if r.Op == httpapi.Lookup {
		return b.lookup(r.Keys)
	}
	q := tableRequest(ctx, r)
	done := make(chan httpapi.Result, 1)
	if !d.call(func() { b.submit(r, q, done) }) {
		return httpapi.Result{Outcome: httpapi.NotLeader}
	}
	if r.Wait > 0 {
		select {
		case result := <-done:
			if result.Outcome == httpapi.Waiting { // leadership has ended: the poll continues on the next leader
				return httpapi.Result{Outcome: httpapi.NotLeader}
			}
			return result
		case <-time.After(r.Wait):
		case <-ctx.Done():
		}
		d.call(func() { d.table.Unpark(d.now(), q) })
	}
	if len(done) > 0 { // most polls need no commit, and so no timer
		return <-done
	}
	select {
	case result := <-done:
		return result
	case <-time.After(r.Timeout):
	case <-ctx.Done():
	}
	return httpapi.Result{Outcome: httpapi.Unknown}
}

// submit runs with the turn. It sends exactly one result to done, which must have room for it.
func (b *reservations) submit(r *httpapi.Request, q *locktable.ReservationRequest, done chan<- httpapi.Result) {
	d := b.server.decider
	weight := 1
	if q.Park {
		weight = 0
	}
	switch {
	case d.reservationRequests+weight > maxReservationRequests:
		done <- resultOf(&locktable.Reservation{}, errOverloaded)
		return
	case b.overtaken(r):
		done <- httpapi.Result{Outcome: httpapi.Overtaken, Clock: d.now()}
		return
	}
	d.reservationRequests += weight
	q.Done = func(v locktable.Reservation, err error) {
		d.reservationRequests -= weight
		result := resultOf(&v, d.unlessProbing(err))
		result.Clock = d.now()
		done <- result
	}
	if r.Op == httpapi.Create || r.Op == httpapi.Delete {
		b.startInOrder(r, q)
		return
	}
	b.start(q)
}

// overtaken reports whether r is a creation whose caller may have deleted the ID since, here or on an earlier leader.
func (b *reservations) overtaken(r *httpapi.Request) bool {
	if r.CallerSeen == nil {
		return false
	}
	deleted := b.deletions.latest(reservationID{r.Client, r.ID})
	return r.CallerSeen.At < max(deleted, b.server.decider.leadsSince)
}

// startInOrder starts a creation after the earlier deletions of its ID, and a deletion after the earlier creations.
func (b *reservations) startInOrder(r *httpapi.Request, q *locktable.ReservationRequest) {
	d := b.server.decider
	id := reservationID{r.Client, r.ID}
	if r.Op == httpapi.Delete {
		b.deletions.record(id, d.now())
	}
	respond := q.Done
	q.Done = func(v locktable.Reservation, err error) {
		for _, next := range b.order.leave(id) {
			d.post(next) // Done must not call the table
		}
		respond(v, err)
	}
	start := func() { b.start(q) }
	if b.order.enter(id, r.Op, start) {
		start()
	}
}

// start hands q to the table. It runs with the turn.
func (b *reservations) start(q *locktable.ReservationRequest) {
	d := b.server.decider
	if d.stopping { // a change that is in flight during the leadership transfer would end with an unknown outcome
		q.Done(locktable.Reservation{}, locktable.ErrNotLeader)
		return
	}
	d.table.SubmitReservation(d.now(), q)
}

func (b *reservations) lookup(keys []string) httpapi.Result {
	d := b.server.decider
	result := httpapi.Result{Outcome: httpapi.NotLeader, States: make([]httpapi.KeyState, len(keys))}
	d.call(func() {
		if !d.table.Leading() {
			return
		}
		result.Outcome = httpapi.Done
		for i, k := range keys {
			result.States[i] = keyStates[d.table.LookupKey(k)]
		}
	})
	return result
}

// inTouch is false on a member that has not recently heard from a quorum as its leader.
func (d *decider) inTouch() bool { return d.host.outOfTouch == nil || !d.host.outOfTouch() }

// unlessProbing makes ErrUpgrading retryable while a new leader has yet to learn which formats the members read. It runs with
// the turn.
func (d *decider) unlessProbing(err error) error {
	if errors.Is(err, locktable.ErrUpgrading) && d.now() < d.leadsSince+joinsKnownAfter {
		return locktable.ErrNotLeader
	}
	return err
}

func tableRequest(ctx context.Context, r *httpapi.Request) *locktable.ReservationRequest {
	q := &locktable.ReservationRequest{Op: reservationOps[r.Op], Client: r.Client, ID: r.ID, Serial: r.Serial, Park: r.Wait > 0}
	if len(r.Prefixes) > 0 { // tokens may share a name without sharing prefixes
		q.Allow = func(set locktable.KeySet, semaphore string) bool {
			var keys []string
			for len(set) > 0 {
				key := set.First()
				keys = append(keys, string(key))
				set = set[1+len(key):]
			}
			return r.MayUse(keys, semaphore)
		}
	}
	if r.Op != httpapi.Create {
		q.Lease = r.Lease
		return q
	}
	q.Abandoned = func() bool { return ctx.Err() != nil }
	q.Lot = rand.Uint64()
	q.Terms = locktable.Terms{Semaphore: r.Semaphore, Queue: r.Queue, Lease: r.Lease, Idle: r.Idle, Claim: r.Claim}
	for _, k := range r.Keys {
		q.Terms.Keys = append(q.Terms.Keys, byte(len(k)))
		q.Terms.Keys = append(q.Terms.Keys, k...)
	}
	return q
}

func resultOf(r *locktable.Reservation, err error) httpapi.Result {
	if err != nil {
		failed := httpapi.Result{Outcome: httpapi.Unknown, Keys: r.Taken, Reason: r.Reason}
		for known, outcome := range reservationErrors {
			if errors.Is(err, known) {
				failed.Outcome = outcome
			}
		}
		if failed.Outcome == httpapi.Busy || failed.Outcome == httpapi.Invalid {
			failed.Reason = err.Error()
		}
		return failed
	}
	result := httpapi.Result{
		Outcome: reservationStates[r.State], Serial: r.Serial, Keys: r.Keys, Token: uint64(r.Token), ExpiresIn: r.ExpiresIn,
		Ahead: r.Ahead, ETA: r.ETA, PollAfter: r.PollAfter, OpenAt: r.OpenAt,
	}
	if r.Blocked != locktable.SemaphoreOpen {
		result.Blocked = r.Blocked.String()
	}
	return result
}
