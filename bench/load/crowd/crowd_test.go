package crowd

import (
	"context"
	"errors"
	"math"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

type roomFunc func(ctx context.Context, q Request) (Reply, error)

func (f roomFunc) Ask(ctx context.Context, q Request) (Reply, error) { return f(ctx, q) }

// inBubble runs a crowd in virtual time, and returns the times of each buyer's requests.
func inBubble(t *testing.T, o Options, room func(now time.Duration, q Request) (Reply, error)) (r *Result, asked [][]time.Duration, err error) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		asked = make([][]time.Duration, o.Buyers)
		r, err = Run(t.Context(), roomFunc(func(_ context.Context, q Request) (Reply, error) {
			asked[q.Buyer] = append(asked[q.Buyer], time.Since(start))
			return room(time.Since(start), q)
		}), o)
	})
	return r, asked, err
}

func gaps(times []time.Duration) (all []time.Duration) {
	for i := 1; i < len(times); i++ {
		all = append(all, times[i]-times[i-1])
	}
	return all
}

func TestEachKindPollsAsItShould(t *testing.T) {
	const hint = 10 * time.Second
	mix := Mix{Leave: 0.4, Hide: 0.2, Sleep: 0.1, Rare: 0.1}
	o := Options{Buyers: 500, Mix: mix, Pace: 2, Duration: 10 * time.Minute}
	r, asked, err := inBubble(t, o, func(time.Duration, Request) (Reply, error) { return Reply{State: Waiting, PollAfter: hint}, nil })
	if err != nil || r.Complete || r.Elapsed != o.Duration {
		t.Fatalf("%v after %v", err, r.Elapsed)
	}
	for i, b := range r.Buyers {
		all := gaps(asked[i])
		odd := slices.DeleteFunc(slices.Clone(all), func(gap time.Duration) bool { return gap == hint })
		var ok bool
		switch b.Kind {
		case Attentive:
			ok = len(odd) == 0 && len(all) == 59 && b.Punctual
		case Leaves:
			idealWait := time.Duration(float64(i) * 0.6 / 2 * float64(time.Second))
			ok = len(odd) == 0 && b.Stage == Left && asked[i][len(all)] <= idealWait
		case Hides:
			ok = all[len(all)-1] == time.Minute && len(slices.Compact(odd)) == 1 && !b.Punctual
		case Sleeps:
			ok = len(odd) == 1 && odd[0] >= time.Minute && odd[0] <= 4*time.Minute && !b.Punctual
		default:
			ok = all[len(all)-1] == 2*time.Minute && len(slices.Compact(odd)) == 1
		}
		if !ok {
			t.Fatalf("buyer %d, %v, punctual %v, polled with the gaps %v", i, b.Kind, b.Punctual, all)
		}
	}
	for kind, share := range []float64{0.2, 0.4, 0.2, 0.1, 0.1} {
		n := r.Count()[kind]
		if got := float64(n[Queued]+n[Left]) / 500; math.Abs(got-share) > 0.05 {
			t.Errorf("%v: a share of %.2f, want %.2f", Kind(kind), got, share)
		}
	}
}

func TestRequestsInFlightAreBounded(t *testing.T) {
	var mu sync.Mutex
	var inFlight, most int
	count := func(n int) {
		mu.Lock()
		defer mu.Unlock()
		inFlight += n
		most = max(most, inFlight)
	}
	r, _, err := inBubble(t, Options{Buyers: 100, Pace: 1, Duration: time.Hour, Workers: 5}, func(time.Duration, Request) (Reply, error) {
		count(1)
		time.Sleep(time.Second)
		count(-1)
		return Reply{State: Held}, nil
	})
	if err != nil || !r.Complete || most != 5 || r.ArrivalLag != 19*time.Second || r.Admissions(0, time.Hour) != 100 {
		t.Fatalf("%v; complete %v, %d in flight, lag %v", err, r.Complete, most, r.ArrivalLag)
	}
}

func TestArrivalsDoNotDelayPolls(t *testing.T) {
	o := Options{Buyers: 1000, Pace: 1, Duration: time.Minute, Workers: 2}
	r, _, _ := inBubble(t, o, func(time.Duration, Request) (Reply, error) {
		time.Sleep(time.Second)
		return Reply{State: Waiting, PollAfter: 10 * time.Second}, nil
	})
	if r.Lag > time.Second || r.ArrivalLag != time.Minute {
		t.Fatalf("polls were %v late, and arrivals %v", r.Lag, r.ArrivalLag)
	}
}

func TestLongPollsTakeNoWorkerAndAreNotThrottled(t *testing.T) {
	o := Options{Buyers: 50, Mix: Mix{Hide: 1}, Pace: 1000, Duration: time.Hour, Workers: 1}
	r, _, err := inBubble(t, o, func(now time.Duration, q Request) (Reply, error) {
		if q.Verb == LongPoll {
			time.Sleep(25 * time.Second)
		}
		if now > time.Minute {
			return Reply{State: Held}, nil
		}
		return Reply{State: Waiting, Chain: true}, nil
	})
	if err != nil || r.Elapsed != 100*time.Second || !r.Buyers[49].Punctual {
		t.Fatalf("%v after %v", err, r.Elapsed)
	}
}

