package reservation

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

const heldFor9s = `{"serial":"7","state":"held","keys":["a"],"token":"18446744073709551615","expires_in_seconds":9}`

// script is a server in virtual time. Status 0 means silence.
type script func(*http.Request) (status int, body string)

func (s script) RoundTrip(r *http.Request) (*http.Response, error) {
	status, body := s(r)
	if status == 0 {
		<-r.Context().Done()
		return nil, r.Context().Err()
	}
	return &http.Response{StatusCode: status, Header: http.Header{"Retry-After": {"2"}}, Body: io.NopCloser(strings.NewReader(body))}, nil
}

func scripted(t *testing.T, s script) *Client {
	return connect(t, "127.0.0.1:1, 127.0.0.1:2", Options{Transport: s})
}

func TestWaitFollowsTheHint(t *testing.T) {
	for _, parks := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			start := time.Now()
			var polls []int
			r := scripted(t, func(r *http.Request) (int, string) {
				polls = append(polls, int(time.Since(start).Seconds()))
				if len(polls) == 4 {
					return 429, `{"code":"busy"}`
				}
				if wait, _ := time.ParseDuration(r.FormValue("wait") + "s"); parks {
					time.Sleep(wait)
				}
				if len(polls) > 5 {
					return 200, heldFor9s
				}
				return 202, `{"serial":"7","state":"waiting","poll_after_seconds":50}`
			}).Ref("a", "7")
			must(t, r.Wait(t.Context(), nil))
			if want := []int{0, 0, 30, 60, 62, 62}; !slices.Equal(polls[:6], want) || r.Remaining() != 9*time.Second {
				t.Errorf("parks = %v: polls at %v, want %v; %v remaining", parks, polls, want, r.Remaining())
			}
		})
	}
}

func TestHoldSurvivesOneSilentServerAndReportsLossBeforeExpiry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start, silentAfter := time.Now(), map[string]time.Duration{"1": 20 * time.Second, "2": 100 * time.Second}
		c := scripted(t, func(r *http.Request) (int, string) {
			if time.Since(start) > silentAfter[r.URL.Port()] {
				return 0, ""
			}
			return 200, heldFor9s
		})
		is(t, ErrLost, c.Hold(t.Context(), keys("a"), func(ctx context.Context, r *Reservation) error {
			<-ctx.Done()
			is(t, ErrLost, context.Cause(ctx))
			if time.Since(start) < silentAfter["2"] || r.Remaining() == 0 {
				t.Errorf("lost after %v with %v remaining", time.Since(start), r.Remaining())
			}
			return nil
		}))
	})
}

func TestCanceledWorkKeepsItsLeaseUntilItReturns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		c := scripted(t, func(*http.Request) (int, string) { return 200, heldFor9s })
		must(t, c.Hold(ctx, keys("a"), func(context.Context, *Reservation) error {
			cancel()
			time.Sleep(time.Minute)
			return nil
		}))
	})
}

func TestLeaseCountsFromTheRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, err := scripted(t, func(*http.Request) (int, string) { time.Sleep(4 * time.Second); return 200, heldFor9s }).Get(t.Context(), "a")
		must(t, err)
		if r.Remaining() != 5*time.Second || r.Token() != 1<<64-1 {
			t.Errorf("%v remaining, token %d", r.Remaining(), r.Token())
		}
	})
}

func TestHoldReturnsSoonAfterItsContextEnds(t *testing.T) {
	for _, silentFrom := range []string{"PUT", "POST", "DELETE"} {
		for _, reason := range []error{context.Canceled, context.DeadlineExceeded} {
			synctest.Test(t, func(t *testing.T) {
				var silent, released atomic.Bool
				start := time.Now()
				c := scripted(t, func(r *http.Request) (int, string) {
					silent.CompareAndSwap(false, r.Method == silentFrom)
					switch {
					case time.Since(start) > time.Minute:
						released.Store(true)
						return 204, ""
					case silent.Load():
						return 0, ""
					case r.Method == "PUT":
						return 202, `{"serial":"7","state":"waiting"}`
					}
					return 200, heldFor9s
				})
				ctx, cancel := context.WithTimeout(t.Context(), time.Second)
				defer cancel()
				if errors.Is(reason, context.Canceled) {
					time.AfterFunc(time.Second/2, cancel)
				}
				is(t, reason, c.Hold(ctx, keys("a"), func(ctx context.Context, _ *Reservation) error {
					<-ctx.Done()
					return ctx.Err()
				}))
				if took := time.Since(start); took >= 2*time.Second {
					t.Errorf("silent from %s, %v: returned after %v", silentFrom, reason, took)
				}
				time.Sleep(90 * time.Second)
				if !released.Load() {
					t.Errorf("silent from %s, %v: no release after the outage", silentFrom, reason)
				}
			})
		}
	}
}

func TestBackgroundReleaseSparesALaterHold(t *testing.T) {
	for _, serial := range []string{"", "7"} {
		synctest.Test(t, func(t *testing.T) {
			var reachable atomic.Bool
			var live atomic.Int64 // the serial of the server's reservation, or 0
			live.Store(7)
			c := scripted(t, func(r *http.Request) (int, string) {
				switch {
				case !reachable.Load():
					return 502, ""
				case r.Method == "PUT":
					live.CompareAndSwap(0, 8)
					return 200, strings.Replace(heldFor9s, `"7"`, fmt.Sprintf(`"%d"`, live.Load()), 1)
				case r.FormValue("serial") == "":
					live.Store(0)
				default:
					live.CompareAndSwap(7, 0)
				}
				return 204, ""
			})
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			is(t, context.DeadlineExceeded, c.Ref("job", serial).Hold(ctx, nil))
			synctest.Wait()
			reachable.Store(true)
			r, err := c.Create(t.Context(), "job", keys("a"))
			must(t, err)
			time.Sleep(5 * time.Second)
			if fmt.Sprint(live.Load()) != r.Serial() {
				t.Errorf("serial %q: the reservation was released with %v remaining", serial, r.Remaining())
			}
		})
	}
}

func TestHoldThatFindsNothingDeletesNothing(t *testing.T) {
	c := scripted(t, func(r *http.Request) (int, string) {
		if r.Method == "DELETE" {
			t.Error("a DELETE without a serial could end the next reservation with the ID")
		}
		return 404, `{"code":"not_found"}`
	})
	is(t, ErrNotFound, c.Ref("job", "").Hold(t.Context(), nil))
}

func TestBackgroundReleasesAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := scripted(t, func(*http.Request) (int, string) { return 0, "" })
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		var holds sync.WaitGroup
		for range maxReleases + 10 {
			holds.Go(func() { c.Ref("a", "7").Hold(ctx, nil) }) // ends after releaseGrace
		}
		holds.Wait()
		pending := len(c.releases.pending)
		start := time.Now()
		c.Close()
		if pending != maxReleases || len(c.releases.pending) != 0 || time.Since(start) != drainTimeout {
			t.Errorf("%d releases before Close, and %d after %v", pending, len(c.releases.pending), time.Since(start))
		}
	})
}

func TestProxyPages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, status := range []int{200, 404, 502} {
			_, err := scripted(t, func(*http.Request) (int, string) { return status, "<html>" }).Get(t.Context(), "a")
			if err == nil || errors.Is(err, ErrNotFound) || errors.Is(err, ErrIndeterminate) != (status == 502) {
				t.Errorf("HTTP %d: %v", status, err)
			}
		}
	})
}
