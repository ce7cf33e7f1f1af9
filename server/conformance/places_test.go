package conformance

import (
	"testing"
	"time"
)

// PROTOCOL.md section 9: joins, which may be sent again and keep their place, and extensions of leases.
func TestPlaces(t *testing.T) {
	t.Parallel()
	each(t, []string{"v1"}, placesScenes)
}

var placesScenes = []scene{
	{"a join of a free key is an acquire", `
			a > J 1 200 200 3 0 k
			a < G 1 $a 3 k
			a > R 1 $a k
			a < R 1 $a k`},
	{"who joins is told his place, and goes on in the order of places", `
			a > A 1 200 200 k
			a < A 1 $a k
			b > J 2 200 200 0 0 k
			b < Q 2 $b 0 k
			c > A 3 200 200 k
			c sync
			d > J 4 200 200 0 0 k
			d < Q 4 $d 2 k
			a > R 1 $a k
			a < R 1 $a k
			b < G 2 $x 0 k
			b > R 2 $x k
			b < R 2 $x k
			c < A 3 $y k
			c > R 3 $y k
			c < R 3 $y k
			d < G 4 $z 0 k`},
	{"a lost connection costs nobody his place", `
			a > A 1 200 200 k
			a < A 1 $a k
			b > J 2 200 200 0 0 k
			b < Q 2 $b 0 k
			c > J 3 200 200 0 0 k
			c < Q 3 $c 1 k
			b > fin
			b < end
			waiters k 1
			d > J 4 200 200 0 0 k
			d < Q 4 $d 1 k
			e > J 2 200 200 2 $b k
			e < Q 2 $b 0 k
			a > R 1 $a k
			a < R 1 $a k
			e < G 2 $x 2 k`},
	{"sent again it is the same acquire", `
			a > A 1 200 200 k
			a < A 1 $a k
			b > J 2 200 200 0 0 k
			b < Q 2 $b 0 k
			b > J 2 200 200 4 $b k
			b < Q 2 $b 0 k
			c > J 2 200 200 5 $b k
			c < Q 2 $b 0 k
			a > R 1 $a k
			a < R 1 $a k
			b < G 2 $x 5 k          # one answer for each connection, with the highest age
			c < G 2 $x 5 k
			c > J 2 200 200 9 $b k
			c < G 2 $x 5 k          # who holds gets his grant again, with the age of then
			c > R 2 $x k
			c < R 2 $x k
			b > R 2 $x k
			b < N 2 $x k`},
	{"called off", `
			a > A 1 200 200 k
			a < A 1 $a k
			b > J 2 200 200 0 0 k
			b < Q 2 $b 0 k
			b > J 2 0 0 0 0 k
			b < T 2 k
			a > R 1 $a k
			a < R 1 $a k
			b > J 2 0 0 0 0 k       # unknown, and the key is free: it takes nothing
			b < T 2 k
			c > J 3 0 200 0 0 k
			c < G 3 $c 0 k
			c > J 3 0 0 0 0 k       # who holds hears so, and releases
			c < G 3 $c 0 k`},
	{"one attempt", `
			a > A 1 200 200 k
			a < A 1 $a k
			b > J 2 0 200 0 0 k
			b < T 2 k`},
	{"only the holder extends", `
		a > A 1 200 200 k
		a < A 1 $a k
		a > X $a 250 k
		a < X $a k
		a > R 1 $a k
		a < R 1 $a k
		a > X $a 250 k
		a < N 1 $a k`},
	{"a lease begins anew", `
			races
			a > A 1 200 5 k
			a < A 1 $a k
			b > J 2 200 200 0 0 k
			b < Q 2 $b 0 k
			clock
			a > X $a 6 k
			a < X $a k
			b < G 2 $x 0 k in 6 6.06
			a > X $a 6 k
			a < N 1 $a k`},
	{"a lease never ends sooner for it", `
			races
			a sync
			clock
			a > A 1 200 5 k
			a < A 1 $a k
			b > J 2 200 200 0 0 k
			b < Q 2 $b 0 k
			a > X $a 1 k
			a < X $a k
			b < G 2 $x 0 k in 5 5.06`},
	{"a wait that is sent again counts from then", `
			races
			a > A 1 200 200 k
			a < A 1 $a k
			b > J 2 4 200 0 0 k
			b < Q 2 $b 0 k
			clock
			b > J 2 6 200 0 $b k
			b < Q 2 $b 0 k
			b < T 2 k in 5.9 5.96`},
	{"the checks are v1's", `
			a > "J\x05\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00\x00\x00k\n"
			a < E bad_lease
			a < end
			b > "J\x00\x1e\x00\x00\x00\x00\x00\x00\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00\x00\x00a b\n"
			b < E bad_key
			b < end
			c > "X\x00\x00\x00\x00\x00\x00\x00\x01\x00k\n"
			c < E bad_lease
			c < end`},
}

