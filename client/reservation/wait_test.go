package reservation

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ticketing-go/ticketing/internal/testkit/slow"
)

// pollsAfterCut returns when a crowd polls, in order, until 30 s after an outage. The times count
// from the start of the outage, which cuts every long poll shortly before its end.
func pollsAfterCut(t *testing.T, waiters int, hint, outage time.Duration) (polls []time.Duration) {
	waitingBody := fmt.Sprintf(`{"serial":"7","state":"waiting","poll_after_seconds":%v}`, hint.Seconds())
	synctest.Test(t, func(t *testing.T) {
		var mu sync.Mutex
		cut := time.Now().Add(hint * 9 / 10)
		server := func(r *http.Request) (int, string) {
			at := time.Since(cut)
			wait, _ := time.ParseDuration(r.FormValue("wait") + "s")
			if at >= 0 {
				mu.Lock()
				polls = append(polls, at)
				mu.Unlock()
			}
			if at < outage && at+wait >= 0 {
				time.Sleep(-at)
				return http.StatusBadGateway, ""
			}
			time.Sleep(wait)
			return http.StatusAccepted, waitingBody
		}
		c := connect(t, "127.0.0.1:1", Options{Transport: withoutRetryAfter(server)})
		ctx, cancel := context.WithCancel(t.Context()) // a deadline would shorten the last poll
		defer cancel()
		time.AfterFunc(time.Until(cut)+outage+30*time.Second, cancel)
		var crowd sync.WaitGroup
		for range waiters {
			crowd.Go(func() { _ = c.Ref("a", "7").Wait(ctx, nil) }) // ends with ctx
		}
		crowd.Wait()
	})
	return polls
}

// withoutRetryAfter is a script behind a proxy, whose errors do not say when to retry.
type withoutRetryAfter script

func (s withoutRetryAfter) RoundTrip(r *http.Request) (*http.Response, error) {
	response, err := script(s).RoundTrip(r)
	if err == nil {
		response.Header.Del("Retry-After")
	}
	return response, err
}

func countWithin(polls []time.Duration, from, length time.Duration) int {
	first, _ := slices.BinarySearch(polls, from)
	end, _ := slices.BinarySearch(polls, from+length)
	return end - first
}

// The count includes the long poll that follows each successful retry.
func TestReturningServerMeetsAtMostThreeTimesItsLoad(t *testing.T) {
	slow.Test(t) // simulates a crowd
	const waiters = 400
	for _, hint := range []time.Duration{5 * time.Second, maxWait} {
		polls := pollsAfterCut(t, waiters, hint, time.Minute)
		window := hint / 2
		for _, from := range []time.Duration{time.Minute - window, time.Minute, time.Minute + window} {
			if n, usual := countWithin(polls, from, window), waiters/2; n > 3*usual {
				t.Errorf("hint %v: %d polls within %v from %v, and usually %d", hint, n, window, from, usual)
			}
		}
	}
}

func TestWaiterReturnsSoonAfterAnOutage(t *testing.T) {
	const waiters = 10
	for name, c := range map[string]struct{ hint, outage, within time.Duration }{
		"near the front": {time.Second, time.Minute, time.Second},
		"failover":       {maxWait, 300 * time.Millisecond, 2 * retryPause},
	} {
		polls := pollsAfterCut(t, waiters, c.hint, c.outage)
		if n := countWithin(polls, c.outage, c.within); n != 2*waiters {
			t.Errorf("%s: %d polls within %v, want a retry and a long poll of %d waiters", name, n, c.within, waiters)
		}
	}
}
