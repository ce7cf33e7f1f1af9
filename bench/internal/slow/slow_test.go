package slow

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

func TestLongestGapCountsBothEnds(t *testing.T) {
	for _, c := range []struct {
		grants []time.Duration
		want   time.Duration
	}{
		{nil, 10},
		{[]time.Duration{1, 30}, 10},
		{[]time.Duration{17, 19}, 7},
		{[]time.Duration{18, 11, 13}, 5},
		{[]time.Duration{11, 12, 25}, 8},
	} {
		if got := LongestGap(c.grants, 10, 20); got != c.want {
			t.Errorf("grants at %d: gap %d, want %d", c.grants, got, c.want)
		}
	}
}

// stopwatch is a Cluster that adds up how long its members are stopped.
type stopwatch struct {
	Cluster
	mu      sync.Mutex
	since   map[int]time.Time // of those that are stopped
	stopped [3]time.Duration
}

func (s *stopwatch) Signal(member int, signal syscall.Signal) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if signal == syscall.SIGSTOP {
		s.since[member] = time.Now()
		return
	}
	s.stopped[member] += time.Since(s.since[member])
	delete(s.since, member)
}

func TestThrottleTakesFourFifthsAndLeavesAllRunning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		watch := &stopwatch{since: map[int]time.Time{}}
		end := throttle(watch, len(watch.stopped))
		time.Sleep(10 * time.Second)
		end()
		for member, stopped := range watch.stopped {
			if (stopped - 8*time.Second).Abs() > cpuPeriod {
				t.Errorf("member %d was stopped for %v of 10 s", member, stopped)
			}
		}
		if len(watch.since) > 0 {
			t.Errorf("still stopped: %v", watch.since)
		}
	})
}

func TestNameServerAnswersUnlessItIsDown(t *testing.T) {
	want := netip.MustParseAddr("198.18.77.1")
	server, err := startNameServer("127.0.0.1:0", map[string]netip.Addr{"member.test": want})
	if err != nil {
		t.Fatal(err)
	}
	defer server.close()
	resolver := &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
		return net.Dial("udp", server.conn.LocalAddr().String())
	}}
	if got, err := resolver.LookupNetIP(t.Context(), "ip", "member.test."); !slices.Equal(got, []netip.Addr{want}) {
		t.Errorf("a member resolves to %v, %v", got, err)
	}
	_, err = resolver.LookupHost(t.Context(), "other.test.")
	if failure, ok := errors.AsType[*net.DNSError](err); !ok || !failure.IsNotFound {
		t.Errorf("an unknown name: %v", err)
	}
	server.down.Store(true)
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	_, err = resolver.LookupHost(ctx, "member.test.")
	if failure, ok := errors.AsType[*net.DNSError](err); !ok || !failure.IsTimeout {
		t.Errorf("while the server is down: %v", err)
	}
}
