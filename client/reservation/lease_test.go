package reservation

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
	"unsafe"

	"github.com/ticketing-go/ticketing/client/internal/lease"
)

// heldFor is the response that reports a lease, also as the only result of a batch.
func heldFor(r *http.Request, left time.Duration) (int, string) {
	const fields = `"serial":"7","state":"held","keys":["a"],"token":"3","expires_in_seconds":%g`
	if r.URL.Path == "/v1/batch" {
		return http.StatusOK, fmt.Sprintf(`[{"status":200,`+fields+`}]`, left.Seconds())
	}
	return http.StatusOK, fmt.Sprintf("{"+fields+"}", left.Seconds())
}

// leaseCalls are all calls that learn of a lease. Each returns the handle that reports it.
var leaseCalls = map[string]func(context.Context, *Reservation) (*Reservation, error){
	"Create": func(ctx context.Context, r *Reservation) (*Reservation, error) {
		return r.client.Create(ctx, "a", Request{Keys: []string{"a"}, Lease: time.Hour})
	},
	"Reserve": func(ctx context.Context, r *Reservation) (*Reservation, error) {
		return r.client.Reserve(ctx, Request{Semaphore: "door", Lease: time.Hour})
	},
	"Get":   func(ctx context.Context, r *Reservation) (*Reservation, error) { return r.client.Get(ctx, "a") },
	"Poll":  func(ctx context.Context, r *Reservation) (*Reservation, error) { return r, r.Poll(ctx) },
	"Wait":  func(ctx context.Context, r *Reservation) (*Reservation, error) { return r, r.Wait(ctx, nil) },
	"Renew": func(ctx context.Context, r *Reservation) (*Reservation, error) { return r, r.Renew(ctx, time.Hour) },
	"Change": func(ctx context.Context, r *Reservation) (*Reservation, error) {
		return r, r.Change(ctx, []string{"a"})
	},
}

func TestEveryCallCountsItsLeaseFromTheSend(t *testing.T) {
	for name, call := range leaseCalls {
		for _, coalesce := range []bool{false, true} {
			for _, failures := range []int32{0, 1} {
				synctest.Test(t, func(t *testing.T) {
					var attempts atomic.Int32
					server := script(func(r *http.Request) (int, string) {
						time.Sleep(2 * time.Second)
						if attempts.Add(1) <= failures {
							return http.StatusBadGateway, ""
						}
						return heldFor(r, 9500*time.Millisecond)
					})
					c := connect(t, "127.0.0.1:1, 127.0.0.1:2", Options{Transport: server, Coalesce: coalesce})
					r, err := call(t.Context(), c.Ref("a", "7"))
					must(t, err)
					if left := r.Remaining(); left != 7500*time.Millisecond {
						t.Errorf("%s (batched: %t, failures: %d) left %v, want 7.5s", name, coalesce, failures, left)
					}
					time.Sleep(7500 * time.Millisecond)
					if left := r.Remaining(); left != 0 {
						t.Errorf("%s left %v after the lease", name, left)
					}
				})
			}
		}
	}
}

// Each grant or renewal takes 2 s, and after some of them all renewals fail.
func TestHoldLosesItsLeaseBeforeTheServerEndsIt(t *testing.T) {
	const length = 15 * time.Second
	for _, request := range []Request{{Keys: []string{"a"}}, {Keys: []string{"a"}, Queue: new(true)}, {Semaphore: "door"}} {
		request.Claim, request.Idle = time.Minute, time.Minute
		for renewals := range int32(3) {
			synctest.Test(t, func(t *testing.T) {
				var attempts atomic.Int32
				var expiry atomic.Pointer[time.Time]
				c := scripted(t, func(r *http.Request) (int, string) {
					if r.Method == http.MethodDelete {
						return http.StatusNoContent, ""
					}
					if strings.HasSuffix(r.URL.Path, "/renew") && attempts.Add(1) > renewals {
						return http.StatusBadGateway, ""
					}
					expiry.Store(new(time.Now().Add(length)))
					time.Sleep(2 * time.Second)
					return heldFor(r, length)
				})
				err := c.Hold(t.Context(), request, func(ctx context.Context, r *Reservation) error {
					<-ctx.Done()
					carried, _ := lease.FromContext(ctx, r.Token())
					left := time.Until(*expiry.Load())
					if left <= 0 || r.Remaining() > left || carried.Remaining() > left || !errors.Is(context.Cause(ctx), ErrLost) {
						t.Errorf("after %d renewals: %v with %v left, and %v at the server", renewals, context.Cause(ctx), r.Remaining(), left)
					}
					return nil
				})
				if !errors.Is(err, ErrLost) {
					t.Errorf("after %d renewals: %v, want ErrLost", renewals, err)
				}
			})
		}
	}
}

