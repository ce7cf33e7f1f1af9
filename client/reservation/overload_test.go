package reservation

import (
	"context"
	"errors"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

const tooLong = `{"code":"wait_too_long","detail":"long"}`

func permit(maxWait time.Duration) Request { return Request{Semaphore: "stock", MaxWait: maxWait} }

func noWork(context.Context, *Reservation) error { return nil }

func holdFor(t *testing.T, c *Client, limit time.Duration, req Request) error {
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	return c.Hold(ctx, req, noWork)
}

func TestAShortWaitForAFreeKeySucceeds(t *testing.T) {
	for _, limit := range []time.Duration{time.Nanosecond, time.Millisecond, 5 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			c := scripted(t, func(*http.Request) (int, string) { return 200, heldFor9s })
			must(t, holdFor(t, c, limit, permit(0)))
		})
	}
}

// Only a reservation that is gone near the deadline was ended by its last poll.
func TestAnEarlyEndingIsNoTimeout(t *testing.T) {
	for cause, after := range map[Cause]time.Duration{CauseReleased: 100 * time.Millisecond, CauseRemoved: 900 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			c := scripted(t, func(*http.Request) (int, string) {
				time.Sleep(after)
				return 404, `{"code":"not_found","ended":"` + string(cause) + `"}`
			})
			is(t, ErrNotFound, holdFor(t, c, time.Second, permit(0)))
		})
	}
}

func TestARefusalIsRememberedForAMoment(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		requests := 0
		c := scripted(t, func(*http.Request) (int, string) {
			requests++
			return 429, tooLong
		})
		expect := func(req Request, want int) {
			t.Helper()
			err := c.Hold(t.Context(), req, noWork)
			if e := is(t, ErrWaitTooLong, err); e.RetryAfter != 2*time.Second || transient(err) || requests != want {
				t.Errorf("%+v: got %+v after %d requests, want %d", req, e, requests, want)
			}
		}
		expect(permit(2*time.Second), 1)
		time.Sleep(200*time.Millisecond - 3*refusalPause)
		expect(permit(2*time.Second), 1)
		expect(permit(time.Second), 1)
		expect(Request{Semaphore: "other", MaxWait: time.Second}, 2)
		time.Sleep(time.Millisecond)
		expect(permit(2*time.Second), 3)
		expect(permit(time.Hour), 4)
		is(t, ErrWaitTooLong, failure(c.Create(t.Context(), "may-exist", permit(time.Second))))
		expect(permit(time.Hour), 5)
		time.Sleep(time.Second)
		expect(permit(time.Hour), 6)
		is(t, ErrInvalid, c.Hold(t.Context(), permit(-time.Second), noWork))
	})
}

func TestARefusalFromMemoryTakesTimeAndSparesATry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		requests := 0
		c := scripted(t, func(r *http.Request) (int, string) {
			requests++
			if r.Header.Get("Ticketing-Max-Wait") != "" && r.FormValue("wait") == "" {
				return 409, `{"code":"unavailable"}`
			}
			return 429, tooLong
		})
		for range 200 {
			is(t, ErrWaitTooLong, c.Hold(t.Context(), permit(time.Second), noWork))
		}
		if requests != 2 {
			t.Errorf("%d requests, want one for each 100 ms of refusals from memory: 2", requests)
		}
		try := permit(time.Second)
		try.Queue = new(false)
		is(t, ErrUnavailable, c.Hold(t.Context(), try, noWork))
	})
}

func TestACrowdSendsFewRequestsBeforeItsRefusal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var requests atomic.Int64
		c := scripted(t, func(*http.Request) (int, string) {
			requests.Add(1)
			time.Sleep(maxDialTurn / 2)
			return 429, tooLong
		})
		c.traced.Store(true)
		var crowd sync.WaitGroup
		for range 1000 {
			crowd.Go(func() { is(t, ErrWaitTooLong, holdFor(t, c, 2*time.Second, permit(time.Second))) }) // ends with the refusal
		}
		crowd.Wait()
		if n := requests.Load(); n != maxDials {
			t.Errorf("%d requests, want %d", n, maxDials)
		}
	})
}

