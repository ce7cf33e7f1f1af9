package conformance

import (
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon/late"
	"github.com/ticketing-go/ticketing/internal/testkit/slow"
)

// suite is a list of scenes, and the wires that they apply to.
type suite struct {
	wires  []string
	scenes []scene
}

func TestAcceptance(t *testing.T) {
	t.Parallel()
	for _, s := range acceptance {
		each(t, s.wires, s.scenes)
	}
}

func TestRequestBehindABadFrameHasNoEffect(t *testing.T) {
	t.Parallel()
	in := start(t)
	for _, w := range wires {
		c := in.dial(t, w)
		c.send(c.wire.AppendAcquire([]byte("Y"), 1, 1, 30, []byte(w)))
		if w != "3" {
			c.want(failed(w, 0, "bad_op"))
		}
		c.wantEnd()
		in.dial(t, "v1").grant(2, 0, 200, w)
	}
}

// A cluster's leader answers as a standalone node does. The test is not parallel, because the load of the others could cause an election.
func TestDialoguesAtALeader(t *testing.T) {
	slow.Test(t) // starts a cluster
	for _, loops := range []string{"EVENT_LOOPS=1", "EVENT_LOOPS=8"} {
		t.Run(loops, func(t *testing.T) {
			t.Parallel()
			dialoguesAtALeader(t, loops)
		})
	}
}

func dialoguesAtALeader(t *testing.T, loops string) {
	f := newFleet(t, "CLIENT_TOKENS="+goodToken+","+otherToken, "MAX_CONNECTIONS=4096", "ELECTION_MS=5000", loops)
	f.form()
	for _, n := range f.nodes {
		t.Cleanup(late.Include(n.cmd.Process.Pid))
	}
	leader := f.nodes[f.leader(0, 1, 2)].instance
	leader.commitTime = 250 * time.Millisecond
	textHandshakes(t, *leader)

	suites := append([]suite{
		{wires, keyStates},
		{[]string{"v1"}, sharedLocks},
		{[]string{"v1", "3"}, immediateAttempts},
		{[]string{"v1", "3", "0.3"}, byToken},
		{[]string{"3"}, keySets},
		{[]string{"0.3", "0.1"}, waitForEver},
		{[]string{"0.3"}, sameOwner},
		{[]string{"0.1"}, answersInOrder},
		{[]string{"0.1"}, byKey},
	}, acceptance...)
	for _, w := range textWires {
		suites = append(suites, suite{[]string{w}, badTextFrames(w)})
	}
	for _, s := range suites {
		for _, w := range s.wires {
			for _, scene := range s.scenes {
				t.Run(scene.name+"/"+w, func(t *testing.T) {
					t.Parallel()
					play(t, leader, w, scene.script)
				})
			}
		}
	}
}

var acceptance = []suite{
	{wires, []scene{
		{"an idle connection outlasts the frame timeout", `
			a < quiet 6
			a sync`},
		{"keys are case-sensitive", `
			a > A 1 200 200 k
			a < A 1 $a k
			a > A 2 200 200 K
			a < A 2 $b K`},
		{"a lease expires without a waiter", `
			v = v1
			a > A 1 200 1 k
			a < A 1 $a k
			a < quiet 1.5
			v > A 2 0 200 k
			v < A 2 $v k
			a > R 3 $a k
			a < N 3 $a k`},
		{"the expiry of a released lease spares the next holder", `
			races
			a > A 1 200 3 k
			a < A 1 $a k
			a > R 2 $a k
			a < R 2 $a k
			a > A 3 200 200 k
			a < A 3 $b k
			a < quiet 3.5
			a > R 4 $b k
			a < R 4 $b k`},
		{"a reset removes the connection's waiters", `
			a > A 1 200 200 k
			a < A 1 $a k
			b > A 2 200 200 k
			b sync
			c > A 3 200 200 k
			c sync
			b > rst
			waiters k 1
			a > R 4 $a k
			a < R 4 $a k
			c < A 3 $c k`},
	}},
	{[]string{"v1"}, []scene{
		{"the frame timeout counts from the first byte", `
			clock
			a > "A\x00\x1e"
			a < quiet 2
			a > "\x00"
			a < E bad_request in 4.5 5.5
			a < end`},
		{"owners span the whole range", `
			a > A 0 0 200 k
			a < A 0 $a k
			a > A 0xffffffffffffffff 0 9 l
			a < A 0xffffffffffffffff $b l`},
	}},
	{[]string{"v1", "3"}, []scene{
		{"the longest wait and lease", `
			a > A 1 255 250 k
			a < A 1 $a k`},
		{"a repeated ID is another acquire", `
			a > A 7 0 200 k
			a < A 7 $a k
			a > A 7 200 200 k
			clock
			a > A 7 1 200 k
			a < T 7 k in 0.9 1.1
			a > R 7 $a k
			a < { R 7 $a k ; A 7 $b k }
			a > R 8 $a k
			a < N 8 $a k`},
	}},
	{[]string{"3"}, []scene{
		{"a single lock is not released as part of a set", `
			a > A 1 0 200 k
			a < A 1 $a
			a > G 2 $a k l
			a < E 2 6
			a > R 3 $a k
			a < R 3 $a`},
	}},
	{[]string{"0.3", "0.1"}, []scene{
		{"the longest wait and lease", `
			a > A 1 65535 65535 k
			a < A 1 $a k`},
		{"a lease is not truncated to one byte", `
			a > A 1 200 257 k
			a < A 1 $a k
			clock
			b > A 2 2 200 k
			b < T 2 k in 2 2.1`},
	}},
	{[]string{"0.3"}, []scene{
		{"a waiter keeps its position when its later copy disconnects", `
			a > A 1 200 200 k
			a < A 1 $a k
			b > A 7 0 200 k
			b sync
			c > A 8 0 200 k
			c sync
			d > A 7 0 200 k
			d sync
			d > cut
			a sync
			a > R 0 $a k
			a < R 0 $a k
			b < A 7 $b k
			c sync`},
	}},
}
