package httpapi

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ticketing-go/ticketing/internal/testkit/authority"
	"github.com/ticketing-go/ticketing/internal/testkit/slow"
)

var serverTLS = &tls.Config{Certificates: []tls.Certificate{authority.New().Pair("node")}}

func secure(conn net.Conn) *tls.Conn { return tls.Client(conn, &tls.Config{InsecureSkipVerify: true}) }

var wayConfig = Config{Connections: 4, MaxLease: time.Hour, Log: slog.New(slog.DiscardHandler)}

// routesOwner has routes that scripts share, because building them costs far more than a script.
var routesOwner = sync.OnceValue(func() *API {
	a := &API{cfg: wayConfig}
	a.mux = a.routes()
	return a
})

// newWay returns an API that does not accept yet.
func newWay(t *testing.T, secured bool, execute func(context.Context, *Request) Result) *API {
	a := newWayWithoutRoutes(t, secured, execute)
	a.mux = a.routes()
	return a
}

// newWayWithSharedRoutes is newWay for one API at a time, whose requests end before the next call.
func newWayWithSharedRoutes(t *testing.T, secured bool, execute func(context.Context, *Request) Result) *API {
	a := newWayWithoutRoutes(t, secured, execute)
	owner := routesOwner()
	a.mux, a.schemas, a.negotiate = owner.mux, owner.schemas, owner.negotiate
	owner.router, owner.parked, owner.processors, owner.ledger = a.router, a.parked, a.processors, a.ledger // all that routes use
	return a
}

func newWayWithoutRoutes(t *testing.T, secured bool, execute func(context.Context, *Request) Result) *API {
	cfg := wayConfig
	if secured {
		cfg.TLS = serverTLS
	}
	a, err := Listen(cfg, fakeBackend{execute: execute})
	must(t, err)
	must(t, a.bind("127.0.0.1:0"))
	a.SetLeader(Leader{Self: true})
	t.Cleanup(func() { a.Stop(t.Context()) })
	return a
}

// transcript is what a caller and the backend have seen.
type transcript struct {
	mu       sync.Mutex
	stamp    func() string
	stamped  string
	received string
	effects  string
}

// pollTime is how long the backend of a transcript parks a poll.
const pollTime = 20 * time.Millisecond

func (tr *transcript) execute(ctx context.Context, r *Request) Result {
	result := Result{Outcome: Held, Serial: 7, Token: 9, Keys: r.Keys, ExpiresIn: time.Second}
	switch {
	case r.Op == Delete:
		result = Result{Outcome: Done}
	case r.Op == Lookup:
		result = Result{Outcome: Done, States: slices.Repeat([]KeyState{KeyFree}, len(r.Keys))}
	case r.Op == Batch, r.Op == ReadSemaphore, r.Op == ReportLoad:
		result = Result{Outcome: Busy}
	case r.Op == Poll, r.Semaphore != "":
		shortened := *r
		shortened.Wait = min(r.Wait, pollTime)
		result = keepWaiting(ctx, &shortened)
	}
	tr.mu.Lock()
	defer tr.mu.Unlock()
	tr.effects += fmt.Sprintln(tr.stamp(), r.Op, r.ID, r.Serial, r.Keys, r.Semaphore, result.Outcome)
	return result
}

func (tr *transcript) Write(b []byte) (int, error) {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	if now := tr.stamp(); now != tr.stamped {
		tr.received += "\nat " + now + "\n"
		tr.stamped = now
	}
	tr.received += string(b)
	return len(b), nil
}

var (
	responseHeader = regexp.MustCompile(`HTTP/1\.[01] \d{3} .*\r\n(.+\r\n)*?\r\n`)
	date           = regexp.MustCompile(`Date: .* GMT`)
)

// String has every byte that was received, except for the date and the order of header lines.
func (tr *transcript) String() string {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	return tr.effects + responseHeader.ReplaceAllStringFunc(tr.received, func(header string) string {
		lines := strings.Split(date.ReplaceAllString(header, "Date"), "\r\n")
		slices.Sort(lines[1 : len(lines)-2])
		return strings.Join(lines, "\r\n")
	})
}

// halves is an end of a connection in memory, whose directions close separately.
type halves struct {
	net.Conn // is read
	out      net.Conn
}

func (h *halves) Write(b []byte) (int, error)        { return h.out.Write(b) }
func (h *halves) SetWriteDeadline(t time.Time) error { return h.out.SetWriteDeadline(t) }
func (h *halves) CloseWrite() error                  { return h.out.Close() }

