package httpapi

import (
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"
)

// repeatedCalls returns the lines of that many calls.
func repeatedCalls(count int, operation string) string {
	var lines strings.Builder
	for n := range count {
		fmt.Fprintln(&lines, numbered(n+1, operation))
	}
	return lines.String()
}

// readAhead returns a stream that has read as much of input as it may, and whether that was all.
func readAhead(t *testing.T, a *API, input string, hasOverflowed bool) (*stream, bool) {
	s := a.newStream(nil, new(http.Request))
	t.Cleanup(s.end)
	s.input.hasOverflowed = hasOverflowed
	unread := strings.NewReader(input)
	s.receiveAll(unread.Read)
	return s, unread.Len() == 0 && s.hasRoom()
}

func TestFloodsLeaveRoomForAnotherStream(t *testing.T) {
	flood := repeatedCalls(2*maxStreamCalls, `{"op":"read"}`)
	burst := repeatedCalls(3000, `{"op":"create","id":"a","keys":["k"]}`)
	for floods, haveOverflowed := range map[int]bool{4: false, 400: true} {
		a := startAPI(t, grantAll)
		for range floods {
			readAhead(t, a, flood, haveOverflowed)
		}
		if _, isComplete := readAhead(t, a, burst, false); !isComplete {
			t.Errorf("beside %d floods, a burst does not fit", floods)
		}
		if used := a.backlogBytes.Load(); used > sharedBacklogBytes {
			t.Errorf("%d floods are charged %d bytes", floods, used)
		}
	}
}

func TestAStreamWithoutSharedRoomReadsLittleAhead(t *testing.T) {
	a := startAPI(t, grantAll)
	a.backlogBytes.Store(sharedBacklogBytes)
	s, _ := readAhead(t, a, repeatedCalls(10000, `{`), false)
	if s.input.bytes > 4*ownBacklogBytes {
		t.Errorf("the backlog is charged %d bytes", s.input.bytes)
	}
}

func TestInputBeyondTheRoomIsKeptForLater(t *testing.T) {
	const calls = 100
	a := startAPI(t, grantAll)
	s := a.newStream(nil, new(http.Request))
	defer s.end()
	input := strings.NewReader(repeatedCalls(calls, `{"op":"read"}`))
	s.receive(func(b []byte) (int, error) {
		a.backlogBytes.Store(sharedBacklogBytes)
		return input.Read(b)
	})
	if len(s.input.backlog) >= calls/2 {
		t.Errorf("%d calls were taken without room", len(s.input.backlog))
	}
	a.backlogBytes.Store(0)
	s.receiveAll(input.Read)
	if len(s.input.backlog) != calls {
		t.Errorf("%d calls have arrived, want %d", len(s.input.backlog), calls)
	}
}

// deadlineConn reports each read deadline. It has no input.
type deadlineConn struct {
	net.Conn
	onDeadline func(time.Time)
}

func (c *deadlineConn) SetReadDeadline(at time.Time) error {
	c.onDeadline(at)
	return nil
}

// The unread input may have the cancellation of a creation, however much room other streams have freed since the last read.
func TestRoomThatIsFreedAfterReadingDoesNotCompleteTheBacklog(t *testing.T) {
	a := startAPI(t, grantAll)
	s := a.newStream(nil, new(http.Request))
	defer s.end()
	s.conn = &deadlineConn{onDeadline: func(at time.Time) {
		if at.Equal(s.closesAt) { // the wait for withheld input is over
			a.backlogBytes.Store(0)
		}
	}}
	s.input.early = []byte(repeatedCalls(1000, `{"op":"read"}`))
	s.input.sinceThen = withheldBytes
	s.input.caughtUp = time.Time{}
	a.backlogBytes.Store(sharedBacklogBytes)
	if s.catchUp() {
		t.Errorf("the backlog counts as complete with %d bytes unread", len(s.input.early))
	}
}

func TestAStreamThatHoldsScarceRoomEndsIfItsClientDoesNotRead(t *testing.T) {
	a, _ := Embed(Config{Connections: 40, MaxLease: time.Minute, Log: slog.New(slog.DiscardHandler)}, fakeBackend{execute: grantAll})
	defer a.Stop(t.Context())
	a.stalledWrite = time.Millisecond
	a.backlogBytes.Store(scarceBacklogBytes)
	const calls = 10 * OpsPerTurn
	deaf := pipeStream(t, a, calls)
	awaitStats(t, a, "the backlog is gone", func(s Stats) bool { return s.StreamCalls == calls })
	if used := a.backlogBytes.Load(); used != scarceBacklogBytes {
		t.Errorf("%d bytes are charged", used)
	}
	deaf.expectEnd()
}
