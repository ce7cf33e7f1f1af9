package httpapi

import (
	"context"
	"log/slog"
	"maps"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"unsafe"
)

// countedCalls returns the counters that are not 0, by "OPERATION RESULT".
func countedCalls(a *API) map[string]uint64 {
	counts := map[string]uint64{}
	calls, _ := a.Calls()
	for _, c := range calls {
		for result, n := range c.Results {
			if n > 0 {
				counts[c.Operation+" "+result] = n
			}
		}
	}
	return counts
}

func wantCalls(t *testing.T, a *API, want map[string]uint64) {
	t.Helper()
	if got := countedCalls(a); !maps.Equal(got, want) {
		t.Errorf("got the calls %v, want %v", got, want)
	}
}

// logOf redirects the ledger's log of a member whose calls are made on the test's goroutine.
func logOf(m member) *strings.Builder {
	var log strings.Builder
	m.ledger.log = slog.New(slog.NewTextHandler(&log, nil))
	return &log
}

func wantLine(t *testing.T, log *strings.Builder, part string) {
	t.Helper()
	if !strings.Contains(log.String(), part) {
		t.Errorf("the log lacks %q:\n%s", part, log)
	}
	log.Reset()
}

// decideByID grants everything but the IDs "late" and "queued".
func decideByID(_ context.Context, r *Request) Result {
	switch {
	case r.ID == "late":
		return Result{Outcome: Unavailable, Keys: []string{"seat"}}
	case r.ID == "queued":
		return Result{Outcome: Waiting}
	case r.Op == Lookup:
		return Result{Outcome: Done, States: []KeyState{KeyFree}}
	case r.Op == ReadSemaphore, r.Op == ReportLoad:
		return Result{Outcome: UnknownSemaphore}
	case r.Op == Delete, r.Op == ReadMap:
		return Result{Outcome: Done}
	}
	return Result{Outcome: Held}
}

func TestEverySingleRequestIsCountedOnce(t *testing.T) {
	const cart = `{"keys":["seat"]}`
	for request, want := range map[string]string{
		"PUT /v1/reservations/a " + cart:                     "create ok",
		"PUT /v1/reservations/late " + cart:                  "create unavailable",
		"PUT /v1/reservations/l%61te " + cart:                "create unavailable",
		"PUT /v1/reservations/queued " + cart:                "create waiting",
		"PUT /v1/reservations/queue%64 " + cart:              "create waiting",
		`PUT /v1/reservations/a {"keys":1}`:                  "create invalid",
		"PUT /v1/reservations/a?wait= " + cart:               "create invalid",
		"PATCH /v1/reservations/late " + cart:                "change unavailable",
		"POST /v1/reservations/queued/wait":                  "wait waiting",
		"POST /v1/reservations/a/renew":                      "renew ok",
		"GET /v1/reservations/a":                             "read ok",
		"DELETE /v1/reservations/a":                          "delete ok",
		"POST /v1/keys/lookup " + cart:                       "lookup ok",
		"POST /v1/maps " + cart:                              "map ok",
		"GET /v1/maps/" + strings.Repeat("%61", 65):          "map invalid",
		"GET /v1/semaphores/door":                            "semaphore unknown_semaphore",
		"POST /v1/semaphores/door/load {}":                   "load invalid",
		"POST /v1/batch {}":                                  "other invalid",
		"GET /v1/stream":                                     "other upgrade_required",
		"GET /v1/nothing":                                    "other unknown_route",
		"PUT /v1/reservations/a " + strings.Repeat("x", 1e6): "create too_large",
	} {
		m := newMember(t, decideByID)
		parts := append(strings.SplitN(request, " ", 3), "")
		m.send(t.Context(), parts[0], parts[1], parts[2])
		m.send(t.Context(), http.MethodGet, readinessPath, "")
		m.send(t.Context(), http.MethodGet, descriptionPath, "")
		wantCalls(t, m.API, map[string]uint64{want: 1})
	}
}

func TestTheCallsOfBatchesAndStreamsAreCounted(t *testing.T) {
	operations := []string{
		`{"op":"create","id":"a","keys":["seat"]}`, `{"op":"create","id":"late","keys":["seat"]}`, `{"op":"create","id":"b"}`,
		`{"op":"create","id":"c","keys":1}`, `{"op":"wait","id":"queued"}`, `{"op":"delete","id":"a"}`, `{"op":"sell"}`,
	}
	want := map[string]uint64{
		"create ok": 1, "create unavailable": 1, "create invalid": 2, "wait waiting": 1, "delete ok": 1, "other invalid": 1,
	}
	m := newMember(t, decideByID)
	m.send(t.Context(), http.MethodPost, batchPath, "["+strings.Join(operations, ",")+"]")
	wantCalls(t, m.API, want)

	a := startAPI(t, decideByID)
	s := openStream(t, a.Addr(), "")
	for _, operation := range operations {
		s.call(operation)
	}
	wantCalls(t, a, want)
}

func TestACallIsCountedAfterItsStreamHasEnded(t *testing.T) {
	a := startAPI(t, func(ctx context.Context, _ *Request) Result {
		<-ctx.Done()
		return Result{Outcome: Unknown}
	})
	s := openStream(t, a.Addr(), "")
	s.send(numbered(1, `{"op":"renew","id":"a"}`))
	awaitStats(t, a, "the call has started", func(s Stats) bool { return s.StreamCalls == 1 })
	s.conn.Close()
	eventually(t, "it is counted", func() bool { return countedCalls(a)["renew canceled"] == 1 })
}

