package reservation

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// batchServer holds every reservation under a serial that equals its ID. It logs each request when it arrives.
type batchServer struct {
	latency time.Duration
	status  int               // of a batch, unless 0
	page    string            // the body of the response to a batch, unless empty
	results map[string]string // by ID, instead of the usual one

	mu       sync.Mutex
	log      []string
	canceled int
}

func (s *batchServer) RoundTrip(r *http.Request) (*http.Response, error) {
	held := func(id string) string {
		return fmt.Sprintf(`{"status":200,"serial":%q,"state":"held","token":"1","expires_in_seconds":30}`, id)
	}
	status, entry := http.StatusOK, r.Method
	body := held(strings.TrimSuffix(strings.TrimPrefix(r.URL.Path, "/v1/reservations/"), "/wait"))
	if r.Method == http.MethodDelete {
		status, body = http.StatusNoContent, ""
	}
	if r.URL.Path == "/v1/batch" {
		var operations []operation
		json.NewDecoder(r.Body).Decode(&operations)
		var results []string
		for _, o := range operations {
			result, ok := s.results[o.ID]
			if !ok {
				result = held(o.ID)
			}
			if !ok && o.Op == opDelete {
				result = `{"status":204,"ended":"released"}`
			}
			results = append(results, result)
		}
		status, body = max(status, s.status), "["+strings.Join(results, ",")+"]"
		body = cmp.Or(s.page, body)
		entry = fmt.Sprint(len(operations), " ", operations[0].Op)
	}
	s.mu.Lock()
	s.log = append(s.log, entry)
	s.mu.Unlock()
	sleep(r.Context(), s.latency)
	if err := r.Context().Err(); err != nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.canceled++
		return nil, err
	}
	return &http.Response{StatusCode: status, Header: http.Header{}, Body: io.NopCloser(bytes.NewBufferString(body))}, nil
}

// run gives test a coalescing client in virtual time, and then compares the log.
func (s *batchServer) run(t *testing.T, test func(t *testing.T, c *Client), log ...string) {
	synctest.Test(t, func(t *testing.T) {
		c, _ := New("server:1", Options{Transport: s, Coalesce: true})
		test(t, c)
		time.Sleep(time.Minute)
		slices.Sort(s.log)
		if !slices.Equal(s.log, log) {
			t.Errorf("the server received %q, want %q", s.log, log)
		}
	})
}

// startCall runs call, and returns once it is queued or sent.
func startCall(call func() error) <-chan error {
	done := make(chan error, 1)
	go func() { done <- call() }()
	synctest.Wait()
	return done
}

func startGet(ctx context.Context, c *Client, id string) <-chan error {
	return startCall(func() error {
		r, err := c.Get(ctx, id)
		if err == nil && r.Serial() != id {
			return fmt.Errorf("%s got the result of %s", id, r.Serial())
		}
		return err
	})
}

func startCreate(ctx context.Context, c *Client, id string) <-chan error {
	return startCall(func() error {
		_, err := c.Create(ctx, id, Request{Semaphore: "door"})
		return err
	})
}

func wantResults(t *testing.T, want error, calls ...<-chan error) {
	t.Helper()
	for _, call := range calls {
		if err := <-call; !errors.Is(err, want) {
			t.Errorf("got %v, want %v", err, want)
		}
	}
}

func TestConcurrentCallsShareBatches(t *testing.T) {
	new(batchServer).run(t, func(t *testing.T, c *Client) {
		began := time.Now()
		var calls []<-chan error
		for i := range 1 + maxBatchCalls + 5 {
			calls = append(calls, startGet(t.Context(), c, fmt.Sprint(i)))
		}
		wantResults(t, nil, calls[0], startCreate(t.Context(), c, "new"))
		if time.Since(began) != 0 {
			t.Errorf("the first calls took %v", time.Since(began))
		}
		wantResults(t, nil, calls[1:]...)
		if time.Since(began) != batchInterval {
			t.Errorf("the others took %v", time.Since(began))
		}
	}, "1 create", "1 read", "1000 read", "5 read")
}

func TestACoalescedCallEndsWithItsOwnContext(t *testing.T) {
	s := &batchServer{latency: time.Second}
	s.run(t, func(t *testing.T, c *Client) {
		queued, cancelQueued := context.WithCancel(t.Context())
		sent, cancelSent := context.WithCancel(t.Context())
		first, other := startGet(sent, c, "first"), startGet(t.Context(), c, "other")
		second, unsent := startGet(sent, c, "second"), startGet(queued, c, "unsent")
		cancelQueued()
		wantResults(t, context.Canceled, unsent)
		time.Sleep(2 * batchInterval)
		cancelSent()
		wantResults(t, context.Canceled, first, second)
		wantResults(t, nil, other)
		if s.canceled != 1 {
			t.Errorf("%d batches were canceled, want only the one without callers", s.canceled)
		}
	}, "1 read", "2 read")
}

