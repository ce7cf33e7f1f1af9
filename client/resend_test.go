package client

import (
	"errors"
	"fmt"
	"math"
	"net"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// acquireBytes is the length of a base-protocol acquire of a key with two bytes.
const acquireBytes = 14

// writes plans the next writes of a broker, on whichever connection.
type writes struct {
	mu    sync.Mutex
	plans []writePlan
}

type writePlan func(conn net.Conn, b []byte) (int, error)

func (w *writes) plan(plans ...writePlan) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.plans = append(w.plans, plans...)
}

func (w *writes) next() writePlan {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.plans) == 0 {
		return net.Conn.Write
	}
	plan := w.plans[0]
	w.plans = w.plans[1:]
	return plan
}

func (w *writes) wrap(conn net.Conn) net.Conn { return plannedConn{conn, w} }

type plannedConn struct {
	net.Conn
	writes *writes
}

func (c plannedConn) Write(b []byte) (int, error) { return c.writes.next()(c.Conn, b) }

// heldUntil delays a write, so that the requests behind it share the next one.
func heldUntil(open <-chan struct{}) writePlan {
	return func(conn net.Conn, b []byte) (int, error) {
		<-open
		return conn.Write(b)
	}
}

func failingAfter(n int) writePlan {
	return func(conn net.Conn, b []byte) (int, error) {
		written, _ := conn.Write(b[:min(n, len(b))])
		return written, errors.New("broken pipe")
	}
}

// One connection carries four writes of one, three, one and three acquires. None is answered, and the last write fails at each byte.
func TestAcquireIsSentOnceAmongOthers(t *testing.T) {
	const script = "b:1> on connect always: stall"
	for taken := range 3*acquireBytes + 1 {
		var w writes
		stageIt(t, "a:1,b:1", script, false, func(s *stage) {
			s.is(s.WaitReady(background))
			connections := s.saw("a:1", "connect")
			s.do(fmt.Sprintf("on acquire conn=%d always: hold", connections[len(connections)-1].Conn))
			var calls []<-chan outcome
			for _, last := range []writePlan{net.Conn.Write, failingAfter(taken)} {
				open := make(chan struct{})
				w.plan(heldUntil(open), last)
				for range 4 {
					calls = append(calls, s.start(background, fmt.Sprint("k", len(calls))))
					synctest.Wait()
				}
				close(open)
				synctest.Wait()
			}

			begun := 5 + (taken+acquireBytes-1)/acquireBytes
			for i, call := range calls {
				o := <-call
				if i < begun && (!errors.Is(o.err, ErrIndeterminate) || o.took != 0) {
					s.Errorf("%d bytes taken: k%d was written, and ended with %v after %v", taken, i, o.err, o.took)
				}
				if i >= begun && o.err != nil {
					s.Errorf("%d bytes taken: k%d was not written, and ended with %v", taken, i, o.err)
				}
			}
			var keys []string
			for _, e := range s.saw("a:1", "acquire") {
				if slices.Contains(keys, e.Key) {
					s.Errorf("%d bytes taken: %s was sent twice", taken, e.Key)
				}
				keys = append(keys, e.Key)
			}
		}, through(w.wrap))
	}
}

// TLS reports 0 bytes for a record that it has sent in part, or even whole.
func TestAcquireIsSentOnceOverTLS(t *testing.T) {
	var w writes
	front := &tlsFront{hosts: []string{"a"}}
	stageIt(t, "a:1", "on acquire: hold", false, func(s *stage) {
		s.ready()
		w.plan(failingAfter(math.MaxInt))
		_, err := s.acquire("k")
		s.is(err, ErrIndeterminate)
		time.Sleep(10 * time.Second)
		s.sentOnce()
	}, front.option, through(w.wrap))
}
