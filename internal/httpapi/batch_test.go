package httpapi

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// eachOperation makes a backend that knows batches of one that does not.
func eachOperation(execute func(context.Context, *Request) Result) func(context.Context, *Request) Result {
	return func(ctx context.Context, r *Request) Result {
		if r.Op != Batch {
			return execute(ctx, r)
		}
		ctx, cancel := context.WithTimeout(ctx, r.Timeout)
		defer cancel()
		all := Result{Outcome: Done, Batch: make([]Result, len(r.Batch))}
		var running sync.WaitGroup
		for i := range r.Batch {
			running.Go(func() { all.Batch[i] = execute(ctx, r.Operation(i)) })
		}
		running.Wait()
		for _, result := range all.Batch {
			all.Clock = max(all.Clock, result.Clock)
		}
		return all
	}
}

// member is an API without sockets.
type member struct{ *API }

func newMember(t testing.TB, execute func(context.Context, *Request) Result) member {
	a, _ := Embed(Config{Connections: 40, MaxLease: 30 * time.Minute, Log: slog.New(slog.DiscardHandler)}, fakeBackend{execute: eachOperation(execute)})
	t.Cleanup(func() { a.Stop(context.Background()) })
	return member{a}
}

// inEveryRole runs test in virtual time on a leader and on a follower.
func inEveryRole(t *testing.T, test func(t *testing.T, start func(func(context.Context, *Request) Result) member)) {
	for _, role := range []string{"leader", "follower"} {
		t.Run(role, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				test(t, func(execute func(context.Context, *Request) Result) member {
					m := newMember(t, execute)
					if role == "follower" {
						m.router = newFollower(t, leaderThat(eachOperation(execute))).router
					}
					return m
				})
			})
		})
	}
}

func (m member) send(ctx context.Context, method, target, body string) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	m.serve(w, httptest.NewRequestWithContext(ctx, method, "http://localhost"+target, strings.NewReader(body)))
	return w
}

type fields = map[string]any

func resultsOf(t testing.TB, body []byte) (results []fields) {
	t.Helper()
	if err := json.Unmarshal(body, &results); err != nil {
		t.Fatalf("%.300s: %v", body, err)
	}
	return results
}

func (m member) wantStatuses(t *testing.T, ctx context.Context, batch string, want ...int) []fields {
	t.Helper()
	results := resultsOf(t, m.send(ctx, http.MethodPost, batchPath, batch).Body.Bytes())
	var got []int
	for _, result := range results {
		got = append(got, int(result["status"].(float64)))
	}
	if !slices.Equal(got, want) {
		t.Errorf("got statuses %v, want %v: %v", got, want, results)
	}
	return results
}

func repeated(n int, operation func(i int) string) string {
	operations := make([]string, n)
	for i := range operations {
		operations[i] = operation(i)
	}
	return "[" + strings.Join(operations, ",") + "]"
}

func pollOf(i int) string { return fmt.Sprintf(`{"op":"wait","id":"%d"}`, i) }

func TestABatchIsRejectedAsAWholeOnlyForItsForm(t *testing.T) {
	c := newClient(t, startAPI(t, unreachable(t), Client{Token: []byte("token")}).Addr())
	c.do("POST /v1/batch [" + pollOf(0) + "]").want(401)
	c = c.as("token")
	c.do("PUT /v1/batch " + repeated(2, pollOf)).want(405)
	c.do("POST /v1/batch?wait=1 ["+pollOf(0)+"]").want(422, "query.wait")
	for body, status := range map[string]int{
		"": 400, " ": 400, "[" + pollOf(0): 400, "[" + pollOf(0) + "][]": 400,
		"[]": 422, "null": 422, pollOf(0): 422, repeated(maxBatchOps+1, pollOf): 422,
	} {
		c.do("POST /v1/batch "+body).want(status, "body")
	}
	wantRawStatus(t, sendRaw(t, startAPI(t, unreachable(t)), "POST /v1/batch HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1048577\r\n\r\n"), 413)
}

