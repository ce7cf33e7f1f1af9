package httpapi

import (
	"errors"
	"io"
	"net"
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

func TestAPollFindsInputAndItsEnd(t *testing.T) {
	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	must(t, err)
	defer listener.Close()
	caller := dialPlain(t, listener.Addr().String())
	socket, err := listener.Accept()
	must(t, err)
	defer socket.Close()
	a, conn, b := &API{started: time.Now()}, rawio.Wrap(socket), make([]byte, 8)

	var p poller
	if n, err := p.poll(a, conn, b); n != 0 || err != nil {
		t.Fatalf("without input, got %d bytes and %v", n, err)
	}
	_, err = io.WriteString(caller, "GET ")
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

// A connection that polled for ever could keep Go from noticing the other one.
func TestBusyPollingAnswersEveryConnection(t *testing.T) {
	a := startAPI(t, grantAll)
	lone, other := openStream(t, a.Addr(), ""), openStream(t, a.Addr(), "")
	single := newClient(t, a.Addr())
	for range 10 {
		for range 4 * busypoll.LockstepReads {
			single.do("GET /v1/reservations/a").want(200)
		}
		for i := range 8 * busypoll.LockstepReads {
			if i == 4*busypoll.LockstepReads {
				other.send(numbered(1, `{"op":"read","id":"b"}`))
			}
			if got := lone.call(`{"op":"read","id":"a"}`); got["state"] != "held" {
				t.Fatalf("got %v", got)
			}
		}
		other.expect("1 200 held")
	}
}
