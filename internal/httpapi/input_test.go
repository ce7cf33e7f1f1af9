package httpapi

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"reflect"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/ticketing-go/ticketing/internal/testkit/slow"
)

func unreachable(t *testing.T) func(context.Context, *Request) Result {
	return func(_ context.Context, r *Request) Result {
		t.Errorf("the backend received %+v", r)
		return Result{Outcome: Busy}
	}
}

func keysBody(n int) string {
	keys := make([]string, n)
	for i := range keys {
		keys[i] = fmt.Sprintf(`"%0128d"`, i)
	}
	return `{"keys":[` + strings.Join(keys, ",") + `]}`
}

func TestBadInputNamesTheFieldAndChangesNothing(t *testing.T) {
	c := newClient(t, startAPI(t, unreachable(t)).Addr())
	for _, bad := range []struct {
		request string
		status  int
		names   string
	}{
		{`PUT a`, 400, "body"},
		{`PUT a keys=seat`, 400, "body"},
		{`PUT a {"keys":["k"]}{}`, 400, "body"},
		{"PUT a {\"keys\":[\"\xff\"]}", 400, "UTF-8"},
		{`PUT a {"keys":["\ud800"]}`, 400, "surrogate"},
		{`PUT a {"keys":["\udc00\ud800"]}`, 400, "surrogate"},
		{`PUT a {"keys":["\ud800"],"keys":["k"]}`, 400, "surrogate"},
		{`PUT a {"keys":["\ud800"]}{}`, 400, "body"},
		{"PUT a {\"keys\":[\"\xff\"],}", 400, "body"},
		{`PUT a {"keys":["k"]`, 400, "body"},
		{`PUT a null`, 422, "body"},
		{`PUT a {}`, 422, "keys and semaphore"},
		{`PUT a {"keys":["k"],"semaphore":"s"}`, 422, "keys and semaphore"},
		{`PUT a {"keys":[]}`, 422, "body.keys"},
		{`PUT a {"keys":[null]}`, 422, "body.keys[0]"},
		{`PUT a {"keys":["k","a b"]}`, 422, "body.keys[1]"},
		{`PUT a {"keys":["k\n"]}`, 422, "body.keys[0]"},
		{`PUT a {"keys":["k","j","k"]}`, 422, "duplicate"},
		{`PUT a {"keys":["k"],"Keys":["a b"]}`, 422, "body.Keys"},
		{`PUT a {"keys":["k"],"lease_seconds":9999,"lease_seconds":null}`, 422, "body.lease_seconds"},
		{`PUT a {"semaphore":"a b","\u0073emaphore" :null}`, 422, "body.semaphore"},
		{`PUT a {"keys":["` + strings.Repeat("é", 65) + `"]}`, 422, "128 bytes"},
		{`PUT a {"semaphore":"` + strings.Repeat("é", 61) + `"}`, 422, "120 bytes"},
		{`PUT a ` + keysBody(17), 422, "body.keys"},
		{`PUT a {"keys":["k"],"lease":60}`, 422, "body.lease"},
		{`PUT a {"keys":["k"],"lease_seconds":0}`, 422, "body.lease_seconds"},
		{`PUT a {"keys":["k"],"lease_seconds":1.5}`, 422, "body.lease_seconds"},
		{`PUT a {"keys":["k"],"lease_seconds":1801}`, 422, "1800"},
		{`PUT a {"keys":["k"],"claim_seconds":1801}`, 422, "body.claim_seconds"},
		{`PUT a {"keys":["k"],"idle_seconds":1e30}`, 422, "body.idle_seconds"},
		{`PUT a {"` + strings.Repeat("x", 100_000) + `":1}`, 422, "unexpected property"},
		{`PUT a ` + strings.Repeat("[", 100_000), 422, "too many values"},
		{`POST a/renew {"lease_seconds":1801}`, 422, "body.lease_seconds"},
		{`POST a/wait?wait=31`, 422, "query.wait"},
		{`POST a/wait?wait=NaN`, 422, "query.wait"},
		{`POST a/wait {"wait":30}`, 422, "body"},
		{`DELETE a {"serial":"1"}`, 422, "body"},
		{`DELETE a?serial=`, 422, "query.serial"},
		{`DELETE a?serial=0`, 422, "query.serial"},
		{`DELETE a?serial=1&serial=2`, 422, "query.serial"},
		{`DELETE a?seriall=1`, 422, "query.seriall"},
		{`DELETE a?serial=%zz`, 400, "query"},
		{`GET a%20b`, 422, "path.id"},
		{`GET a%2Fb`, 422, "path.id"},
		{`GET a%0A`, 422, "path.id"},
		{`GET %C3%A9`, 422, "path.id"},
		{`GET %2E`, 422, "path.id"},
		{`DELETE %2E%2E`, 422, "path.id"},
		{`PATCH a`, 400, "body"},
		{`PATCH a {}`, 422, "keys"},
		{`PATCH a {"keys":[]}`, 422, "body.keys"},
		{`PATCH a {"keys":["k","k"]}`, 422, "duplicate"},
		{`PATCH a {"keys":["k"],"lease_seconds":5}`, 422, "body.lease_seconds"},
		{`PATCH a?wait=1 {"keys":["k"]}`, 422, "query.wait"},
		{`PATCH a ` + keysBody(17), 422, "body.keys"},
		{`GET /v1/semaphores/a%20b`, 422, "path.name"},
		{`GET /v1/semaphores/` + strings.Repeat("a", 121), 422, "120 bytes"},
		{`GET /v1/semaphores/`, 404, "unknown_route"},
		{`POST /readyz`, 405, "method_not_allowed"},
		{`GET ` + strings.Repeat("a", 129), 422, "path.id"},
		{`POST /v1/keys/lookup ` + keysBody(1001), 422, "body.keys"},
		{`POST a`, 405, "method_not_allowed"},
		{`POST a keys=seat`, 405, "method_not_allowed"},
		{`GET /v2`, 404, "unknown_route"},
		{`POST /v1/reservations//wait`, 404, "unknown_route"},
	} {
		c.do(bad.request).want(bad.status, bad.names)
	}
}

