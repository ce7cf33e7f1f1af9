package httpapi

import (
	"errors"
	"io"
	"net"
	"runtime"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/busypoll"
	"github.com/ticketing-go/ticketing/internal/rawio"
)

// pattern is how the requests of a connection arrive.
type pattern struct {
	gap, work time.Duration // from a reply to the next request, and from a request to its reply
	replies   int
	isAlone   bool
}

// play returns the share of 10,000 requests that were polled for, and the longest time without a sleep.
func (c pattern) play() (share float64, awake time.Duration) {
	const requests = 10_000
	p := poller{isAlone: c.isAlone}
	polls := 0
	for range requests {
		now := p.arrived + c.work
		isPolled := p.shouldPoll(c.replies, now)
		awake = max(awake, now-p.woke)
		p.arrived = now + c.gap
		if isPolled {
			polls++
		} else {
			p.woke = p.arrived
		}
	}
	return float64(polls) / requests, awake
}

func TestOnlyALoneCallerInLockstepIsPolled(t *testing.T) {
	const quick = 30 * time.Microsecond
	for name, c := range map[string]pattern{
		"a slow caller":                {time.Millisecond, quick, 1, true},
		"one of several connections":   {quick, quick, 1, false},
		"a stream with many callers":   {quick, quick, 16, true},
		"a stream with an open call":   {quick, quick, 0, true},
		"responses that wait for disk": {quick, time.Millisecond, 1, true},
	} {
		if share, _ := c.play(); share != 0 {
			t.Errorf("%s: polled for %.3f of the requests, want none", name, share)
		}
	}
	share, awake := pattern{quick, quick, 1, true}.play()
	if share < 0.9 || awake > maxAwake+2*quick {
		t.Errorf("a lone caller was polled for %.3f of its requests, and for up to %v without a sleep", share, awake)
	}
}

// connected returns both ends of a connection.
func connected(t *testing.T) (caller, conn net.Conn) {
	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	must(t, err)
	defer listener.Close()
	caller = dialPlain(t, listener.Addr().String())
	t.Cleanup(func() { caller.Close() })
	socket, err := listener.Accept()
	must(t, err)
	t.Cleanup(func() { socket.Close() })
	return caller, rawio.Wrap(socket)
}

func TestPollsAndOrdinaryReadsAlternateUntilAnotherCallerSpeaks(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(2))
	caller, conn := connected(t)
	a := &API{cfg: Config{BusyPoll: true}, started: time.Now()}
	var p poller
	isPolled := func() bool {
		_, err := io.WriteString(caller, "x")
		must(t, err)
		_, err = p.read(a, conn, make([]byte, 1), 1)
		must(t, err)
		return p.woke != p.arrived
	}
	for _, want := range []bool{true, false, true} {
		for deadline := time.Now().Add(patience); isPolled() != want; {
			if time.Now().After(deadline) {
				t.Fatalf("polled is never %v", want)
			}
		}
	}
	a.endLockstep()
	isPolled() // notices the other caller
	for range busypoll.LockstepReads {
		if isPolled() {
			t.Fatal("polling goes on after another caller")
		}
	}
}

func TestAPollFindsInputAndItsEnd(t *testing.T) {
	caller, conn := connected(t)
	a, b := &API{started: time.Now()}, make([]byte, 8)

	var p poller
	if n, err := p.poll(a, conn, b); n != 0 || err != nil {
		t.Fatalf("without input, got %d bytes and %v", n, err)
	}
	_, err := io.WriteString(caller, "GET ")
	must(t, err)
	must(t, caller.Close())
	eventually(t, "the input is found", func() bool {
		n, _ := p.poll(a, conn, b)
		return string(b[:n]) == "GET "
	})
	eventually(t, "the end is found", func() bool {
		_, err := p.poll(a, conn, b)
		return errors.Is(err, io.EOF)
	})
}

func TestALoneCallerDoesNotStarveAnother(t *testing.T) {
	a := startAPI(t, grantAll)
	lone, other := openStream(t, a.Addr(), ""), openStream(t, a.Addr(), "")
	read := func() {
		if got := lone.call(`{"op":"read","id":"a"}`); got["state"] != "held" {
			t.Fatalf("got %v", got)
		}
	}
	for range 10 {
		for range 4 * busypoll.LockstepReads {
			read()
		}
		other.send(numbered(1, `{"op":"read","id":"b"}`))
		answered := make(chan error, 1) // the goroutine must not outlive a failed test
		go func() {                     // ends with the reply, or the deadline of the connection
			_, err := other.in.Peek(1)
			answered <- err
		}()
		for len(answered) == 0 {
			read()
		}
		must(t, <-answered)
		other.expect("1 200 held")
	}
}
