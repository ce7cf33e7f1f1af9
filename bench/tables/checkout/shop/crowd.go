package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/go-redsync/redsync/v4"

	"github.com/ticketing-go/ticketing/bench/tables/checkout/job"
	"github.com/ticketing-go/ticketing/client/reservation"
)

const (
	carts     = 10
	cartLease = 3 * time.Second
)

// runCrowd sells to the job's crowd. Meanwhile, the recipe's client also holds carts.
func (t *turn) runCrowd(ctx context.Context) (report job.Report, err error) {
	sell := func() {
		t.start = time.Now()
		report, err = t.receive(ctx, func(waiting context.Context) (job.Order, error) { return t.order(waiting, t.rows(0)) })
	}
	if t.Lock != job.Recipe {
		sell()
		return report, err
	}
	lost, cartErr := holdCarts(ctx, t.permits, sell)
	report.CartsLost = lost
	return report, errors.Join(err, cartErr)
}

// receive starts each buyer on schedule, and returns when all have an answer. A buyer who starts late has less time left to wait.
func (t *turn) receive(ctx context.Context, order func(waiting context.Context) (job.Order, error)) (job.Report, error) {
	arrivals := t.Crowd.Schedule(t.Seconds)
	visits := make([]job.Visit, len(arrivals))
	orders := make([]job.Order, len(arrivals))
	failures := make([]error, len(arrivals))
	var buyers sync.WaitGroup
	for i, due := range arrivals {
		t.sleepUntil(due)
		buyers.Go(func() { // ends with its answer
			waiting, cancel := context.WithDeadline(ctx, t.start.Add(duration(due+t.Crowd.Wait)))
			defer cancel()
			visits[i] = job.Visit{Due: due, Started: t.now()}
			orders[i], failures[i] = order(waiting)
			visits[i].Answered = t.now()
		})
	}
	buyers.Wait()

	report := job.Report{Visits: visits}
	for i, err := range failures {
		answer, known := answerTo(err)
		if !known {
			return report, err
		}
		visits[i].Answer = answer
		if answer == job.Served {
			orders[i].Asked = arrivals[i]
			report.Orders = append(report.Orders, orders[i])
		}
	}
	return report, nil
}

// answerTo knows the errors that an overload explains.
func answerTo(err error) (answer job.Answer, known bool) {
	switch {
	case err == nil:
		return job.Served, true
	case errors.Is(err, reservation.ErrWaitTooLong): // the recipe's refusal also matches DeadlineExceeded
		return job.Refused, true
	case errors.Is(err, reservation.ErrBusy), errors.Is(err, reservation.ErrIndeterminate):
		return job.Failed, true
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, redsync.ErrFailed):
		return job.TimedOut, true
	}
	return "", false
}

// holder is the part of reservation.Client that carts use.
type holder interface {
	Hold(context.Context, reservation.Request, func(context.Context, *reservation.Reservation) error) error
}

// holdCarts holds a key for each cart while during runs, and counts the leases that were lost.
func holdCarts(ctx context.Context, c holder, during func()) (lost int, err error) {
	failures := make([]error, carts)
	over := make(chan struct{})
	var asking, holders sync.WaitGroup
	for i := range failures {
		asking.Add(1)
		answered := sync.OnceFunc(asking.Done)
		holders.Go(func() { // ends when over is closed
			defer answered()
			cart := reservation.Request{Keys: []string{fmt.Sprint("cart-", i)}, Lease: cartLease}
			failures[i] = c.Hold(ctx, cart, func(context.Context, *reservation.Reservation) error {
				answered()
				<-over
				return nil
			})
		})
	}
	asking.Wait()
	during()
	close(over)
	holders.Wait()
	for _, failure := range failures {
		if errors.Is(failure, reservation.ErrLost) {
			lost++
		} else {
			err = errors.Join(err, failure)
		}
	}
	return lost, err
}
