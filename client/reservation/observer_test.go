package reservation

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

type observerFunc func(context.Context, Call)

func (f observerFunc) Observe(ctx context.Context, call Call) { f(ctx, call) }

func loggerTo(log *strings.Builder) *slog.Logger { return slog.New(slog.NewTextHandler(log, nil)) }

func grantEverything(r *http.Request) (int, string) {
	if r.Method == http.MethodDelete {
		return http.StatusNoContent, ""
	}
	return http.StatusOK, heldFor9s
}

func workFor(d time.Duration) func(context.Context, *Reservation) error {
	return func(ctx context.Context, _ *Reservation) error {
		sleep(ctx, d)
		return ctx.Err()
	}
}

func TestAnObserverSeesEachCallOfAHoldOnce(t *testing.T) {
	type span struct{}
	synctest.Test(t, func(t *testing.T) {
		var calls []Call
		observer := observerFunc(func(ctx context.Context, call Call) {
			if ctx.Value(span{}) != "sale" || ctx.Err() != nil {
				t.Errorf("%s has lost its caller's span, or its context has ended", call.Operation)
			}
			calls = append(calls, call)
		})
		c := connect(t, "down:1,up:1", Options{Observer: observer, Transport: script(func(r *http.Request) (int, string) {
			if r.Host == "down:1" {
				time.Sleep(time.Second)
				return http.StatusBadGateway, ""
			}
			return grantEverything(r)
		})})
		began := time.Now()
		must(t, c.Hold(context.WithValue(t.Context(), span{}, "sale"), keys("a"), workFor(4*time.Second)))
		c.Close()
		id := calls[0].ID
		want := []Call{
			{"create", "ok", "http://up:1", id, began, time.Second},
			{"renew", "ok", "http://up:1", id, began.Add(4 * time.Second), 0},
			{"delete", "ok", "http://up:1", id, began.Add(5 * time.Second), 0},
		}
		if id == "" || !slices.Equal(calls, want) {
			t.Errorf("got %v, want %v", calls, want)
		}
	})
}

func TestTheOperationsAndResultsOfObservations(t *testing.T) {
	read := func(ctx context.Context, c *Client) { c.Get(ctx, "id") }
	for _, test := range []struct {
		want   string
		status int
		body   string
		do     func(context.Context, *Client)
	}{
		{"read not_found id", 404, `{"code":"not_found"}`, read},
		{"read busy id", 429, "", read},
		{"read indeterminate id", 503, `{"code":"no_leader"}`, read},
		{"read canceled id", 0, "", func(_ context.Context, c *Client) {
			ctx, cancel := context.WithCancel(context.Background())
			time.AfterFunc(time.Second, cancel)
			read(ctx, c)
		}},
		{"read timeout id", 0, "", func(ctx context.Context, c *Client) {
			ctx, cancel := context.WithTimeout(ctx, time.Second)
			defer cancel()
			read(ctx, c)
		}},
		{"wait waiting id", 202, `{"serial":"7","state":"waiting"}`, func(ctx context.Context, c *Client) { c.Ref("id", "7").Poll(ctx) }},
		{"change unavailable id", 409, `{"code":"unavailable"}`, func(ctx context.Context, c *Client) { c.Ref("id", "7").Change(ctx, []string{"a"}) }},
		{"lookup ok ", 200, `{"keys":{"a":"free"}}`, func(ctx context.Context, c *Client) { c.Lookup(ctx, []string{"a"}) }},
		{"semaphore ok ", 200, `{"state":"open"}`, func(ctx context.Context, c *Client) { c.Semaphore(ctx, "door") }},
		{"load ok ", 200, `{"limit":1}`, func(ctx context.Context, c *Client) { c.ReportLoad(ctx, "door", LoadReport{}) }},
		{"map ok ;map ok ", 200, `{"id":"m","states":"f"}`, func(ctx context.Context, c *Client) {
			hall := c.SeatMap([]string{"a"})
			hall.States(ctx)
			hall.States(ctx)
		}},
		{"", 200, "", func(ctx context.Context, c *Client) { c.Ready(ctx) }},
	} {
		synctest.Test(t, func(t *testing.T) {
			var seen []string
			c := connect(t, "server:1", Options{
				Observer:  observerFunc(func(_ context.Context, call Call) { seen = append(seen, call.Operation+" "+call.Result+" "+call.ID) }),
				Transport: script(func(*http.Request) (int, string) { return test.status, test.body }),
			})
			test.do(t.Context(), c)
			c.Close()
			if got := strings.Join(seen, ";"); got != test.want {
				t.Errorf("got %q, want %q", got, test.want)
			}
		})
	}
}

func TestABadObserverCostsNoLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		stuck := make(chan struct{})
		var observed atomic.Int64
		c := connect(t, "server:1", Options{Transport: script(grantEverything), Logger: loggerTo(&log), Observer: observerFunc(func(context.Context, Call) {
			<-stuck
			if observed.Add(1) <= 2 {
				panic("broken")
			}
		})})
		must(t, c.Hold(t.Context(), keys("a"), workFor(time.Minute)))
		for range maxObservations {
			c.observations.add(observation{})
		}
		c.Close()
		close(stuck)
		synctest.Wait()
		if observed.Load() != 1+maxObservations || strings.Count(log.String(), "too slow") != 1 || strings.Count(log.String(), "broken") != 1 {
			t.Errorf("%d calls were observed, and the log is %q", observed.Load(), log.String())
		}
	})
}

func TestLeavingAMemberIsLoggedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		c := connect(t, "down:1,up:1", Options{Token: "secret", Logger: loggerTo(&log), Transport: script(func(r *http.Request) (int, string) {
			if r.Host == "down:1" {
				return 0, ""
			}
			return grantEverything(r)
		})})
		var callers sync.WaitGroup
		for range 50 {
			callers.Go(func() { c.Get(t.Context(), "session") }) // ends with its call
		}
		callers.Wait()
		_, got, _ := strings.Cut(log.String(), "msg=")
		if want := `"reservation: leaving a member" member=http://down:1 cause="no response in time" next=http://up:1` + "\n"; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}

func TestALoneAddressIsLoggedOncePerOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		status := http.StatusBadGateway
		c := connect(t, "server:1", Options{RetryFor: time.Nanosecond, Logger: loggerTo(&log), Transport: script(func(*http.Request) (int, string) {
			return status, heldFor9s
		})})
		expect := func(want int, pause time.Duration, statuses ...int) {
			t.Helper()
			for _, status = range statuses {
				c.Ref("a", "7").End(t.Context())
				time.Sleep(pause)
			}
			if got := strings.Count(log.String(), "stopped answering"); got != want {
				t.Errorf("%d logs, want %d: %s", got, want, log.String())
			}
		}
		expect(0, time.Minute, 204, 429)
		expect(1, time.Minute, 502, 502, 503)
		expect(2, time.Second, 204, 502, 204, 502, 204, 502)
		expect(3, reportSpacing, 502, 502, 502)
	})
}

func TestUnavailableNamesTheSeatsAndTheOption(t *testing.T) {
	c := scripted(t, func(*http.Request) (int, string) {
		return http.StatusConflict, `{"code":"unavailable","detail":"needs \"queue\": true","keys":["a","b\n"]}`
	})
	create := func(req Request) error { return failure(c.Create(t.Context(), "id", req)) }
	for want, err := range map[string]error{
		`"a", "b\n" are taken; to wait, set Request.Queue to new(true)`: create(keys("a", "b\n", "c")),
		`"a", "b\n" are taken; the cart is unchanged`:                   c.Ref("id", "7").Change(t.Context(), []string{"a", "b\n"}),

		`the semaphore "door" grants no permit now; to wait for one, set Request.Queue to new(true)`: create(Request{Semaphore: "door", Queue: new(false)}),
		`the candidates have no run of 2 available keys; ask for fewer, or offer other candidates`:   create(Request{Pick: 2, From: [][]string{{"a"}}}),
	} {
		if !errors.Is(err, ErrUnavailable) || err.Error() != "reservation: unavailable: "+want {
			t.Errorf("got %q, want %q", err, want)
		}
	}
}
