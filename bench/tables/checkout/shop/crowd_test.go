package main

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-redsync/redsync/v4"

	"github.com/ticketing-go/ticketing/bench/tables/checkout/job"
	"github.com/ticketing-go/ticketing/client/reservation"
)

func TestScheduleIsASeededPoissonProcess(t *testing.T) {
	arrivals := job.Crowd{Rate: 1000, Seed: 1}.Schedule(10)
	if !slices.Equal(arrivals, job.Crowd{Rate: 1000, Seed: 1}.Schedule(10)) {
		t.Error("one seed gave two schedules")
	}
	if slices.Equal(arrivals, job.Crowd{Rate: 1000, Seed: 2}.Schedule(10)) {
		t.Error("two seeds gave one schedule")
	}
	longGaps := 0
	for i := 1; i < len(arrivals); i++ {
		if arrivals[i]-arrivals[i-1] > 0.001 {
			longGaps++
		}
	}
	if len(arrivals) < 9700 || len(arrivals) > 10300 || longGaps < 3500 || longGaps > 3850 {
		t.Errorf("got %d arrivals and %d gaps above the mean, want about 10000 and 10000/e", len(arrivals), longGaps)
	}
}

// lateTurn began half a second ago, so its first buyers start late.
func lateTurn() *turn {
	j := job.Job{Seconds: 1, Crowd: job.Crowd{Rate: 100, Wait: 2}}
	return &turn{Job: j, start: time.Now().Add(-time.Second / 2)}
}

func TestBuyersWaitForNobodyAndGiveUpOnSchedule(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stuck := lateTurn()
		report, err := stuck.receive(t.Context(), func(waiting context.Context) (job.Order, error) {
			<-waiting.Done()
			return job.Order{}, waiting.Err()
		})
		if want := len(stuck.Crowd.Schedule(1)); err != nil || len(report.Visits) != want || len(report.Orders) != 0 {
			t.Fatalf("got %d visits, %d orders and %v, want %d visits", len(report.Visits), len(report.Orders), err, want)
		}
		for _, v := range report.Visits {
			delay := duration(v.Started - max(v.Due, 0.5)).Round(time.Millisecond)
			waited := duration(v.Answered - v.Due).Round(time.Millisecond)
			if v.Answer != job.TimedOut || delay != 0 || waited != 2*time.Second {
				t.Errorf("got %+v", v)
			}
		}
	})
}

func TestAnOrderIsAskedForWhenItsBuyerIsDue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		late := lateTurn()
		report, err := late.receive(t.Context(), func(context.Context) (job.Order, error) { return job.Order{Asked: late.now()}, nil })
		var asked []float64
		for _, order := range report.Orders {
			asked = append(asked, order.Asked)
		}
		if want := late.Crowd.Schedule(1); err != nil || !slices.Equal(asked, want) {
			t.Errorf("got %v and %v, want %v", asked, err, want)
		}
	})
}

func TestAnUnexplainedErrorEndsTheTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, err := lateTurn().receive(t.Context(), func(context.Context) (job.Order, error) { return job.Order{}, errSoldOut })
		if !errors.Is(err, errSoldOut) {
			t.Errorf("got %v, want %v", err, errSoldOut)
		}
	})
}

func TestAnswers(t *testing.T) {
	for err, want := range map[error]job.Answer{
		errors.Join(context.DeadlineExceeded, reservation.ErrWaitTooLong):   job.Refused,
		errors.Join(context.DeadlineExceeded, reservation.ErrIndeterminate): job.Failed,
		reservation.ErrBusy: job.Failed,
		redsync.ErrFailed:   job.TimedOut,
	} {
		if got, _ := answerTo(err); got != want {
			t.Errorf("%v: got %q, want %q", err, got, want)
		}
	}
}

// fakeHolder ends the holds of some keys with an error.
type fakeHolder struct {
	held    atomic.Int64
	endings map[string]error
}

func (h *fakeHolder) Hold(ctx context.Context, r reservation.Request, work func(context.Context, *reservation.Reservation) error) error {
	h.held.Add(1)
	defer h.held.Add(-1)
	return errors.Join(work(ctx, nil), h.endings[r.Keys[0]])
}

func TestCartsAreHeldThroughoutAndLostOnesCounted(t *testing.T) {
	h := &fakeHolder{endings: map[string]error{"cart-0": reservation.ErrLost, "cart-4": reservation.ErrForbidden, "cart-9": reservation.ErrLost}}
	var held int64
	lost, err := holdCarts(t.Context(), h, func() { held = h.held.Load() })
	if held != carts || lost != 2 || !errors.Is(err, reservation.ErrForbidden) {
		t.Errorf("got %d held, %d lost and %v, want %d, 2 and the other error", held, lost, err, carts)
	}
}
