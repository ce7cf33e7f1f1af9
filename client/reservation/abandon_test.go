package reservation

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestReserveEndsWhatItsCallerDoesNotGet(t *testing.T) {
	for _, c := range []struct {
		name      string
		status    int           // of the PUT
		delay     time.Duration // of its response; the caller hangs up after 1 s
		want      error
		deletions []string // the serial of each
	}{
		{"in time", 200, 0, nil, nil},
		{"taken", 409, 0, ErrUnavailable, nil},
		{"response after the hangup", 200, time.Second + createGrace/2, context.Canceled, []string{"7"}},
		{"no response", 0, 0, context.Canceled, make([]string, 7)},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var mu sync.Mutex
				var deletions []string
				client := scripted(t, func(r *http.Request) (int, string) {
					if r.Method == http.MethodPut {
						<-time.After(c.delay)
						return c.status, map[int]string{200: heldFor9s, 409: `{"code":"unavailable"}`}[c.status]
					}
					mu.Lock()
					defer mu.Unlock()
					deletions = append(deletions, r.FormValue("serial"))
					return 204, ""
				})
				ctx, hangUp := context.WithCancel(t.Context())
				defer hangUp()
				time.AfterFunc(time.Second, hangUp)
				began := time.Now()
				cart, err := client.Reserve(ctx, Request{Keys: []string{"a"}})
				if took := time.Since(began); !errors.Is(err, c.want) || (cart == nil) == (err == nil) || took > 2*time.Second {
					t.Errorf("got %v and %v after %v, want the error %v", cart, err, took, c.want)
				}
				<-time.After(releaseFor)
				mu.Lock()
				defer mu.Unlock()
				if !slices.Equal(deletions, c.deletions) {
					t.Errorf("deleted the serials %q, want %q", deletions, c.deletions)
				}
			})
		})
	}
}

func TestOutageIsToldFromAQueue(t *testing.T) {
	for _, c := range []struct {
		name   string
		status func(elapsed time.Duration) int // of a poll
		outage bool
	}{
		{"queue", func(time.Duration) int { return 202 }, false},
		{"rate limit", func(time.Duration) int { return 429 }, false},
		{"no leader", func(time.Duration) int { return 503 }, true},
		{"silence", func(time.Duration) int { return 0 }, true},
		{"outage that is over", func(d time.Duration) int { return map[bool]int{true: 503, false: 202}[d < 20*time.Second] }, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				began := time.Now()
				r := scripted(t, func(r *http.Request) (int, string) {
					wait, _ := time.ParseDuration(r.FormValue("wait") + "s")
					sleep(r.Context(), wait)
					if r.Context().Err() != nil {
						return 0, ""
					}
					return c.status(time.Since(began)), `{"serial":"7","state":"waiting","poll_after_seconds":7}`
				}).Ref("a", "7")
				ctx, cancel := context.WithTimeout(t.Context(), 40*time.Second)
				defer cancel()
				if err := r.Wait(ctx, nil); err != context.DeadlineExceeded { //nolint:errorlint // callers compare it with ==
					t.Errorf("Wait returned %v, want the error of its context", err)
				}
				if err := r.Outage(); errors.Is(err, ErrIndeterminate) != c.outage {
					t.Errorf("Outage returned %v, want an outage: %v", err, c.outage)
				}
			})
		})
	}
}