func (h *halves) SetDeadline(t time.Time) error {
	h.SetWriteDeadline(t)
	return h.SetReadDeadline(t)
}

func (h *halves) Close() error {
	h.CloseWrite()
	return h.Conn.Close()
}

// memoryListener yields the connections in its channel.
type memoryListener struct {
	net.Listener
	waiting chan net.Conn
	close   func()
}

func (l memoryListener) Accept() (net.Conn, error) {
	if conn, ok := <-l.waiting; ok {
		return conn, nil
	}
	return nil, net.ErrClosed
}

func (l memoryListener) Close() error {
	l.close()
	return nil
}

// dialInMemory replaces the socket of a, which then accepts one connection.
func dialInMemory(a *API, directly bool) net.Conn {
	upNear, upFar := net.Pipe()
	downNear, downFar := net.Pipe()
	waiting := make(chan net.Conn, 1)
	waiting <- &halves{upFar, downFar}
	a.listener.Close()
	a.listener.Listener = memoryListener{a.listener.Listener, waiting, sync.OnceFunc(func() { close(waiting) })}
	a.accept(directly)
	return &halves{downNear, upNear}
}

// playInVirtualTime returns a transcript with the time of each response, effect and close.
func playInVirtualTime(t *testing.T, s script, directly bool) (text string, stats Stats) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		tr := &transcript{stamp: func() string { return time.Since(began).String() }}
		a := newWayWithSharedRoutes(t, s.secured, tr.execute)
		conn := dialInMemory(a, directly)
		if s.secured {
			conn = secure(conn)
			must(t, conn.(*tls.Conn).Handshake())
		}
		var running sync.WaitGroup
		running.Go(func() { // ends when the server closes, at the latest after its idle limit
			io.Copy(tr, conn)
			fmt.Fprint(tr, "closed")
		})
		unsent := make(chan string, len(s.pieces)) // the socket's buffer
		running.Go(func() {                        // ends with the script
			for piece := range unsent {
				io.WriteString(conn, piece)
			}
			if s.leaves {
				conn.(interface{ CloseWrite() error }).CloseWrite()
			}
		})
		for i, piece := range s.pieces {
			<-time.After(s.pauses[i])
			unsent <- piece
			synctest.Wait()
		}
		// With requests in the pipeline, http.Server itself may notice a close earlier or later.
		for seen := "-"; seen != tr.String(); {
			seen = tr.String()
			<-time.After(2*pollTime + time.Microsecond)
		}
		close(unsent)
		running.Wait()
		conn.Close()
		<-time.After(time.Minute) // http.Server lingers after some rejections
		text, stats = tr.String(), a.Stats()
	})
	return text, stats
}

// compareWays fails unless both ways play s alike. It returns the counts of the direct one.
func compareWays(t *testing.T, s script, play func(*testing.T, script, bool) (string, Stats)) Stats {
	t.Helper()
	want, standard := play(t, s, false)
	got, direct := play(t, s, true)
	if got != want {
		same := 0
		for same < min(len(got), len(want)) && got[same] == want[same] {
			same++
		}
		from := max(0, same-200)
		t.Fatalf("TLS %t, leaves %t, pauses %v, pieces %.200q:\ngot  %.500q\nwant %.500q", s.secured, s.leaves, s.pauses, s.pieces, got[from:], want[from:])
	}
	if standard.DirectRequests != 0 || direct.Requests != standard.Requests {
		t.Fatalf("%.200q: the handler ran %+v, and under http.Server %+v", s.pieces, direct, standard)
	}
	return direct
}

func scriptCount() uint64 {
	if !slow.Enabled() {
		return 20
	}
	return 500
}

func TestBothWaysAgreeInVirtualTime(t *testing.T) {
	var direct, standard uint64
	for seed := range scriptCount() {
		random := rand.New(rand.NewPCG(seed, 1))
		text := someRequests(random)
		if seed%3 == 0 {
			text = damage(random, text)
		}
		stats := compareWays(t, newScript(random, text), playInVirtualTime)
		direct += stats.DirectRequests
		standard += stats.Requests - stats.DirectRequests
	}
	if direct < scriptCount()/2 || standard == 0 {
		t.Errorf("the scripts had only %d direct and %d standard requests", direct, standard)
	}
}

