package eventloop

import (
	"encoding/binary"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/ticketing-go/ticketing/codec"
	"github.com/ticketing-go/ticketing/internal/testkit/realtime"
)

func renewal(token uint64, key string) []byte {
	const leaseSeconds = 10
	b := binary.BigEndian.AppendUint64([]byte{'X'}, token)
	b = append(b, leaseSeconds)
	return append(append(b, key...), '\n')
}

// silentHost configures a server that takes resumable acquires and renewals, and answers nothing.
func silentHost(loops int) func(*Config, *fakeHost) {
	return func(c *Config, h *fakeHost) {
		c.Loops = loops
		c.Listeners[0].Wire = codec.V1Places
		h.mute = true
	}
}

// sendAtOnce opens a connection for each burst, and has every loop find all of its bursts in one pass.
func (r *rig) sendAtOnce(bursts [][]byte) {
	r.t.Helper()
	clients := make([]*client, len(bursts))
	for i := range clients {
		clients[i] = r.dial()
	}
	until(r.t, "all to be authenticated", 5*time.Second, func() bool { return int(r.e.Stats().Authenticated) == len(bursts) })

	var held sync.WaitGroup
	held.Add(r.e.Loops())
	sent := make(chan struct{})
	defer close(sent)
	r.e.onLoops(func(l *loop) {
		held.Done()
		<-sent
		for _, s := range l.sessions() {
			_, _ = unix.Poll([]unix.PollFd{{Fd: int32(s.c.Fd()), Events: unix.POLLIN}}, int(realtime.Hang.Milliseconds()))
		}
	})
	held.Wait()
	for i, c := range clients {
		c.send(bursts[i])
	}
}

// requests waits until the host has taken n requests, and returns them in order.
func (r *rig) requests(n int) (taken []event) {
	r.t.Helper()
	until(r.t, "all requests", 10*time.Second, func() bool {
		r.h.mu.Lock()
		defer r.h.mu.Unlock()
		taken = r.h.events
		return len(taken) == n
	})
	return taken
}

// A holder waits for the acquires on its own connection, and for about as many of the others, however many there are.
func TestHolderDoesNotWaitForOtherConnections(t *testing.T) {
	const connections, depth = 400, 256
	holderRequests := map[string][]byte{"release": release(1, "held"), "renewal": renewal(1, "held")}
	over(t, func(t *testing.T, start func(func(*Config, *fakeHost)) *rig) {
		for what, request := range holderRequests {
			r := start(silentHost(1))
			bursts := slices.Repeat([][]byte{slices.Repeat(acquire(1, "a-key-with-a-long-name-that-fills-the-first-records"), depth)}, connections)
			bursts[connections/2] = slices.Concat(bursts[0], request)
			r.sendAtOnce(bursts)

			taken := r.requests(connections*depth + 1)
			at := slices.IndexFunc(taken, func(e event) bool { return e.what == what })
			if most := len(taken) / 4; at < 0 || at > most {
				t.Fatalf("the %s came after %d requests, want at most %d", what, at, most)
			}
			if slices.ContainsFunc(taken[at+1:], func(e event) bool { return e.s == taken[at].s }) {
				t.Errorf("the %s overtook an acquire of its own connection", what)
			}
		}
	})
}

// Connections that are full of releases get two turns for each turn of another connection, and no more.
func TestFloodOfReleasesStarvesNobody(t *testing.T) {
	const buyers, depth = 5, 2000
	connections := scaled(256)
	for _, loops := range []int{1, 4} {
		t.Run(fmt.Sprint(loops, " loops"), func(t *testing.T) {
			over(t, func(t *testing.T, start func(func(*Config, *fakeHost)) *rig) {
				r := start(silentHost(loops))
				bursts := slices.Repeat([][]byte{slices.Repeat(release(1, "k"), depth)}, connections)
				for i := range buyers {
					bursts[i] = slices.Repeat(acquire(1, "k"), depth)
				}
				r.sendAtOnce(bursts)

				taken := r.requests(connections * depth)
				var lastRelease [maxLoops]int
				for at, e := range taken {
					if e.what == "release" {
						lastRelease[e.s.Loop()] = at
					}
				}
				afterFlood := map[SessionID]int{}
				for at, e := range taken {
					if at > lastRelease[e.s.Loop()] {
						afterFlood[e.s]++
					}
				}
				for _, n := range afterFlood {
					if most := depth * 6 / 10; n > most {
						t.Errorf("%d of a connection's %d acquires waited for the end of the flood, want at most %d", n, depth, most)
					}
				}
			})
		})
	}
}
