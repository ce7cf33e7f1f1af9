package httpapi

import (
	"bufio"
	"context"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// tlsWay is a way in which a node serves a TLS connection.
type tlsWay struct {
	standard bool   // as in Config
	first    string // the request after which the connection is served in this way
}

var tlsWays = map[string]tlsWay{
	"directly":        {first: bare("GET /readyz")},
	"taken over":      {first: bare("GET /readyz", "Connection: x")},
	"HTTP_DIRECT=off": {first: bare("GET /readyz"), standard: true},
}

func (w tlsWay) start(t *testing.T, execute func(context.Context, *Request) Result) *API {
	a := newWay(t, true, execute)
	a.cfg.Standard = w.standard
	a.Serve()
	return a
}

// acquisitions are the requests that must not take effect after their caller has left.
var acquisitions = map[string]string{
	"PUT":         withBody(putA, someKey),
	"chunked PUT": bare(putA, "Transfer-Encoding: chunked") + "e\r\n" + someKey + "\r\n0\r\n\r\n",
	"PATCH":       withBody("PATCH /v1/reservations/a", someKey),
	"batch":       withBody("POST /v1/batch", `[{"op":"create","id":"a","keys":["k"]}]`),
}

// corkedConn collects what is written while it is corked, so that all of it arrives at once.
type corkedConn struct {
	net.Conn
	corked bool
	held   []byte
}

func (c *corkedConn) Write(b []byte) (int, error) {
	if !c.corked {
		return c.Conn.Write(b)
	}
	c.held = append(c.held, b...)
	return len(b), nil
}

// dialCorked returns a TLS connection that has completed the request first.
func dialCorked(t *testing.T, a *API, first string) (*tls.Conn, *corkedConn) {
	socket := &corkedConn{Conn: sendRaw(t, a, "")}
	conn := secure(socket)
	io.WriteString(conn, first)
	wantResponse(t, conn, 200, false)
	socket.corked = true
	return conn, socket
}

// leaveWithAlert closes as Python's asyncio does: it sends an alert, but no FIN.
func leaveWithAlert(t *testing.T, conn *tls.Conn) {
	must(t, conn.CloseWrite())
	must(t, conn.SetWriteDeadline(time.Time{}))
}

// withOneThread keeps the goroutine that reads ahead from running before the handler blocks.
func withOneThread(t *testing.T) {
	before := runtime.GOMAXPROCS(1)
	t.Cleanup(func() { runtime.GOMAXPROCS(before) })
}

func TestATLSCallerThatLeftBeforeItsRequestWasReadGetsNothing(t *testing.T) {
	withOneThread(t)
	var executed atomic.Int32
	execute := func(context.Context, *Request) Result {
		executed.Add(1)
		return Result{Outcome: Busy}
	}
	for way, w := range tlsWays {
		a := w.start(t, execute)
		for name, request := range acquisitions {
			for _, pipelined := range []string{"", bare("GET /readyz", "X: "+strings.Repeat("x", 6000))} {
				conn, socket := dialCorked(t, a, w.first)
				io.WriteString(conn, request)
				io.WriteString(conn, pipelined)
				leaveWithAlert(t, conn)
				socket.Conn.Write(socket.held)
				io.Copy(io.Discard, conn)
				if executed.Swap(0) > 0 {
					t.Errorf("%s: a %s with %d bytes behind it was executed", way, name, len(pipelined))
				}
			}
		}
	}
}

// An overtaken request is checked again, while a goroutine is already waiting for input.
func TestATLSCallerThatLeftWhileItWasOvertakenGetsNothing(t *testing.T) {
	withOneThread(t)
	var executed atomic.Int32
	sockets := make(chan *corkedConn, 1) // of the current request
	execute := func(ctx context.Context, _ *Request) Result {
		if executed.Add(1) > 1 {
			return Result{Outcome: Busy}
		}
		ctx.Done()
		runtime.Gosched()
		socket := <-sockets
		socket.Conn.Write(socket.held)
		return Result{Outcome: Overtaken}
	}
	for way, w := range tlsWays {
		a := w.start(t, execute)
		for name, request := range acquisitions {
			conn, socket := dialCorked(t, a, w.first)
			io.WriteString(conn, request)
			sent := socket.held
			socket.held = nil
			leaveWithAlert(t, conn)
			sockets <- socket
			socket.Conn.Write(sent)
			io.Copy(io.Discard, conn)
			if n := executed.Swap(0); n != 1 {
				t.Errorf("%s: a %s was executed %d times, want once", way, name, n)
			}
		}
	}
}

func TestATLSCallerThatPipelinesGetsEveryResponse(t *testing.T) {
	const requests = 40 // with their padding, more than is read ahead
	execute := (&transcript{stamp: func() string { return "" }}).execute
	for way, w := range tlsWays {
		a := w.start(t, execute)
		conn, socket := dialCorked(t, a, w.first)
		for range requests {
			io.WriteString(conn, withBody(putA, someKey+strings.Repeat(" ", 1000)))
		}
		socket.Conn.Write(socket.held)
		responses := bufio.NewReader(conn)
		for i := range requests {
			r, err := http.ReadResponse(responses, nil)
			must(t, err)
			io.Copy(io.Discard, r.Body)
			if r.StatusCode != http.StatusOK {
				t.Fatalf("%s: request %d got %s", way, i, r.Status)
			}
		}
		if direct := a.Stats().DirectRequests; w.standard && direct > 0 {
			t.Errorf("%s: %d requests bypassed http.Server", way, direct)
		}
	}
}