func TestBothWaysAgreeOnEachRequest(t *testing.T) {
	for i, request := range slices.Concat(ordinaryRequests, otherRequests) {
		// Each request comes first and second, and the pauses pass the deadline of the one before.
		s := script{pieces: []string{request, request, lastRequest}, pauses: []time.Duration{time.Second, time.Minute, time.Minute}}
		stats := compareWays(t, s, playInVirtualTime)
		if i < len(ordinaryRequests) && stats.DirectRequests != 3 && !strings.HasSuffix(request, "\r\n\r\n\r\n") {
			t.Errorf("%.100q: got %+v, want 3 direct requests", request, stats)
		}
	}
}

func TestBothWaysHaveTheSameTimeLimits(t *testing.T) {
	const most = readTimeout - time.Second
	chunked := bare(putA, "Transfer-Encoding: chunked")
	for _, secured := range []bool{false, true} {
		for _, c := range []struct {
			pieces []string
			pauses []time.Duration
			ending string
		}{
			{nil, nil, "at 5s\nclosed"},
			{[]string{rawPut}, []time.Duration{most}, "at 5s\nclosed"},
			{[]string{chunked}, []time.Duration{most}, "at 5s\nHTTP/1.1 408"},
			{[]string{rawPut, "Content-Length: 9\r\n\r\n"}, []time.Duration{0, most}, "at 5s\nHTTP/1.1 408"},
			{[]string{bare(getA)}, []time.Duration{0}, "at 2m0s\nclosed"},
			{[]string{bare(getA), "GET"}, []time.Duration{0, time.Minute}, "at 2m0s\nclosed"},
			{[]string{bare(getA), rawPut, chunked[len(rawPut):]}, []time.Duration{0, time.Minute, most}, "at 1m5s\nHTTP/1.1 408"},
			{[]string{bare("HEAD /readyz"), rawPut}, []time.Duration{0, time.Minute}, "at 1m5s\nclosed"},
		} {
			s := script{secured: secured, pieces: c.pieces, pauses: c.pauses}
			compareWays(t, s, playInVirtualTime)
			if got, _ := playInVirtualTime(t, s, true); !strings.Contains(got, c.ending) {
				t.Errorf("%q: got %q, want %q", c.pieces, got, c.ending)
			}
		}
	}
}

func TestBothWaysDropACallerThatDoesNotRead(t *testing.T) {
	for _, directly := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			conn := dialInMemory(newWay(t, false, keepWaiting), directly)
			began := time.Now()
			io.WriteString(conn, bare("GET /v1/openapi.json"))
			io.WriteString(conn, strings.Repeat(lastRequest, 1000)) // blocks until the server closes
			if waited := time.Since(began); waited != writeTimeout {
				t.Errorf("directly %t: closed after %v, want %v", directly, waited, writeTimeout)
			}
		})
	}
}

// playOnSockets ignores pauses. The script must end its connection.
func playOnSockets(t *testing.T, s script, directly bool) (string, Stats) {
	tr := &transcript{stamp: func() string { return "" }}
	a := newWay(t, s.secured, tr.execute)
	a.accept(directly)
	defer a.Stop(t.Context())
	conn := net.Conn(sendRaw(t, a, ""))
	if s.secured {
		conn = secure(conn)
	}
	defer conn.Close()
	go func() { // ends with the connection
		for _, piece := range s.pieces {
			io.WriteString(conn, piece)
		}
	}()
	io.Copy(tr, conn) // a reset may follow a rejection
	return tr.String(), a.Stats()
}

func TestBothWaysAgreeOnSockets(t *testing.T) {
	for seed := range scriptCount() / 4 {
		random := rand.New(rand.NewPCG(seed, 2))
		// A reset would discard a long response that is still on its way.
		text := strings.ReplaceAll(someRequests(random), descriptionPath, readinessPath)
		compareWays(t, newScript(random, text+lastRequest), playOnSockets)
	}
}

func FuzzBothWays(f *testing.F) {
	const most = maxHeaderBytes + 4<<10 // beyond it, http.Server's limit depends on how bytes arrive
	for i, request := range slices.Concat(ordinaryRequests, otherRequests) {
		if slow.Enabled() && len(request) < 1000 {
			f.Add(uint64(i), ordinaryRequests[0]+request+lastRequest)
		}
	}
	f.Add(uint64(0), lastRequest)
	f.Fuzz(func(t *testing.T, seed uint64, text string) {
		compareWays(t, newScript(rand.New(rand.NewPCG(seed, 3)), text[:min(len(text), most)]), playInVirtualTime)
	})
}