func TestAKeyWithALineBreakIsAcceptedOnlyWhileInUse(t *testing.T) {
	states := map[string]KeyState{"held\r": KeyHeld, "queued\r": KeyQueued, "new\r": KeyFree}
	c := newClient(t, startAPI(t, func(_ context.Context, r *Request) Result {
		if r.Op != Lookup {
			return Result{Outcome: Held}
		}
		found := Result{Outcome: Done}
		for _, k := range r.Keys {
			found.States = append(found.States, states[k])
		}
		return found
	}).Addr())
	c.do(`PUT a {"keys":["held\r","new\r"]}`).want(422, "body.keys", `new\\r`, "line break")
	c.do(`PUT a {"keys":["held\r","queued\r","plain"]}`).want(200)
	c.do(`POST /v1/keys/lookup {"keys":["new\r"]}`).want(200, "free")
}

func TestRequestsAreNormalized(t *testing.T) {
	seen := make(chan *Request, 1)
	c := newClient(t, startAPI(t, func(_ context.Context, r *Request) Result {
		seen <- r
		return Result{Outcome: Held, Token: 1<<64 - 2, ExpiresIn: 1999999 * time.Microsecond}
	}).Addr())
	want := &Request{Op: Create, Client: "-", ID: "a", Timeout: leaderWait, Keys: []string{"k", "😀"}, Lease: 30 * time.Second, Idle: 300 * time.Second, Claim: 30 * time.Second, CallerSeen: &Clock{}}
	for _, body := range []string{
		`{"keys":["k","😀"]}`,
		`{"keys":["\ud83d\ude00","k"],"semaphore":null,"queue":false,"lease_seconds":30.0,"idle_seconds":300,"claim_seconds":null}`,
	} {
		c.do("PUT a "+body).want(200, `"token":"18446744073709551614"`, `"expires_in_seconds":1.999`)
		if got := <-seen; !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %+v, want %+v", body, got, want)
		}
	}
	c.do(`PUT a?wait=1 {"keys":["k"]}`).want(200)
	if got := <-seen; !got.Patient {
		t.Error("a PUT that waits is not patient")
	}
	for _, request := range []string{`POST a/wait?%73erial=5`, `POST a/wait?serial=5 {}`, `POST a/renew?serial=5`} {
		c.do(request).want(200)
		if got := <-seen; got.Serial != 5 {
			t.Errorf("%s: got serial %d", request, got.Serial)
		}
	}
}

func sendRaw(t *testing.T, a *API, text string) *net.TCPConn {
	conn, err := net.DialTCP("tcp", nil, a.listener.Addr().(*net.TCPAddr))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	_ = conn.SetDeadline(time.Now().Add(patience))
	_, _ = io.WriteString(conn, text) // the server may respond before it has read everything
	return conn
}

func wantRawStatus(t *testing.T, conn net.Conn, status int) {
	t.Helper()
	if line, err := bufio.NewReader(conn).ReadString('\n'); !strings.HasPrefix(line, fmt.Sprint("HTTP/1.1 ", status)) {
		t.Errorf("got %q, %v, want %d", line, err, status)
	}
}