func TestATransportWithoutConnectionsHasNoDialsToBound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := scripted(t, func(*http.Request) (int, string) {
			time.Sleep(2 * maxDialTurn)
			return 200, heldFor9s
		})
		var crowd sync.WaitGroup
		for range 1000 {
			crowd.Go(func() { must(t, holdFor(t, c, time.Second, permit(time.Second))) }) // ends at its deadline
		}
		crowd.Wait()
	})
}

func TestACrowdBehindHangingDialsLearnsOfTheOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hanging := &http.Transport{DialContext: func(context.Context, string, string) (net.Conn, error) {
			<-t.Context().Done()
			return nil, t.Context().Err()
		}}
		c := connect(t, "127.0.0.1:1", Options{Transport: hanging})
		var crowd sync.WaitGroup
		for range 300 {
			crowd.Go(func() { // ends at its deadline
				err := holdFor(t, c, 100*time.Millisecond, permit(time.Second))
				if !errors.Is(err, ErrIndeterminate) || !errors.Is(err, context.DeadlineExceeded) {
					t.Errorf("got %v, want a timeout in an outage", err)
				}
			})
		}
		crowd.Wait()
	})
}

// idleCounter counts how often its client discards the idle connections.
type idleCounter struct {
	script
	discards int
}

func (c *idleCounter) CloseIdleConnections() { c.discards++ }

func TestADeadlineInALongPollCostsOthersNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := &idleCounter{script: func(r *http.Request) (int, string) {
			wait, _ := time.ParseDuration(r.FormValue("wait") + "s")
			sleep(r.Context(), wait)
			if r.Context().Err() != nil {
				return 0, ""
			}
			return 202, `{"serial":"7","state":"waiting","poll_after_seconds":5}`
		}}
		c := connect(t, "127.0.0.1:1, 127.0.0.1:2", Options{Transport: server})
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		is(t, context.DeadlineExceeded, c.Ref("a", "7").Wait(ctx, nil))
		for range 2 {
			is(t, context.DeadlineExceeded, failure(c.Get(ctx, "a")))
			time.Sleep(time.Second)
		}
		if moves := c.current.Load(); server.discards > 0 || moves > 0 {
			t.Errorf("the client discarded its connections %d times, and moved %d times", server.discards, moves)
		}
	})
}

func TestWaitKeepsItsPlaceAtItsDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := scripted(t, func(r *http.Request) (int, string) {
			if r.Header.Get("Ticketing-Leave") != "" || r.Method == http.MethodDelete {
				t.Errorf("%s %s gives up the place", r.Method, r.URL)
			}
			wait, _ := time.ParseDuration(r.FormValue("wait") + "s")
			sleep(r.Context(), wait)
			return 202, `{"serial":"7","state":"waiting","poll_after_seconds":5}`
		})
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		is(t, context.DeadlineExceeded, c.Ref("a", "7").Wait(ctx, nil))
	})
}

func TestAWaitShorterThanItsHintLeavesASilentServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := scripted(t, func(r *http.Request) (int, string) {
			switch {
			case r.Method == http.MethodPut:
				return 202, `{"serial":"7","state":"waiting","poll_after_seconds":10}`
			case r.URL.Port() == "1":
				return 0, ""
			}
			return 200, heldFor9s
		})
		r := create(t, c, "a", permit(0))
		for _, want := range []error{context.DeadlineExceeded, nil} {
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
			err := r.Wait(ctx, nil)
			cancel()
			if !errors.Is(err, want) {
				t.Fatalf("got %v, want %v", err, want)
			}
		}
	})
}

func TestHastyCallersLeaveASilentServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := scripted(t, func(r *http.Request) (int, string) {
			if r.URL.Port() == "1" {
				return 0, ""
			}
			return 200, heldFor9s
		})
		for _, want := range []error{context.DeadlineExceeded, context.DeadlineExceeded, context.DeadlineExceeded, nil} {
			ctx, cancel := context.WithTimeout(t.Context(), 40*time.Millisecond)
			_, err := c.Get(ctx, "a")
			cancel()
			if !errors.Is(err, want) {
				t.Fatalf("got %v, want %v", err, want)
			}
		}
	})
}
