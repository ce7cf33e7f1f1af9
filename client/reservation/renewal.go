package reservation

import (
	"context"
	"fmt"
	"time"

	"github.com/ticketing-go/ticketing/client/internal/lease"
)

const (
	// maxRenewInterval bounds how long a forced release goes unnoticed under a long lease.
	maxRenewInterval = 10 * time.Second
	// maxMargin is how long before its expiry a lease counts as lost. Short leases use a tenth of their length.
	maxMargin = time.Second
)

// startRenewing renews the lease until stop is called, and passes a loss to onLoss. stop returns that loss, or one that it finds itself.
// Only the values of ctx are used, because canceled work needs its keys until it returns.
func (r *Reservation) startRenewing(ctx context.Context, disturbed <-chan struct{}, onLoss func(error)) (stop func() error) {
	margin := min(r.Remaining()/10, maxMargin)
	due := time.Now().Add(r.renewalPause())
	renewing, cancel := context.WithCancel(context.WithoutCancel(ctx))
	result := make(chan error, 1)
	renew := func() {
		lost := r.keepAlive(renewing, due, margin, disturbed)
		if lost != nil {
			onLoss(lost)
		}
		result <- lost
	}

	// Most holds end before their first renewal. They need no goroutine, whose start and end would each wake a thread.
	delay := time.Until(due)
	if disturbed != nil {
		delay = 0
	}
	start := time.AfterFunc(delay, renew) // ends with stop
	return func() error {
		cancel()
		if start.Stop() {
			renew() // only checks the lease
		}
		return <-result
	}
}

func (r *Reservation) renewalPause() time.Duration { return min(r.Remaining()/3, maxRenewInterval) }

// keepAlive renews the lease from due until ctx ends. It renews early when disturbed is closed, and returns ErrLost once only
// margin is left.
func (r *Reservation) keepAlive(ctx context.Context, due time.Time, margin time.Duration, disturbed <-chan struct{}) error {
	pause := time.Until(due)
	var err error
	for {
		if ctx.Err() == nil { // most holds have ended by now, and need no timer
			select {
			case <-time.After(pause):
			case <-ctx.Done():
			case <-disturbed:
				disturbed = lease.Disturbed(r.client.http.Transport)
			}
		}
		expiring := r.Remaining() <= margin
		switch {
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
		renew := renewal(0)
		renew.ownDeadline = true
		_, err = r.update(attempt, renew)
		cancel()
		pause = r.renewalPause()
		if err != nil {
			pause = min(pause, backoff(err))
		}
	}
}
