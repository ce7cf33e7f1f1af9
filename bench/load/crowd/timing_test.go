package crowd

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// timed runs a crowd in virtual time, and returns the timings of each class.
func timed(t *testing.T, o Options, room func(ctx context.Context, now time.Duration, q Request) Reply) (r *Result, timings [Classes][]Timing) {
	o.Pace = 1
	o.Timed = func(timing Timing) { timings[timing.Class] = append(timings[timing.Class], timing) }
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		ask := func(ctx context.Context, q Request) (Reply, error) { return room(ctx, time.Since(start), q), nil }
		var err error
		r, err = Run(t.Context(), roomFunc(ask), o)
		if err != nil {
			t.Fatal(err)
		}
	})
	return r, timings
}

func hang(ctx context.Context) Reply {
	<-ctx.Done()
	return Reply{Problem: "canceled"}
}

func TestARequestIsTimedFromWhenItWasDue(t *testing.T) {
	o := Options{Buyers: 3, Duration: time.Minute, Workers: 1}
	_, got := timed(t, o, func(context.Context, time.Duration, Request) Reply {
		time.Sleep(time.Second)
		return Reply{State: Held}
	})
	want := []Timing{{End: time.Second, Served: true}, {End: 2 * time.Second, Served: true}, {End: 3 * time.Second, Served: true}}
	if !slices.Equal(got[FirstVisits], want) {
		t.Errorf("behind one worker: %v", got[FirstVisits])
	}
}

func TestAFailedRequestStaysDueAndADeferredOneDoesNot(t *testing.T) {
	const pause = 5 * time.Second
	for deferred, want := range map[bool][]Timing{
		false: {{End: pause, Served: true}},
		true:  {{Served: true}, {Due: pause, End: pause, Served: true}},
	} {
		_, got := timed(t, Options{Buyers: 1, Duration: time.Minute}, func(_ context.Context, now time.Duration, _ Request) Reply {
			if now == 0 {
				return Reply{Problem: "not now", Deferred: deferred, PollAfter: pause}
			}
			return Reply{State: Held}
		})
		if !slices.Equal(got[FirstVisits], want) {
			t.Errorf("deferred %v: %v", deferred, got[FirstVisits])
		}
	}
}

func TestAnAdmittedBuyersFailureIsNotRepeated(t *testing.T) {
	o := Options{Buyers: 1, Visit: time.Second, Duration: time.Minute}
	r, got := timed(t, o, func(_ context.Context, _ time.Duration, q Request) Reply {
		return map[Verb]Reply{Join: {State: Held, Enter: true}, Enter: {State: Held, Problem: "502"}, Release: {State: Gone}}[q.Verb]
	})
	requests := got[AdmittedRequests]
	if len(requests) != 2 || requests[0].Served || !requests[1].Served || r.LastProblem != "502" {
		t.Errorf("%v, after %q", requests, r.LastProblem)
	}
}

func TestTheEndOfARunHidesNoRequest(t *testing.T) {
	const hangsFrom = 8 * time.Second
	o := Options{Buyers: 20, Over: 20 * time.Second, Duration: 10 * time.Second, Grace: 3 * time.Second, Workers: 1}
	for name, tc := range map[string]struct {
		late     func(context.Context) Reply
		unserved int
	}{
		"responds after the end": {func(context.Context) Reply { time.Sleep(2 * time.Second); return Reply{State: Held} }, 0},
		"hangs":                  {hang, 2},
		"fails":                  {func(context.Context) Reply { return Reply{Problem: "down", PollAfter: time.Minute} }, 2},
	} {
		r, got := timed(t, o, func(ctx context.Context, now time.Duration, _ Request) Reply {
			if now >= hangsFrom {
				return tc.late(ctx)
			}
			return Reply{State: Held}
		})
		unserved := slices.DeleteFunc(slices.Clone(got[FirstVisits]), func(timing Timing) bool { return timing.Served })
		if r.Due != 10 || len(got[FirstVisits]) != 10 || len(unserved) != tc.unserved {
			t.Errorf("a room that %s: %d were due: %v", name, r.Due, got[FirstVisits])
		}
	}
}

func TestSilentLongPollsAreCheckedAtTheEnd(t *testing.T) {
	o := Options{Buyers: 100, Duration: 10 * time.Second, Grace: 3 * time.Second}
	for _, frozen := range []bool{false, true} {
		r, got := timed(t, o, func(ctx context.Context, _ time.Duration, q Request) Reply {
			if q.Verb == LongPoll || (frozen && q.Verb != Join) {
				return hang(ctx)
			}
			return Reply{State: Waiting, Chain: true}
		})
		wrong := func(timing Timing) bool { return timing.Served == frozen }
		if len(got[Polls]) != maxLastPolls || slices.ContainsFunc(got[Polls], wrong) || r.Retries != 0 {
			t.Errorf("frozen %v: %d retries, %v", frozen, r.Retries, got[Polls])
		}
	}
}