// A client that joins and one that does not know of it wait in one queue, on whatever wire.
func TestPlacesAmongOtherWires(t *testing.T) {
	t.Parallel()
	for _, w := range wires {
		each(t, []string{w}, []scene{{"one queue", `
			j = v1
			k = v1
			a > A 1 200 200 k
			a < A 1 $a k
			j > J 2 200 200 0 0 k
			j < Q 2 $j 0 k
			b > A 3 200 200 k
			b sync
			k > J 4 200 200 0 $j k     # shows a place that somebody else has: believed
			k < Q 4 $j 1 k
			a > R 1 $a k
			a < R 1 $a k
			j < G 2 $x 0 k
			j > R 2 $x k
			j < R 2 $x k
			k < G 4 $y 0 k
			k > R 4 $y k
			k < R 4 $y k
			b < A 3 $z k`}})
	}
}

// Newcomers that have filled the queues keep nobody out who has waited before.
func TestPlacesPassFullQueues(t *testing.T) {
	t.Parallel()
	play(t, start(t, "MAX_WAITERS=1", "MAX_TOTAL_WAITERS=1"), "v1", `
		a > A 1 200 200 k
		a < A 1 $a k
		b > J 2 200 200 0 0 k
		b < Q 2 $b 0 k
		c > J 3 200 200 0 0 k
		c < B 3 k
		c > J 3 200 200 0 $b k
		c < Q 3 $b 1 k`)
}

// EXTENSIONS=off makes a server that speaks v1 and nothing else: it refuses both by their first byte.
func TestWithoutExtensions(t *testing.T) {
	t.Parallel()
	in := start(t, "EXTENSIONS=off")
	for _, op := range []string{"J", "X"} {
		play(t, in, "v1", `
			a > A 1 200 200 k
			a < A 1 $a k
			a > "`+op+`"
			a < E bad_op
			a < end`)
	}
}

// After a start that may have forgotten holders nothing is granted for a while. Joins keep their places meanwhile.
// TestJoinsKeepTheirOrderThroughAGracePeriod in package server follows them to their grants, in virtual time.
func TestPlacesOutliveARestart(t *testing.T) {
	t.Parallel()
	in := start(t, "GRACE=3600")
	late, early, plain := in.dial(t, "v1"), in.dial(t, "v1"), in.dial(t, "v1")
	now := uint64(time.Now().UnixMicro())
	join := func(c *client, owner, place, ahead uint64) {
		c.send(textFrame('J', []byte{250, 9, 0, 0}, u64(owner), u64(place), []byte("k")))
		c.want(textFrame('Q', u64(owner), u64(place), u64(ahead)[4:], []byte("k")))
	}
	join(late, 2, now-1_000_000, 0)
	join(early, 1, now-2_000_000, 0)
	join(late, 2, now-1_000_000, 1)
	plain.send(plain.wire.AppendAcquire(nil, 3, 200, 200, []byte("k")))
	plain.want(refused("v1", 'B', 3, "k"))
}