func TestAnAbandonedCreationClosesItsBatch(t *testing.T) {
	s := &batchServer{latency: time.Second}
	s.run(t, func(t *testing.T, c *Client) {
		ctx, cancel := context.WithCancel(t.Context())
		first, abandoned, other := startCreate(t.Context(), c, "first"), startCreate(ctx, c, "abandoned"), startCreate(t.Context(), c, "other")
		time.Sleep(2 * batchInterval)
		cancel()
		wantResults(t, context.Canceled, abandoned)
		if s.canceled != 1 {
			t.Error("Create returned while the server could still act on it")
		}
		wantResults(t, nil, first, other)
	}, "1 create", "2 create", "PUT")
}

// If its batch were interrupted, End would succeed on a repetition while the original could still end the caller's next reservation.
func TestADeletionWithoutASerialIsNotCoalesced(t *testing.T) {
	s := &batchServer{latency: time.Second}
	s.run(t, func(t *testing.T, c *Client) {
		ctx, cancel := context.WithCancel(t.Context())
		first, abandoned := startCreate(t.Context(), c, "first"), startCreate(ctx, c, "abandoned")
		deletion := startCall(func() error { return c.Ref("cart", "").End(t.Context()) })
		time.Sleep(2 * batchInterval)
		cancel()
		wantResults(t, context.Canceled, abandoned)
		wantResults(t, nil, first, deletion)
	}, "1 create", "1 create", "DELETE")
}

func TestAServerWithoutBatchesGetsSingleRequests(t *testing.T) {
	for _, status := range []int{http.StatusNotFound, http.StatusUnprocessableEntity, http.StatusForbidden} {
		s := &batchServer{status: status}
		s.run(t, func(t *testing.T, c *Client) {
			wantResults(t, nil, startGet(t.Context(), c, "a"), startGet(t.Context(), c, "b"))
			time.Sleep(singlyFor)
			s.status = 0
			wantResults(t, nil, startGet(t.Context(), c, "c"))
		}, "1 read", "1 read", "GET", "GET")
	}
}

func TestACoalescedCallGetsItsOwnError(t *testing.T) {
	s := &batchServer{results: map[string]string{
		"gone":  `{"status":404,"code":"not_found","ended":"idle"}`,
		"taken": `{"status":409,"code":"unavailable","keys":["k"]}`,
		"busy":  `{"status":429,"code":"busy","retry_after_seconds":2}`,
		"ended": `{"status":204,"ended":"expired"}`,
		"lost":  `{"status":503,"code":"no_leader","retry_after_seconds":8}`,
	}}
	s.run(t, func(t *testing.T, c *Client) {
		for id, want := range map[string]Error{
			"gone":  {Status: 404, Code: "not_found", Ended: CauseIdle},
			"taken": {Status: 409, Code: "unavailable", Keys: []string{"k"}},
			"busy":  {Status: 429, Code: "busy", RetryAfter: 2 * time.Second},
			"ended": {Status: 204},
		} {
			if got, ok := errors.AsType[*Error](<-startGet(t.Context(), c, id)); !ok || fmt.Sprint(*got) != fmt.Sprint(want) {
				t.Errorf("%s: got %#v", id, got)
			}
		}
		r := c.Ref("ended", "1")
		if err := r.End(t.Context()); err != nil || r.Status().Ended != CauseExpired {
			t.Errorf("End returned %v with %+v", err, r.Status())
		}
		wantResults(t, ErrIndeterminate, startCreate(t.Context(), c, "lost"))
	}, "1 create", "1 create", "1 delete", "1 read", "1 read", "1 read", "1 read")
}

func TestBatchesInFlightAreBounded(t *testing.T) {
	s := &batchServer{latency: time.Second}
	s.run(t, func(t *testing.T, c *Client) {
		var calls []<-chan error
		for i := range maxLaneBatches + 3 {
			calls = append(calls, startGet(t.Context(), c, fmt.Sprint(i)))
			time.Sleep(2 * batchInterval)
		}
		wantResults(t, nil, calls...)
	}, append(slices.Repeat([]string{"1 read"}, maxLaneBatches), "3 read")...)
}