func TestAnOutageIsRetriedAndAnErrorEndsTheRun(t *testing.T) {
	o := Options{Buyers: 2, Pace: 1, Visit: time.Minute, Duration: time.Hour}
	r, _, err := inBubble(t, o, func(now time.Duration, q Request) (Reply, error) {
		switch {
		case now < 40*time.Second:
			return Reply{Problem: "no leader"}, nil
		case q.Verb == Join:
			return Reply{State: Waiting, Serial: uint64(q.Buyer + 7), PollAfter: time.Second}, nil
		case q.Serial != uint64(q.Buyer+7):
			return Reply{}, errors.New("wrong serial")
		case q.Buyer == 1 || q.Verb == Release:
			return Reply{State: Gone, Ended: "removed"}, nil
		}
		return Reply{State: Held}, nil
	})
	served, lost := r.Buyers[0], r.Buyers[1]
	if err != nil || served.Stage != Served || lost.Stage != Lost || lost.Ended != "removed" || r.Retries < 80 || r.LastProblem != "no leader" {
		t.Fatalf("%v: %+v", err, r)
	}
	_, _, err = inBubble(t, o, func(time.Duration, Request) (Reply, error) { return Reply{}, ErrRefused })
	if !errors.Is(err, ErrRefused) {
		t.Fatal(err)
	}
}

// timetable is a room that admits each buyer at its time, for a minute.
type timetable struct {
	grant   func(buyer int) time.Duration
	serials bool
}

func (tt timetable) run(t *testing.T, mix Mix) *Result {
	o := Options{Buyers: 200, Mix: mix, Pace: 1, Over: time.Second, Visit: 10 * time.Second, Duration: time.Hour}
	r, _, err := inBubble(t, o, func(now time.Duration, q Request) (Reply, error) {
		at := tt.grant(q.Buyer)
		reply := Reply{State: Waiting, PollAfter: time.Second, ETA: at - now}
		if now >= at {
			reply = Reply{State: Held, ExpiresIn: time.Minute}
		}
		if tt.serials {
			reply.Serial, reply.Token = uint64(q.Buyer+1), uint64(at)
		}
		return reply, nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func onePerSecond(buyer int) time.Duration { return time.Duration(buyer+5) * time.Second }

func TestAFairRoomPassesEveryCheck(t *testing.T) {
	for _, serials := range []bool{false, true} {
		r := timetable{onePerSecond, serials}.run(t, Mix{Hide: 0.5, Sleep: 0.2})
		burst, exceeded := r.RateExcess(1)
		ratios := r.ETARatios(20 * time.Second)
		if found := r.Overtakings(); len(found) > 0 || exceeded || ratios[0] < 0.95 || ratios[len(ratios)-1] > 1 {
			t.Errorf("serials %v: overtakings %v, burst %v, eta ratios from %v", serials, found, burst, ratios[0])
		}
	}
}

func TestOvertakingIsFound(t *testing.T) {
	for _, tc := range []struct {
		serials bool
		early   time.Duration
	}{{true, 1001 * time.Millisecond}, {false, 5 * time.Second}} {
		r := timetable{func(buyer int) time.Duration {
			if buyer == 100 {
				return onePerSecond(buyer) - tc.early
			}
			return onePerSecond(buyer)
		}, tc.serials}.run(t, Mix{})
		if found := r.Overtakings(); !slices.Equal(found, []Overtaking{{99, 100}}) {
			t.Errorf("%+v: %v", tc, found)
		}
	}
}

func TestABurstExceedsRateAndCapacity(t *testing.T) {
	steady := timetable{grant: onePerSecond}.run(t, Mix{})
	if _, exceeded := steady.RateExcess(0.95); !exceeded || steady.PeakInside() > 15 {
		t.Errorf("5%% too fast: exceeded %v, %d inside", exceeded, steady.PeakInside())
	}
	caughtUp := timetable{grant: func(buyer int) time.Duration { return onePerSecond(buyer/20*20 + 20) }}.run(t, Mix{})
	if burst, exceeded := caughtUp.RateExcess(1); !exceeded || caughtUp.PeakInside() != 20 {
		t.Errorf("in groups of 20: burst %v, %d inside", burst, caughtUp.PeakInside())
	}
}

func TestTheEndOfARunDoesNotFlatterEstimates(t *testing.T) {
	o := Options{Buyers: 100, Pace: 1, Duration: 30 * time.Second}
	r, _, _ := inBubble(t, o, func(now time.Duration, q Request) (Reply, error) {
		if q.Buyer == 0 && now >= 5*time.Second {
			return Reply{State: Held}, nil
		}
		return Reply{State: Waiting, PollAfter: 5 * time.Second, ETA: 5 * time.Second}, nil
	})
	if ratios := r.ETARatios(0); ratios[len(ratios)/2] > 0.5 || r.BusyUntil() != o.Duration {
		t.Fatalf("99 of 100 buyers were never admitted, but the median is %v", ratios[len(ratios)/2])
	}
}