func TestAnOperationWithoutASingleFormFailsAlone(t *testing.T) {
	m := newMember(t, keepWaiting)
	for operation, location := range map[string]string{
		`null`: "body", `[]`: "body", `"wait"`: "body",
		`{}`:                                          "body.op",
		`{"op":"change","id":"a"}`:                    "body.op",
		`{"Op":"wait","id":"a"}`:                      "body.op",
		`{"op":"wait"}`:                               "path.id",
		`{"op":"wait","id":""}`:                       "path.id",
		`{"op":"wait","id":7}`:                        "path.id",
		`{"op":"wait","id":"a","\u0069d":"b"}`:        "body.id",
		`{"op":"wait","id":"a","wait":5}`:             "body.wait",
		`{"op":"read","id":"a","keys":["k"]}`:         "body.keys",
		`{"op":"delete","id":"a","serial":null}`:      "query.serial",
		`{"op":"delete","id":"a","serial":7}`:         "query.serial",
		`{"op":"delete","id":"a","Serial":"7"}`:       "body.Serial",
		`{"op":"create","id":"a"}`:                    "body",
		`{"op":"create","id":"a","body":{"keys":[]}}`: "body.body",
	} {
		results := m.wantStatuses(t, t.Context(), "["+pollOf(0)+" , "+operation+",\n"+pollOf(1)+"]", 202, 422, 202)
		if detail := fmt.Sprint(results[1]["detail"]); !strings.HasPrefix(detail, location+":") {
			t.Errorf("%s: got %q, want an error in %s", operation, detail, location)
		}
	}
}

func TestASlowOperationHidesNoOtherResult(t *testing.T) {
	inEveryRole(t, func(t *testing.T, start func(func(context.Context, *Request) Result) member) {
		m := start(func(ctx context.Context, r *Request) Result {
			if r.ID == "slow" {
				<-ctx.Done()
				return Result{Outcome: Unknown}
			}
			return Result{Outcome: Held}
		})
		began := time.Now()
		results := m.wantStatuses(t, t.Context(), `[{"op":"renew","id":"slow"},{"op":"create","id":"a","keys":["k"]},
			{"op":"read","id":"twice"},{"op":"read","id":"twice"}]`, 503, 200, 200, 200)
		if results[0]["retry_after_seconds"] != 1.0 || time.Since(began) > leaderWait+partialReplyWait {
			t.Errorf("got %v after %v", results[0], time.Since(began))
		}
	})
}

func TestOperationsOfOneIDRunInOrder(t *testing.T) {
	inEveryRole(t, func(t *testing.T, start func(func(context.Context, *Request) Result) member) {
		var last atomic.Uint64
		m := start(func(_ context.Context, r *Request) Result {
			time.Sleep(time.Duration(10-r.Serial) * time.Millisecond)
			if !last.CompareAndSwap(r.Serial-1, r.Serial) {
				return Result{Outcome: Conflict}
			}
			return Result{Outcome: Held}
		})
		batch := repeated(4, func(i int) string { return fmt.Sprintf(`{"op":"renew","id":"a","serial":"%d"}`, i+1) })
		m.wantStatuses(t, t.Context(), batch, 200, 200, 200, 200)
	})
}

func TestOperationsAreRetriedAsTheirSingleRoutesAre(t *testing.T) {
	inEveryRole(t, func(t *testing.T, start func(func(context.Context, *Request) Result) member) {
		var mu sync.Mutex
		calls := map[string]int{}
		m := start(func(_ context.Context, r *Request) Result {
			mu.Lock()
			defer mu.Unlock()
			calls[r.ID]++
			switch {
			case calls[r.ID] > 1, r.ID == "answered":
				return Result{Outcome: map[bool]Outcome{false: Held, true: Done}[r.Op == Delete]}
			case strings.HasPrefix(r.ID, "unknown"):
				return Result{Outcome: Unknown}
			}
			return Result{Outcome: NotLeader}
		})
		m.wantStatuses(t, t.Context(), `[{"op":"create","id":"answered","keys":["k"]},
			{"op":"create","id":"refused1","keys":["k"]},{"op":"delete","id":"refused2"},{"op":"wait","id":"refused3"},
			{"op":"create","id":"unknown1","keys":["k"]},{"op":"delete","id":"unknown2"},{"op":"renew","id":"unknown3"}]`,
			200, 200, 204, 200, 503, 503, 200)
		want := map[string]int{"answered": 1, "refused1": 2, "refused2": 2, "refused3": 2, "unknown1": 1, "unknown2": 1, "unknown3": 2}
		if !reflect.DeepEqual(calls, want) {
			t.Errorf("executed %v, want %v", calls, want)
		}
	})
}

func TestAnOvertakenBatchIsResentOnlyWhileItsCallerWaits(t *testing.T) {
	const deletedAt = time.Hour
	for leaves, want := range map[bool]int{false: 200, true: 503} {
		synctest.Test(t, func(t *testing.T) {
			ctx, hangUp := context.WithCancel(t.Context())
			defer hangUp()
			var created atomic.Bool
			m := newMember(t, func(_ context.Context, r *Request) Result {
				if r.CallerSeen.At >= deletedAt {
					created.Store(true)
					return Result{Outcome: Held}
				}
				if leaves {
					hangUp()
				}
				return Result{Outcome: Overtaken, Clock: deletedAt}
			})
			m.wantStatuses(t, ctx, `[{"op":"create","id":"a","keys":["k"]}]`, want)
			if created.Load() == leaves {
				t.Errorf("caller leaves: %t; created: %t", leaves, created.Load())
			}
		})
	}
}

func TestBatchesInProgressAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMember(t, func(_ context.Context, r *Request) Result {
			if r.Op == Poll {
				time.Sleep(2 * largeBodyWait)
			}
			return Result{Outcome: Held}
		})
		var running sync.WaitGroup
		for range maxBatches {
			running.Go(func() { m.wantStatuses(t, t.Context(), repeated(1, pollOf), 200) })
		}
		synctest.Wait()
		if got := m.send(t.Context(), http.MethodPut, "/v1/reservations/a", `{"keys":["k"]}`+strings.Repeat(" ", smallBodyBytes)); got.Code != 200 {
			t.Errorf("a single request got %d", got.Code)
		}
		if got := m.send(t.Context(), http.MethodPost, batchPath, repeated(1, pollOf)); got.Code != 429 || got.Header().Get("Retry-After") == "" {
			t.Errorf("one more batch got %d with %v", got.Code, got.Header())
		}
		running.Wait()
		m.wantStatuses(t, t.Context(), repeated(1, pollOf), 200)
	})
}

// FuzzBatch checks that a batch is split as encoding/json splits it, and that an operation reaches the backend only as the single
// request with the same fields does.
func FuzzBatch(f *testing.F) {
	f.Add([]byte(`[{"op":"create","id":"a","keys":["b","\ud83d\ude00\\","],:{\""],"lease_seconds":60,"queue":true}]`))
	f.Add([]byte(` [ {"\u006fp" : "renew" , "id":"\u0061","serial":"7","lease_seconds":1e1} , [[]], {"op":"delete","id":"b"},7 ] `))
	f.Add([]byte(`[{"op":"create","id":"a","semaphore":"s"},{"op":"create","id":"b","semaphore":"s"},{"op":"read","id":"a","x":{"y":1}}]`))
	m := newMember(f, func(_ context.Context, r *Request) Result {
		if r.Op == Lookup {
			return Result{Outcome: Done, States: []KeyState{KeyFree}}
		}
		return Result{Outcome: Busy, Reason: fmt.Sprint(r.Op, r.ID, r.Serial, r.Wait, r.Keys, r.Semaphore, r.Queue, r.Lease, r.Idle, r.Claim)}
	})
	f.Fuzz(func(t *testing.T, body []byte) {
		var operations []json.RawMessage
		valid := json.Unmarshal(body, &operations) == nil && len(operations) > 0 && len(operations) <= maxBatchOps && len(body) <= maxBatchBytes
		w := m.send(t.Context(), http.MethodPost, batchPath, string(body))
		if w.Code >= 500 || (w.Code == 200) != valid {
			t.Fatalf("got %d %s", w.Code, w.Body)
		}
		if !valid {
			return
		}
		split, _ := splitBatch(body)
		if !slices.EqualFunc(split, operations, func(a []byte, b json.RawMessage) bool { return bytes.Equal(a, b) }) {
			t.Fatalf("split into %q", split)
		}
		for i, result := range resultsOf(t, w.Body.Bytes()) {
			if result["code"] != "busy" {
				continue
			}
			method, target, body := singleFormOf(t, operations[i])
			if want := asResult(t, m.send(t.Context(), method, target, body).Result()); !reflect.DeepEqual(result, want) {
				t.Fatalf("%s: got %v, want %v", operations[i], result, want)
			}
		}
	})
}

func BenchmarkBatchOfPolls(b *testing.B) {
	results := slices.Repeat([]Result{{Outcome: Waiting, Serial: 1234567, Semaphore: "door", Ahead: 123456, PollAfter: time.Minute}}, OpsPerTurn)
	a, _ := Embed(Config{MaxLease: time.Hour, Log: slog.New(slog.DiscardHandler)},
		fakeBackend{execute: func(context.Context, *Request) Result { return Result{Outcome: Done, Batch: results} }})
	batch := repeated(OpsPerTurn, func(i int) string { return fmt.Sprintf(`{"op":"wait","id":"%026d","serial":"1234567"}`, i) })
	b.ReportAllocs()
	for b.Loop() {
		member{a}.send(b.Context(), http.MethodPost, batchPath, batch)
	}
}
