package reservation

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/ticketing-go/ticketing/client/internal/lease"
)

const (
	// maxRenewInterval bounds how long a forced release goes unnoticed under a long lease.
	maxRenewInterval = 10 * time.Second
	// maxMargin is how long before its expiry a lease counts as lost. Short leases use a tenth of their length.
	maxMargin = time.Second
)

// Wait blocks until the reservation is held. It polls as the server advises and retries through outages. progress, if not nil,
// receives each waiting status. If ctx ends first, the reservation keeps its position.
func (r *Reservation) Wait(ctx context.Context, progress func(Status)) error {
	var err error
	for ctx.Err() == nil {
		status := r.Status()
		switch {
		case status.State == Held && r.Remaining() > 0:
			return nil
		case status.State == Ended:
			return ErrNotFound
		case err != nil:
			status.PollAfter = 0 // the poll is overdue
		case status.State == Waiting && progress != nil:
			progress(status)
		}
		if err = r.pollFor(ctx, min(status.PollAfter, maxWait)); transient(err) {
			sleep(ctx, backoff(err))
		} else if err != nil {
			return err
		}
	}
	return ctx.Err()
}

// pollFor spends an interval in a long poll, so that an early grant is claimed immediately.
func (r *Reservation) pollFor(ctx context.Context, interval time.Duration) error {
	end := time.Now().Add(interval)
	if err := r.update(ctx, call{method: http.MethodPost, path: "/wait", wait: interval}); err != nil {
		return err
	}
	status := r.Status()
	if status.State == Held { // the lease is counted from the start of the long poll: get a tighter bound
		return r.Poll(ctx)
	}
	sleep(ctx, max(retryPause, min(time.Until(end), status.PollAfter))) // a loaded server may respond early
	return nil
}

// Hold creates a reservation with a random ID and runs work under it, as Reservation.Hold does.
func (c *Client) Hold(ctx context.Context, req Request, work func(context.Context, *Reservation) error) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	// An abandoned PUT could arrive after the DELETE that is meant to undo it.
	r, err := c.Create(context.WithoutCancel(ctx), NewID(), req)
	if err != nil {
		return err
	}
	return r.Hold(ctx, work)
}

// Hold waits for the grant, calls work, and renews the lease until work returns. It then ends the reservation, also after an
// error, a panic or cancellation.
//
// If the lease is lost, the context of work is canceled with the cause ErrLost. The result joins the error of work, ErrLost and the
// error of End, so an error does not imply that work failed.
func (r *Reservation) Hold(ctx context.Context, work func(context.Context, *Reservation) error) (err error) {
	defer func() { err = errors.Join(err, r.End(ctx)) }()
	if err := r.Wait(ctx, nil); err != nil {
		return err
	}
	working, cancel := context.WithCancelCause(lease.NewContext(ctx, r))
	defer cancel(nil)
	renewing, stop := context.WithCancel(context.WithoutCancel(ctx)) // canceled work needs its keys until it returns
	var renewer sync.WaitGroup
	var lost error
	renewer.Go(func() { // ends with stop
		if lost = r.keepAlive(renewing); lost != nil {
			cancel(lost)
		}
	})
	defer func() {
		stop()
		renewer.Wait()
		if !errors.Is(err, lost) {
			err = errors.Join(err, lost)
		}
	}()
	return work(working, r)
}

// keepAlive renews the lease until ctx ends, or returns ErrLost.
func (r *Reservation) keepAlive(ctx context.Context) error {
	margin := min(r.Remaining()/10, maxMargin)
	var err error
	for {
		pause := min(r.Remaining()/3, maxRenewInterval)
		if err != nil {
			pause = min(pause, backoff(err))
		}
		sleep(ctx, pause)
		switch expiring := r.Remaining() <= margin; {
		case r.released.Load():
			return nil
		case expiring && err != nil:
			return fmt.Errorf("%w: %w", ErrLost, err)
		case expiring:
			return ErrLost
		case ctx.Err() != nil:
			return nil
		}
		attempt, cancel := context.WithTimeout(ctx, r.Remaining()/2) // the other half is for another address
		err = r.Renew(attempt, 0)
		cancel()
	}
}