func TestWorkKeepsItsLeaseAfterItsContextHasEnded(t *testing.T) {
	const length = 15 * time.Second
	// The work ends its context before or after the first renewal.
	for _, endsAfter := range []time.Duration{time.Second, length / 2} {
		synctest.Test(t, func(t *testing.T) {
			var expiry atomic.Pointer[time.Time]
			c := scripted(t, func(r *http.Request) (int, string) {
				if r.Method == http.MethodDelete {
					return http.StatusNoContent, ""
				}
				expiry.Store(new(time.Now().Add(length)))
				return heldFor(r, length)
			})
			ctx, cancel := context.WithTimeout(t.Context(), endsAfter)
			defer cancel()
			must(t, c.Hold(ctx, Request{Keys: []string{"a"}}, func(context.Context, *Reservation) error {
				time.Sleep(4 * length)
				if left := time.Until(*expiry.Load()); left <= 0 {
					t.Errorf("the context ended after %v, and the lease has been over for %v", endsAfter, -left)
				}
				return nil
			}))
		})
	}
}

// shiftMonotonic moves only the monotonic reading of a time, which package time has no call for.
func shiftMonotonic(t *testing.T, moment time.Time, d time.Duration) time.Time {
	shifted := moment
	fields := (*struct {
		wall      uint64
		monotonic int64
	})(unsafe.Pointer(&shifted))
	fields.monotonic += int64(d)
	if shifted.Sub(moment) != d || !shifted.Round(0).Equal(moment.Round(0)) {
		t.Fatal("time.Time has another layout, or no monotonic reading")
	}
	return shifted
}

// Virtual time has no monotonic clock. No timer is due within this test, because the first renewal takes 10 s.
func TestLeaseEndsByEitherClock(t *testing.T) {
	for name, pass := range map[string]func(expires time.Time) time.Time{
		"a suspend":                  func(expires time.Time) time.Time { return shiftMonotonic(t, expires.Add(-time.Hour), time.Hour) },
		"a wall clock that is reset": func(expires time.Time) time.Time { return shiftMonotonic(t, expires, -time.Hour) },
	} {
		c := scripted(t, func(r *http.Request) (int, string) {
			if r.Method == http.MethodDelete {
				return http.StatusNoContent, ""
			}
			if strings.HasSuffix(r.URL.Path, "/renew") {
				return 0, ""
			}
			return heldFor(r, time.Hour)
		})
		err := c.Hold(t.Context(), Request{Keys: []string{"a"}}, func(_ context.Context, r *Reservation) error {
			r.mu.Lock()
			r.expires = pass(r.expires)
			r.mu.Unlock()
			if left := r.Remaining(); left != 0 {
				t.Errorf("%v left after %s", left, name)
			}
			return nil
		})
		if !errors.Is(err, ErrLost) {
			t.Errorf("after %s: %v, want ErrLost", name, err)
		}
	}
}

// A handle whose lease has passed asks the server, before it lets Wait return or work run.
func TestExpiredHandleIsNotHeld(t *testing.T) {
	for name, use := range map[string]func(*Reservation) error{
		"Wait": func(r *Reservation) error { return r.Wait(context.Background(), nil) },
		"Hold": func(r *Reservation) error {
			return r.Hold(context.Background(), func(context.Context, *Reservation) error {
				t.Error("the work ran")
				return nil
			})
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := create(t, scripted(t, func(r *http.Request) (int, string) {
				switch r.Method {
				case http.MethodPut:
					return heldFor(r, 9*time.Second)
				case http.MethodDelete:
					return http.StatusNoContent, ""
				}
				return http.StatusNotFound, `{"code":"not_found","ended":"expired"}`
			}), "a", Request{Keys: []string{"a"}})
			time.Sleep(9 * time.Second)
			if err := use(r); !errors.Is(err, ErrNotFound) {
				t.Errorf("%s: %v, want ErrNotFound", name, err)
			}
		})
	}
}
