package reservation

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

var validID = regexp.MustCompile(`^[A-Za-z0-9_-]{1,64}$`)

// State is the state of a reservation. It is empty before the first response.
type State string

// States of a reservation.
const (
	Waiting State = "waiting"
	Offered State = "offered" // granted, but not yet claimed by Poll, Wait or Renew
	Held    State = "held"
	Ended   State = "ended" // End was called, or the server no longer has it
)

// Status is a reservation's state as of the last response.
type Status struct {
	State     State
	Ahead     int           // estimated number of waiters ahead; negative if unknown
	ETA       time.Duration // estimated wait; negative if unknown
	PollAfter time.Duration // a waiter that polls within this time never misses its offer
	Blocked   string        // "not_open" or "paused" while the semaphore grants nothing
	OpenAt    time.Time     // set while Blocked is "not_open"
}

// Reservation is a handle for one reservation. It sends its serial with every request, so it never affects a later reservation
// with the same ID.
type Reservation struct {
	client   *Client
	id       string
	terms    requestBody // zero unless this handle created the reservation
	strayPut bool        // the ID is random, and a PUT for it may still be on its way
	released atomic.Bool // End was called

	mu      sync.Mutex
	last    responseBody
	expires time.Time
}

// ID returns the ID that the creator chose.
func (r *Reservation) ID() string { return r.id }

// Serial returns the value that distinguishes this reservation from others with the same ID.
func (r *Reservation) Serial() string { return r.snapshot().Serial }

// Keys returns the granted keys. A permit is one key, NAME#N.
func (r *Reservation) Keys() []string { return slices.Clone(r.snapshot().Keys) }

// Token returns the fencing token, or 0 before the reservation is held.
func (r *Reservation) Token() uint64 { return r.snapshot().Token }

// Remaining returns a lower bound of the remaining lease, barring a release by another process. It is 0 unless the state is Held.
func (r *Reservation) Remaining() time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.last.State != Held {
		return 0
	}
	// The monotonic clock stops during a suspend, and the wall clock can be set back.
	return max(0, min(time.Until(r.expires), time.Until(r.expires.Round(0))))
}

// Status returns the state as of the last response.
func (r *Reservation) Status() Status {
	last := r.snapshot()
	s := Status{State: last.State, Ahead: -1, ETA: -time.Second, PollAfter: duration(last.PollAfter), Blocked: last.Blocked, OpenAt: last.OpenAt}
	if last.Ahead != nil {
		s.Ahead = *last.Ahead
	}
	if last.ETA != nil {
		s.ETA = duration(*last.ETA)
	}
	return s
}

// Poll updates the status without waiting. It keeps a waiter alive and claims an offer.
func (r *Reservation) Poll(ctx context.Context) error {
	_, err := r.update(ctx, call{method: http.MethodPost, path: "/wait"})
	return err
}

// Renew extends the lease to at least lease from now. Zero selects the lease of the original request.
func (r *Reservation) Renew(ctx context.Context, lease time.Duration) error {
	_, err := r.update(ctx, call{method: http.MethodPost, path: "/renew", body: requestBody{Lease: seconds(lease)}})
	return err
}

// End leaves the queue or releases the keys. It succeeds if the reservation is already gone. It ignores the cancellation of ctx,
// so that a deferred End releases the keys of a canceled request.
func (r *Reservation) End(ctx context.Context) error {
	r.markReleased()
	return r.delete(context.WithoutCancel(ctx))
}

func (r *Reservation) markReleased() {
	r.released.Store(true)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.last.State = Ended
}

func (r *Reservation) snapshot() responseBody {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.last
}

// create sends the PUT. It must return before r is shared.
func (r *Reservation) create(ctx context.Context, req Request) (receipt, error) {
	if err := checkNames(append([]string{req.Semaphore}, req.Keys...)); err != nil {
		return receipt{}, err
	}
	r.terms = requestBody{req.Keys, req.Semaphore, req.Queue, seconds(req.Lease), seconds(req.Idle), seconds(req.Claim)}
	return r.update(ctx, call{method: http.MethodPut, body: r.terms})
}

func (r *Reservation) delete(ctx context.Context) error {
	_, err := r.do(ctx, call{method: http.MethodDelete, retryBusy: true}, &responseBody{})
	return err
}

// do sends a call whose path is relative to the reservation.
func (r *Reservation) do(ctx context.Context, call call, into result) (receipt, error) {
	if !validID.MatchString(r.id) {
		return receipt{}, fmt.Errorf("%w: an ID is 1 to 64 characters of A-Za-z0-9_-", ErrInvalid)
	}
	if serial := r.Serial(); serial != "" {
		call.query = url.Values{"serial": {serial}}
	}
	call.path = "/v1/reservations/" + r.id + call.path
	return r.client.do(ctx, call, into)
}

// update sends a call like do, and records the response.
func (r *Reservation) update(ctx context.Context, call call) (receipt, error) {
	var response responseBody
	rc, err := r.do(ctx, call, &response)

	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case errors.Is(err, ErrNotFound):
		r.last.State = Ended
	case err != nil, r.last.State == Ended:
	case response.State == Held:
		r.last = response
		// Concurrent responses arrive in any order, and a lease never shrinks.
		if expires := rc.sent.Add(duration(response.ExpiresIn)); expires.After(r.expires) {
			r.expires = expires
		}
	case r.last.State != Held:
		r.last = response
	}
	return rc, err
}
