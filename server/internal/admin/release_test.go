package admin

import (
	"bufio"
	"context"
	"io"
	"log"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

// A stuck key is released by who knows the admin token and names the grant that he has seen, and by nobody else.
func TestReleaseByForce(t *testing.T) {
	src, url := startPages(t)
	stuckSale(&src.tableSource)
	const right = "Authorization: Bearer " + adminToken
	at := url + "/keys/sale%2Fseat-0042/release"
	for _, c := range []struct {
		url, body, token string
		want             int
	}{
		{at, `{"token":43,"why":"x"}`, "", 401}, {at, `{"token":43,"why":"x"}`, "Authorization: Bearer no", 401},
		{at, `{"token":42,"why":"x"}`, right, 409}, {at, `{"token":43}`, right, 400}, {at, `{"why":"x"}`, right, 400}, {at, `{"token":43,"why":" "}`, right, 400},
		{at, `{"token":43,"why":"a\nb"}`, right, 400}, {at, `{"token":"43","why":"x"}`, right, 400}, {at, `{"token":43,"why":"x","force":1}`, right, 400},
		{at, `{"token":-1,"why":"x"}`, right, 400}, {at, "", right, 400}, {at, `{"token":43,"why":"` + strings.Repeat("x", 201) + `"}`, right, 400},
		{at, strings.Repeat(" ", 1<<20), right, 413}, {url + "/keys/sale%2Fseat-0042", `{"token":43,"why":"x"}`, right, 404},
		{url + "/keys/none/release", `{"token":43,"why":"x"}`, right, 409},
	} {
		if code, _, body := ask(t, "POST", c.url, c.body, c.token); code != c.want {
			t.Errorf("%s %.60s %q: %d %s, want %d", c.url, c.body, c.token, code, body, c.want)
		}
	}
	if len(src.notes) > 0 {
		t.Fatalf("%d releases took effect", len(src.notes))
	}
	code, _, body := ask(t, "POST", at, `{"token": 43, "why": "the client is gone"}`, right)
	if code != http.StatusOK || !slices.Equal(src.notes, []string{"127.0.0.1: the client is gone"}) {
		t.Errorf("%d %s, notes %q", code, body, src.notes)
	}
	var k struct{ Token, Waiters uint64 }
	getJSON(t, url+"/keys/sale%2Fseat-0042", &k)
	if k.Token != 3003 || k.Waiters != 199 {
		t.Errorf("after it: %+v, want the next waiter to hold", k)
	}
	if code, _, _ := ask(t, "POST", at, `{"token": 43, "why": "again"}`, right); code != http.StatusConflict {
		t.Errorf("the same again: %d, want 409", code)
	}
}

// The keys . and .. are taken out of paths on their way, and so are named behind them.
func TestKeysThatAreNoPaths(t *testing.T) {
	src, url := startPages(t)
	for i, key := range []string{".", "..", "a b"} {
		src.acquire(time.Second, 1, "web", key)
		named := "?key=" + strings.ReplaceAll(key, " ", "%20")
		var k struct {
			Key   string
			Token int
		}
		if getJSON(t, url+"/keys"+named, &k); k.Key != key || k.Token != i+1 {
			t.Errorf("%q: %+v", key, k)
		}
		body := `{"token":` + strconv.Itoa(k.Token) + `,"why":"x"}`
		if code, _, says := ask(t, "POST", url+"/keys/release"+named, body, "Authorization: Bearer "+adminToken); code != http.StatusOK {
			t.Errorf("release of %q: %d %s", key, code, says)
		}
	}
	if code, _ := get(t, url+"/keys?key="); code != http.StatusNotFound {
		t.Errorf("no key: %d, want 404", code)
	}
}

// The audit names the address that an operator has asked from. A member says it for those whom it has let in, and nobody else may.
func TestWhoHasReleased(t *testing.T) {
	src := &pageSource{}
	src.acquire(time.Second, 1, "web", "asked-here")
	src.acquire(time.Second, 1, "web", "asked-elsewhere")
	p := newPages(t.Context(), src, Config{Log: slog.New(slog.DiscardHandler)})
	release := func(pages http.Handler, key, token string) {
		r := httptest.NewRequest("POST", "http://leader/keys/"+key+"/release", strings.NewReader(`{"token": `+token+`, "why": "gone"}`))
		r.Header.Set("Authorization", "Bearer "+adminToken)
		r.Header.Set(askedBy, "10.9.9.9:1")
		w := httptest.NewRecorder()
		if pages.ServeHTTP(w, r); w.Code != http.StatusOK {
			t.Errorf("%s: %d %s", key, w.Code, w.Body)
		}
	}
	release(p.forOperators(newAccess([]byte(adminToken), []string{"leader"})), "asked-here", "1")
	release(p.forMembers(), "asked-elsewhere", "2")
	if want := []string{"192.0.2.1: gone", "10.9.9.9: gone"}; !slices.Equal(src.notes, want) {
		t.Errorf("notes %q, want %q", src.notes, want)
	}
}

// brokenLeader is another member that leads, and falls in the middle of its answers.
type brokenLeader struct{ pageSource }

func (*brokenLeader) Leads() bool { return false }

func (*brokenLeader) Leader(context.Context) (net.Conn, error) {
	here, there := net.Pipe()
	go func() { // ends with its answer, or when the other side hangs up
		defer there.Close()
		if _, err := http.ReadRequest(bufio.NewReader(there)); err == nil {
			_, _ = io.WriteString(there, "HTTP/1.1 200 OK\r\nContent-Length: 100\r\n\r\n{")
		}
	}()
	return here, nil
}

// The daemon has one log, in the form that its settings say: package http must not write its own beside it.
func TestALeaderThatFallsIsToldToTheLog(t *testing.T) {
	var beside, debug strings.Builder
	log.SetOutput(&beside)
	defer log.SetOutput(os.Stderr)
	own := slog.New(slog.NewTextHandler(&debug, &slog.HandlerOptions{Level: slog.LevelDebug}))
	p := newPages(t.Context(), &brokenLeader{}, Config{Log: own})
	func() {
		defer func() {
			if p := recover(); p != nil && p != http.ErrAbortHandler { // as a server does
				panic(p)
			}
		}()
		p.atLeader(p.keys).ServeHTTP(httptest.NewRecorder(), httptest.NewRequest("GET", "http://leader/keys", nil))
	}()
	if beside.Len() > 0 || !strings.Contains(debug.String(), "unexpected EOF") {
		t.Errorf("beside the log: %q; in the log: %q", beside.String(), debug.String())
	}
}

// A leader that falls after it was asked to release a key may have done so; one that nobody has reached has not.
func TestAReleaseWhoseAnswerIsLost(t *testing.T) {
	for _, c := range []struct {
		source Source
		method string
		code   int
		says   string
	}{
		{&silentLeader{}, "POST", 502, "outcome unknown"}, {&silentLeader{}, "GET", 503, "cannot reach the leader"},
		{&absentLeader{}, "POST", 503, "cannot reach the leader"},
	} {
		p, w := newPages(t.Context(), c.source, Config{Log: slog.New(slog.DiscardHandler)}), httptest.NewRecorder()
		p.atLeader(p.keys).ServeHTTP(w, httptest.NewRequest(c.method, "http://leader/keys/k/release", strings.NewReader("{}")))
		if w.Code != c.code || !strings.Contains(w.Body.String(), c.says) {
			t.Errorf("%T, %s: %d %q, want %d %q", c.source, c.method, w.Code, w.Body, c.code, c.says)
		}
	}
}

// silentLeader is another member that leads, and hangs up on whoever asks.
type silentLeader struct{ brokenLeader }

func (*silentLeader) Leader(context.Context) (net.Conn, error) {
	here, there := net.Pipe()
	go func() { // ends with the request
		_, _ = http.ReadRequest(bufio.NewReader(there)) // whatever it is
		there.Close()
	}()
	return here, nil
}

// absentLeader is one that nobody reaches.
type absentLeader struct{ brokenLeader }

func (*absentLeader) Leader(context.Context) (net.Conn, error) { return nil, io.ErrClosedPipe }
