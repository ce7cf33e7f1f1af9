package httpapi

import (
	"context"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// journal is a backend that records each operation, and whose reservations always wait.
type journal struct {
	mu      sync.Mutex
	entries []string
}

func (j *journal) execute(_ context.Context, r *Request) Result {
	if r.Op != Batch {
		return j.record(*r)
	}
	result := Result{Outcome: Done}
	for _, operation := range r.Batch {
		result.Batch = append(result.Batch, j.record(*operation))
	}
	return result
}

func (j *journal) record(r Request) Result {
	j.mu.Lock()
	defer j.mu.Unlock()

	// These depend on the clock.
	r.Timeout, r.CallerSeen, r.Wait = 0, nil, min(r.Wait, 1)
	j.entries = append(j.entries, fmt.Sprintf("%+v", r))
	if r.Op == Delete {
		return Result{Outcome: Done}
	}
	return Result{Outcome: Waiting, Serial: 7, Ahead: -1}
}

// take returns the entries since the last call.
func (j *journal) take() []string {
	j.mu.Lock()
	defer j.mu.Unlock()
	entries := j.entries
	j.entries = nil
	return entries
}

// batchOperations differ from each other by little. The last six are rejected.
var batchOperations = []string{
	`"op":"create","keys":["shop/1"]`,
	`"op":"create","keys":["shop/2"]`,
	`"op":"create","keys":["shop/1","shop/2"],"queue":true,"lease_seconds":7,"idle_seconds":80,"claim_seconds":9`,
	`"op":"create","keys":["shop/1"],"queue":true`,
	`"op":"create","semaphore":"door"`,
	`"op":"renew","lease_seconds":7,"serial":"5"`,
	`"op":"renew"`,
	`"op":"delete","serial":"6"`,
	`"op":"delete"`,
	`"op":"create","keys":["Shop/1"]`,
	`"op":"create","keys":["shop/1"],"lease_seconds":0`,
	`"op":"create","keys":["shop/1"],"serial":"5"`,
	`"op":"create"`,
	`"op":"read","keys":["shop/1"]`,
	`"keys":["shop/1"]`,
}

func TestNoOperationOfABatchInheritsFromAnother(t *testing.T) {
	backend := &journal{}
	c := newClient(t, startAPI(t, backend.execute, shop).Addr()).as("shop-token")
	run := func(firstID int, operations ...string) (results []json.RawMessage, effects []string) {
		var objects []string
		for i, operation := range operations {
			objects = append(objects, fmt.Sprintf(`{"id":"cart-%d",%s}`, firstID+i, operation))
		}
		response := c.do("POST /v1/batch [" + strings.Join(objects, ",") + "]").want(200)
		must(t, json.Unmarshal([]byte(response.text), &results))
		return results, backend.take()
	}
	type placed struct {
		id        int
		operation string
	}
	aloneResults, aloneEffects := map[placed]json.RawMessage{}, map[placed][]string{}
	for _, operation := range batchOperations {
		for id := range 4 {
			results, effects := run(id, operation)
			aloneResults[placed{id, operation}], aloneEffects[placed{id, operation}] = results[0], effects
		}
	}

	for _, first := range batchOperations {
		for _, second := range batchOperations {
			operations := []string{first, second, second, first}
			results, effects := run(0, operations...)
			var want []string
			for id, operation := range operations {
				want = append(want, aloneEffects[placed{id, operation}]...)
				if alone := aloneResults[placed{id, operation}]; !slices.Equal(results[id], alone) {
					t.Fatalf("operation %d of %q: got %s, but alone %s", id, operations, results[id], alone)
				}
			}
			if !slices.Equal(effects, want) {
				t.Fatalf("%q: the leader got %q, want %q", operations, effects, want)
			}
		}
	}
}

// gob omits zero fields, so a value that is decoded into twice keeps those of the earlier message.
func TestNoForwardedCallInheritsFromTheOneBefore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var received Request
		var reply Result
		f := newFollower(t, leaderThat(func(_ context.Context, r *Request) Result {
			received = *r
			return reply
		}))
		full := Request{
			Op: Poll, Client: "shop", Prefixes: []string{"a/", "b/"}, ID: "a", Serial: 5, Keys: []string{"a/1"}, Semaphore: "door",
			Queue: true, Lease: time.Second, Patient: true, Leave: true, MaxWait: time.Minute,
		}
		held := Result{Outcome: Held, Serial: 5, Token: 9, Keys: []string{"a/1"}, ExpiresIn: time.Second, Semaphore: "door"}
		for _, c := range []struct {
			request Request
			result  Result
		}{{full, held}, {Request{Op: Read}, Result{Outcome: Waiting}}, {full, held}} {
			reply = c.result
			result := f.execute(t.Context(), &c.request)
			if !reflect.DeepEqual(received, c.request) || !reflect.DeepEqual(result, c.result) {
				t.Errorf("the leader got %+v, and the member %+v; want %+v", received, result, c)
			}
		}
	})
}

func TestRetriesKeepTheCallersNameAndPrefixes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		backend := &journal{}
		var rejected sync.Map
		serve := leaderThat(func(ctx context.Context, r *Request) Result {
			if _, again := rejected.LoadOrStore(r.ID, true); !again {
				return Result{Outcome: NotLeader}
			}
			return backend.execute(ctx, r)
		})
		f := newFollower(t, serve)
		var requests []*Request
		sent := &journal{}
		for _, id := range []string{"a", "b", "c"} {
			requests = append(requests, &Request{Op: Delete, ID: id, Client: "shop-" + id, Prefixes: []string{id + "/"}, Serial: 5})
			sent.execute(t.Context(), requests[len(requests)-1])
		}
		f.execute(t.Context(), requests[0])
		f.executeBatch(t.Context(), requests[1:], time.Now().Add(leaderWait))
		if got, want := slices.Sorted(slices.Values(backend.take())), sent.take(); !slices.Equal(got, want) {
			t.Errorf("the leader got %q, want %q", got, want)
		}
	})
}
