package reservation

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptrace"
	"runtime"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

const crowdSize = 4 * minCrowd

// runCrowd gives test a client with default options in virtual time. On one processor, goroutines that start together are ready together.
func (s *batchServer) runCrowd(t *testing.T, o Options, test func(t *testing.T, c *Client)) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	s.latency = time.Second / 2
	synctest.Test(t, func(t *testing.T) {
		c, err := New("server:1", o)
		must(t, err)
		c.http.Transport = s
		test(t, c)
		c.Close()
	})
}

// takeLog returns how many requests since its last call end in suffix.
func (s *batchServer) takeLog(suffix string) (count int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, entry := range s.log {
		if strings.HasSuffix(entry, suffix) {
			count++
		}
	}
	s.log = nil
	return count
}

// holdTogether runs concurrent holds, each of which must get its own reservation.
func holdTogether(ctx context.Context, t *testing.T, c *Client, count int) {
	var callers sync.WaitGroup
	for i := range count {
		callers.Go(func() { // ends with its hold
			err := c.Hold(ctx, Request{Keys: []string{fmt.Sprint(i)}, Queue: new(true)}, func(_ context.Context, r *Reservation) error {
				if r.Serial() != r.ID() {
					return fmt.Errorf("%s got the result of %s", r.ID(), r.Serial())
				}
				return nil
			})
			if err != nil {
				t.Error(err)
			}
		})
	}
	callers.Wait()
}

func TestACrowdSharesBatchesWithoutWaiting(t *testing.T) {
	for _, op := range []string{opCreate, opDelete} {
		s := &batchServer{}
		s.runCrowd(t, Options{}, func(t *testing.T, c *Client) {
			began := time.Now()
			holdTogether(t.Context(), t, c, crowdSize)
			if took := time.Since(began); took != 2*s.latency {
				t.Errorf("two round trips took %v", took)
			}
			if s.takeLog(op) == 0 {
				t.Errorf("no batch had the operation %s", op)
			}
		})
	}
}

func TestWhoStaysOutOfPromptBatches(t *testing.T) {
	traced := httptrace.WithClientTrace(t.Context(), &httptrace.ClientTrace{})
	for name, test := range map[string]struct {
		options Options
		callers int
		ctx     func(t *testing.T) context.Context
	}{
		"few callers":   {callers: minCrowd - 1, ctx: (*testing.T).Context},
		"own transport": {options: Options{Transport: &http.Transport{}}, callers: crowdSize, ctx: (*testing.T).Context},
		"trace":         {callers: crowdSize, ctx: func(*testing.T) context.Context { return context.WithoutCancel(traced) }},
		"last poll": {callers: crowdSize, ctx: func(t *testing.T) context.Context {
			ctx, cancel := context.WithTimeout(t.Context(), 1200*time.Millisecond)
			t.Cleanup(cancel)
			return ctx
		}},
	} {
		s := &batchServer{}
		s.runCrowd(t, test.options, func(t *testing.T, c *Client) {
			holdTogether(test.ctx(t), t, c, test.callers)
			if puts := s.takeLog(http.MethodPut); puts != test.callers {
				t.Errorf("%s: %d of %d creations were single requests", name, puts, test.callers)
			}
		})
	}
}

func TestACrowdOutlastsTheFailureOfItsBatches(t *testing.T) {
	for _, status := range []int{http.StatusUnauthorized, http.StatusForbidden, http.StatusTooManyRequests, http.StatusBadGateway} {
		s := &batchServer{status: status}
		s.runCrowd(t, Options{}, func(t *testing.T, c *Client) {
			holdTogether(t.Context(), t, c, crowdSize)
			if s.takeLog(opCreate) == 0 {
				t.Error("no batch was tried")
			}
			holdTogether(t.Context(), t, c, crowdSize)
			if s.takeLog(opCreate) != 0 {
				t.Errorf("a batch followed the status %d", status)
			}
		})
	}
}

func TestACrowdOutlastsAForeignPage(t *testing.T) {
	for _, page := range []string{"<html>", "{}", `[{"status":204}]`} {
		s := &batchServer{page: page}
		s.runCrowd(t, Options{}, func(t *testing.T, c *Client) {
			holdTogether(t.Context(), t, c, crowdSize)
			if s.takeLog(opCreate) == 0 {
				t.Error("no batch was tried")
			}
			time.Sleep(time.Minute)
			if s.takeLog(http.MethodDelete) == 0 {
				t.Errorf("after the page %s, nothing would end a late creation", page)
			}
		})
	}
}

func TestACallerWhoLeavesACrowdFailsNobodyElse(t *testing.T) {
	s := &batchServer{}
	s.runCrowd(t, Options{}, func(t *testing.T, c *Client) {
		l := c.coalescers[0].laneOf(opCreate)
		l.crowd = minCrowd
		l.dispatching = true // the calls queue until the flush below
		ctx, cancel := context.WithCancel(t.Context())
		abandoned := startCreate(ctx, c, "abandoned")
		var others []<-chan error
		for i := range minPromptCalls {
			others = append(others, startCreate(t.Context(), c, fmt.Sprint(i)))
		}
		l.flush()
		synctest.Wait()
		cancel()
		wantResults(t, context.Canceled, abandoned)
		wantResults(t, nil, others...)
		if puts := s.takeLog(http.MethodPut); s.canceled != 1 || puts != len(others) {
			t.Errorf("%d batches were closed, and %d creations repeated", s.canceled, puts)
		}
	})
}
