package load

import (
	"bytes"
	"io"
	"net"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/load/frames"
)

// arrivals is a Player whose actors each acquire once.
type arrivals struct{ *Crowd }

func (a arrivals) Due(actor int)      { a.Acquire(actor, 0, 1, 1) }
func (arrivals) Answered(int, Answer) {}

// unanswered returns a started crowd whose actors are all due, on a server that reads their resumable acquires and never replies.
func unanswered(t *testing.T, conns, actors int) *Crowd {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	go func() { // ends with the listener
		for {
			stream, err := l.Accept()
			if err != nil {
				return
			}
			go func() { // ends with the crowd's connection
				_, _ = io.Copy(io.Discard, stream)
				_ = stream.Close()
			}()
		}
	}()
	target := Target{Addr: l.Addr().String(), Greet: func(net.Conn) error { return nil }}
	c, err := NewCrowd(target, conns, actors, []string{"key"}, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	c.backlog.unsent = make([][]int32, conns)
	c.Play(arrivals{c})
	for actor := range actors {
		c.Later(0, actor)
	}
	if err := c.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	return c
}

func step(t *testing.T, c *Crowd, timeout time.Duration) {
	t.Helper()
	if err := c.Step(timeout); err != nil {
		t.Fatal(err)
	}
}

// One Step writes to each of these connections once.
func TestDueAcquiresShareAWrite(t *testing.T) {
	const conns = 10
	for due, want := range map[int]uint32{1: 1, 7: 7, 2 * connWindow: connWindow} {
		c := unanswered(t, conns, conns*due)
		step(t, c, 0)
		for _, k := range c.conns {
			if k.line.sent != want {
				t.Errorf("of %d due acquires, connection %d sent %d, want %d", due, k.index, k.line.sent, want)
			}
		}
		if c.Queued() != 0 || c.Unconfirmed() != conns*int(want) {
			t.Errorf("%d are queued and %d unconfirmed, though the server has confirmed none", c.Queued(), c.Unconfirmed())
		}
	}
}

func TestBurstLeavesNoWriteBuffer(t *testing.T) {
	c := unanswered(t, 1, connWindow)
	c.start = c.start.Add(-2 * time.Second) // a sweep is due
	step(t, c, 0)
	if k := c.conns[0]; k.line.sent != connWindow || cap(k.out) != 0 {
		t.Errorf("%d were sent, and a buffer of %d bytes is left", k.line.sent, cap(k.out))
	}
}

func TestStartEndsAPauseOfTheEarlierClock(t *testing.T) {
	c := unanswered(t, 1, 1)
	c.backlog.pausedUntil = time.Hour
	if err := c.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	step(t, c, 0)
	if c.UnderWay() != 1 {
		t.Error("the acquire was not sent")
	}
}

func TestLostConnectionKeepsItsAcquiresInOrder(t *testing.T) {
	c := unanswered(t, 1, connWindow+5)
	step(t, c, 0)
	c.drop(c.conns[0])
	if c.Unconfirmed() != 0 {
		t.Errorf("%d acquires still take room in the window", c.Unconfirmed())
	}
	first := c.backlog.unsent[0][0]
	for c.Up() == 0 && c.Now() < time.Minute {
		step(t, c, time.Millisecond)
	}
	if c.Resumed() != connWindow || c.conns[0].line.first != first || len(c.backlog.unsent[0]) != 5 {
		t.Errorf("%d were re-sent and %d are left, want %d and 5", c.Resumed(), len(c.backlog.unsent[0]), connWindow)
	}
}

func TestLagIsTheGeneratorsOwn(t *testing.T) {
	const long = time.Hour
	c := unanswered(t, 1, connWindow+1)
	step(t, c, time.Millisecond)
	if c.lag.slept == 0 {
		t.Error("the wait for the server was not noted")
	}

	c.start = c.start.Add(-long) // the generator sleeps until the server makes room for the last acquire
	c.lag.slept += long
	c.lag.expected += long
	c.acknowledge(c.conns[0], &c.actors[c.conns[0].line.first])
	step(t, c, 0)
	if c.UnderWay() != connWindow+1 || c.Lag() >= long {
		t.Errorf("%d were sent, with a lag of %v that is the server's", c.UnderWay(), c.Lag())
	}

	c.start = c.start.Add(-long) // the generator stands still
	step(t, c, 0)
	if c.Lag() < long {
		t.Errorf("lag %v, want %v", c.Lag(), long)
	}
}

func TestOverdueAcquireIsFoundBehindALongerWait(t *testing.T) {
	c := unanswered(t, 1, 2)
	c.Acquire(0, 0, 255, 1)
	c.Acquire(1, 0, 1, 1)
	c.sendBacklog()
	c.at = c.now()
	if actor := c.overdueAcquire(c.conns[0]); actor != none {
		t.Errorf("actor %d is overdue at once", actor)
	}
	c.at += time.Second + overdue
	if actor := c.overdueAcquire(c.conns[0]); actor != 1 {
		t.Errorf("actor %d is overdue, want 1", actor)
	}
}

func TestExtendedWaitIsSentAndAwaited(t *testing.T) {
	c := unanswered(t, 1, 1)
	c.ExtendWaits(time.Hour - 255*time.Second)
	c.at = c.now()
	c.Acquire(0, 0, 255, 1)
	c.sendBacklog()
	k := c.conns[0]
	if want := frames.AppendTimed(nil, time.Hour, 1, 0, 1<<32, 0, "key"); !bytes.Equal(k.out, want) {
		t.Errorf("sent %x, want %x", k.out, want)
	}
	c.at += time.Hour
	if c.overdueAcquire(k) != none {
		t.Error("the acquire is overdue before its wait has ended")
	}
	c.at += overdue + time.Millisecond
	if c.overdueAcquire(k) != 0 {
		t.Error("the acquire is not overdue after its wait")
	}
}

func TestFailoverIsNoLag(t *testing.T) {
	c := unanswered(t, 1, 1)
	step(t, c, 0)
	if c.lag.slept != 0 {
		t.Errorf("the clock stopped for %v in a step without a wait", c.lag.slept)
	}
	c.drop(c.conns[0])
	step(t, c, 0)
	if c.lag.slept == 0 {
		t.Error("the clock ran while the connection was down")
	}
}

func TestAReplyEndsASuspectedFailover(t *testing.T) {
	c := unanswered(t, 1, 1)
	c.at = lookoutAfter
	c.lookout.until = c.at + lookoutFor
	if !c.failingOver() {
		t.Error("the silence is not taken for a failover")
	}
	c.lookout.heard = c.at
	if c.failingOver() {
		t.Error("the clock of the lag stands still after a reply")
	}
}