const rawPut = "PUT /v1/reservations/a HTTP/1.1\r\nHost: localhost\r\n"

func TestOversizedAndTruncatedRequests(t *testing.T) {
	a := startAPI(t, unreachable(t))
	wantRawStatus(t, sendRaw(t, a, rawPut+"Content-Length: 262145\r\n\r\n"), 413)
	wantRawStatus(t, sendRaw(t, a, rawPut+"Transfer-Encoding: chunked\r\n\r\n40001\r\n"+strings.Repeat(" ", maxBodyBytes+1)+"\r\n"), 413)
	wantRawStatus(t, sendRaw(t, a, rawPut+"Transfer-Encoding: chunked\r\n\r\nzz\r\n"), 400)
	wantRawStatus(t, sendRaw(t, a, rawPut+"Cookie: "+strings.Repeat("x", 2*maxHeaderBytes)+"\r\n\r\n"), 431)
	truncated := sendRaw(t, a, rawPut+"Content-Length: 99\r\n\r\n"+`{"keys":["k"]}`)
	_ = truncated.CloseWrite()
	wantRawStatus(t, truncated, 400)
	eventually(t, "no slot is leaked", func() bool { return len(a.largeBodies) == 0 })
}

func TestSlowRequestsTimeOutButLongPollsDoNot(t *testing.T) {
	slow.Test(t) // waits for the read timeout
	t.Parallel()
	a := startAPI(t, unreachable(t))
	poll := newClient(t, startAPI(t, keepWaiting).Addr()).start(`PUT a?wait=6 {"semaphore":"s"}`)
	headers := sendRaw(t, a, rawPut)
	wantRawStatus(t, sendRaw(t, a, rawPut+"Content-Length: 99\r\n\r\n{"), 408)
	if _, err := io.ReadAll(headers); err != nil {
		t.Errorf("a connection with unfinished headers stays open: %v", err)
	}
	(<-poll).want(202, `"poll_after_seconds":10`)
}

func TestLargeBodiesShareABudget(t *testing.T) {
	t.Parallel()
	a := startAPI(t, keepWaiting)
	c, large := newClient(t, a.Addr()), `PUT a {"semaphore":"s"}`+strings.Repeat(" ", smallBodyBytes)
	for range maxLargeBodies {
		a.largeBodies.tryTake()
	}
	c.do(large).want(429)
	c.do(`PUT a {"semaphore":"s"}`).want(202)
	a.largeBodies.release()
	c.do(large).want(202)
}

func TestIdleConnectionsDoNotLockOutClients(t *testing.T) {
	a := startAPI(t, keepWaiting)
	for range 2 * a.cfg.Connections {
		sendRaw(t, a, "PUT /v1")
	}
	newClient(t, a.Addr()).do("GET a").want(202)
}

// FuzzCreate checks that no request causes a 5xx, and that only valid terms reach the backend.
func FuzzCreate(f *testing.F) {
	f.Add("wait=1", []byte(`{"keys":["b","\ud83d\ude00\\"],"lease_seconds":60,"queue":true}`))
	f.Add("", []byte(`{"semaphore":"door","idle_seconds":1,"claim_seconds":null}`))
	var seen *Request
	a := startAPI(f, func(_ context.Context, r *Request) Result {
		if r.Op == Lookup {
			return Result{Outcome: Done, States: []KeyState{KeyFree}}
		}
		seen = r
		return Result{Outcome: Held}
	})
	f.Fuzz(func(t *testing.T, query string, body []byte) {
		w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodPut, "http://localhost/v1/reservations/a", bytes.NewReader(body))
		seen, r.URL.RawQuery = nil, query
		a.serve(w, r)
		if w.Code >= 500 || (w.Code == 200) != (seen != nil) {
			t.Fatalf("got %d %s, and the backend %+v", w.Code, w.Body, seen)
		}
		if seen == nil {
			return
		}
		valid := len(seen.Keys) <= maxKeys && min(seen.Lease, seen.Claim, seen.Idle) >= time.Second && max(seen.Lease, seen.Claim) <= a.cfg.MaxLease
		previous := ""
		for _, k := range seen.Keys {
			valid, previous = valid && k > previous && len(k) <= maxKeyBytes && utf8.ValidString(k) && !strings.ContainsAny(k, " \r\n"), k
		}
		if !valid {
			t.Fatalf("the backend received %+v", seen)
		}
	})
}