func TestASlowCallSaysWhereItsTimeWent(t *testing.T) {
	inEveryRole(t, func(t *testing.T, start func(func(context.Context, *Request) Result) member) {
		m := start(func(context.Context, *Request) Result {
			<-time.After(2 * time.Second)
			return Result{Outcome: Held, Delays: &Delays{Table: time.Second / 2, Commit: 3 * time.Second / 2}}
		})
		log := logOf(m)
		m.send(t.Context(), http.MethodPut, "/v1/reservations/a", `{"keys":["seat"]}`)
		wantLine(t, log, `"slow call" operation=create client=- id=a result=ok took=2s cause=commit leader=0s forward=0s table=500ms commit=1.5s local=0s`)

		m.SetLeader(Leader{})
		m.send(t.Context(), http.MethodPost, batchPath, `[{"op":"renew","id":"b"}]`)
		wantLine(t, log, "operation=renew client=- id=b result=no_leader took=5s cause=leader leader=5s")

		impatient, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		m.send(impatient, http.MethodDelete, "/v1/reservations/c", "")
		wantLine(t, log, "operation=delete client=- id=c result=canceled took=3s cause=leader leader=3s")
		if _, slow := m.Calls(); slow["commit"] != 1 || slow["leader"] != 2 {
			t.Errorf("got the slow calls %v", slow)
		}
	})
}

func TestAFollowerBlamesForwardingForWhatTheLeaderDoesNotExplain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMember(t, nil)
		m.router = newFollower(t, leaderThat(func(context.Context, *Request) Result {
			<-time.After(2 * time.Second)
			return Result{Outcome: Held}
		})).router
		log := logOf(m)
		m.send(t.Context(), http.MethodGet, "/v1/reservations/a", "")
		wantLine(t, log, "took=2s cause=forward leader=0s forward=2s")
	})
}

func TestALeaderExplainsWhatItsFollowerHasGivenUp(t *testing.T) {
	m := newMember(t, nil)
	log := logOf(m)
	left, leave := context.WithCancel(t.Context())
	leave()
	m.ledger.logForwarded(left, &Request{Op: Create, Client: "shop", ID: "a"}, &Result{Delays: &Delays{Commit: 2 * time.Second}})
	wantLine(t, log, `"slow call from a follower" operation=create client=shop id=a result=canceled took=2s cause=commit`)
	wantCalls(t, m.API, nil)
}

func TestTheRequestedWaitDoesNotCount(t *testing.T) {
	inEveryRole(t, func(t *testing.T, start func(func(context.Context, *Request) Result) member) {
		m := start(keepWaiting)
		log := logOf(m)
		m.send(t.Context(), http.MethodPut, "/v1/reservations/a?wait=20", `{"semaphore":"door"}`)
		calls, _ := m.Calls()
		if c := calls[opCreate]; c.Count != 1 || c.Seconds != 0 || c.Buckets[0.0001] != 1 || log.Len() > 0 {
			t.Errorf("got %+v, and the log %q", c, log)
		}
	})
}

func TestRefusalsAreLoggedAtABoundedRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMember(t, decideByID)
		log := logOf(m)
		refuse := func() { m.send(t.Context(), http.MethodPut, "/v1/reservations/late", `{"keys":["seat"]}`) }
		for range refusalLines + 7 {
			refuse()
		}
		if lines := strings.Count(log.String(), "\n"); lines != refusalLines {
			t.Errorf("got %d lines", lines)
		}
		<-time.After(logPeriod)
		refuse()
		wantLine(t, log, `"call refused" operation=create client=- id=late result=unavailable taken=[seat] omitted=7`)

		m.SetClients([]Client{{Token: []byte("the-token-of-the-shop")}})
		refuse()
		wantCalls(t, m.API, map[string]uint64{"create unavailable": refusalLines + 8, "create unauthorized": 1})
		if log.Len() > 0 {
			t.Errorf("a stranger has written to the log: %s", log)
		}
	})
}

func TestAClusterCountsEachCallWhereItArrives(t *testing.T) {
	leader, follower := startStreamFleet(t)
	openStream(t, leader.HTTP, "").call(`{"op":"create","id":"first","keys":["seat"],"lease_seconds":900}`)
	openStream(t, follower.HTTP, "").call(`{"op":"create","id":"second","keys":["seat"]}`)
	for _, name := range []string{"ticketing_http_calls_total", "ticketing_http_call_duration_seconds_count"} {
		if here, there := metric(t, leader, name), metric(t, follower, name); here != 1 || there != 1 {
			t.Errorf("%s is %v on the leader, and %v on the follower", name, here, there)
		}
	}
	eventually(t, "the follower logs the refusal", func() bool { return strings.Contains(follower.Log(1<<20), "id=second result=unavailable taken=[seat]") })
}

// grantedCall returns a call of a stream that has been granted.
func grantedCall(t testing.TB) *streamCall {
	s := newMember(t, nil).newStream(nil, new(http.Request))
	t.Cleanup(s.end)
	return &streamCall{Context: s.ctx, stream: s, request: &Request{Op: Create}, result: Result{Outcome: Held}}
}

func TestAccountingFitsTheMemoryOfACall(t *testing.T) {
	c := grantedCall(t)
	c.timing.began = time.Hour // so that it is never slow
	if allocations := testing.AllocsPerRun(100, c.record); allocations > 0 {
		t.Errorf("recording a call allocates %v times", allocations)
	}
	if size := unsafe.Sizeof(*c); size > backlogCallBytes {
		t.Errorf("a call has %d bytes, and is charged less", size)
	}
}

func BenchmarkRecordingACall(b *testing.B) {
	c := grantedCall(b)
	c.timing.began = time.Hour
	b.ReportAllocs()
	for b.Loop() {
		c.record()
	}
}
