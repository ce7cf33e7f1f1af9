package conformance

import (
	"slices"
	"testing"
)

// PROTOCOL.md section 3, the table of requests and key states, and section 4: on every wire as far as it can ask.
func TestRequestsAndKeyStates(t *testing.T) {
	t.Parallel()
	each(t, wires, keyStates)
}

var keyStates = []scene{
	{"a free key is granted", `
			a > A 1 200 200 k
			a < A 1 $x k`},
	{"tokens rise over all keys", `
			a > A 1 200 200 k
			a < A 1 $x k
			a > A 2 200 200 l
			a < A 2 $y l
			a > R 3 $x k
			a < R 3 $x k
			a > A 4 200 200 k
			a < A 4 $z k`},
	{"a held key queues and is handed over in the order of arrival", `
			a > A 1 200 200 k
			a < A 1 $a k
			b > A 2 200 200 k
			b sync
			c > A 3 200 200 k
			c sync
			b > A 4 200 200 k
			b sync
			a > R 5 $a k
			a < R 5 $a k
			b < A 2 $b k
			c sync
			b > R 6 $b k
			b < R 6 $b k
			c < A 3 $c k
			c > R 7 $c k
			c < R 7 $c k
			b < A 4 $d k`},
	{"a holder is not recognised", `
			a > A 1 200 200 k
			a < A 1 $a k
			clock
			a > A 2 1 200 k
			a < T 2 k in 0.9 1.1
			a sync`},
	{"releasing a key that is free", `
			a > A 1 200 200 k
			a < A 1 $x k
			a > R 2 $x k
			a < R 2 $x k
			a > R 3 $x k
			a < N 3 $x k`},
	{"a wait that runs out leaves the queue", `
			a > A 1 200 200 k
			a < A 1 $a k
			b > A 2 1 200 k
			b < T 2 k
			c > A 3 200 200 k
			c sync
			a > R 4 $a k
			a < R 4 $a k
			c < A 3 $c k
			b sync`},
	{"a connection that ends takes its waiters along", `
			a > A 1 200 200 k
			a < A 1 $a k
			b > A 2 200 200 k
			b sync
			c > A 3 200 200 k
			c sync
			b > cut
			waiters k 1
			a > R 4 $a k
			a < R 4 $a k
			c < A 3 $c k`},
	{"a connection that ends keeps its locks until the lease ends", `
			clock
			a > A 1 200 2 k
			a < A 1 $a k
			a > cut
			b > A 2 200 200 k
			b < A 2 $b k in 2 2.06`},
	{"a keep-alive frame asks for nothing", `
			z > A 1 200 200 k
			z < A 1 $a k
			z sync`},
	{"many acquires of one connection for one key are granted in their order", `
			a > A 1 200 200 k
			a < A 1 $a k
			a > A 2 200 200 k
			a > A 3 200 200 k
			a > A 4 200 200 k
			a > R 5 $a k
			a < R 5 $a k
			a < A 2 $b k
			a > R 6 $b k
			a < R 6 $b k
			a < A 3 $c k
			a > R 7 $c k
			a < R 7 $c k
			a < A 4 $d k`},
}

// The rows that need a wait of 0 as one attempt.
func TestImmediateAttempts(t *testing.T) {
	t.Parallel()
	each(t, []string{"v1", "3"}, immediateAttempts)
}

var immediateAttempts = []scene{
	{"a free key is granted at once", `
			a > A 1 0 200 k
			a < A 1 $x k`},
	{"a held key is refused at once", `
			a > A 1 0 200 k
			a < A 1 $x k
			clock
			b > A 2 0 200 k
			b < T 2 k in 0 0.05
			a > A 3 0 200 k
			a < T 3 k`},
	{"an attempt does not stand before those who wait", `
			a > A 1 0 200 k
			a < A 1 $a k
			b > A 2 200 200 k
			b sync
			c > A 3 0 200 k
			c < T 3 k
			a > R 4 $a k
			a < R 4 $a k
			b < A 2 $b k
			c > A 5 0 200 k
			c < T 5 k`},
	{"requests of one connection take effect in their order", `
			a > A 1 0 200 k
			a > A 2 0 200 k
			a > A 3 0 200 l
			a < { A 1 $x k ; T 2 k ; A 3 $y l }`},
}

// The rows that need a token in the release.
func TestReleaseByToken(t *testing.T) {
	t.Parallel()
	each(t, []string{"v1", "3", "0.3"}, byToken)
	each(t, []string{"v1", "0.3"}, []scene{
		{"token 0 holds nothing", `
			a > A 1 200 200 k
			a < A 1 $a k
			a > R 2 0 k
			a < N 2 0 k`},
	})
}

var byToken = []scene{
	{"on any connection", `
			a > A 1 200 200 k
			a < A 1 $a k
			b > A 2 200 200 k
			b sync
			c > R 3 $a k
			c < R 3 $a k
			b < A 2 $b k
			a sync`},
	{"a foreign token does nothing", `
			a > A 1 200 200 k
			a < A 1 $a k
			a > A 2 200 200 l
			a < A 2 $l l
			b > R 3 $l k
			b < N 3 $l k
			b > R 4 18446744073709551615 k
			b < N 4 18446744073709551615 k
			b > R 5 $a never
			b < N 5 $a never
			b > R 6 $a k
			b < R 6 $a k
			b > R 7 $l l
			b < R 7 $l l`},
	{"a late release misses the next holder", `
			a > A 1 200 1 k
			a < A 1 $a k
			b > A 2 200 200 k
			b < A 2 $b k
			a > R 3 $a k
			a < N 3 $a k
			b > R 4 $b k
			b < R 4 $b k`},
	{"acquire and release of one key keep their order behind a full pipe", `
			a > A 1 200 200 k
			a < A 1 $a k
			a > R 2 $a k
			a > A 3 200 200 k
			a > R 4 $a k
			a < { R 2 $a k ; A 3 $b k ; N 4 $a k }`},
}

// One set of locks and one token counter for all wires, WIRES.md section 1.
func TestWiresShareTheirLocks(t *testing.T) {
	t.Parallel()
	each(t, []string{"v1"}, sharedLocks)
}

var sharedLocks = []scene{
	{"a holder on one wire is a holder on all", `
			a = v1
			b = 3
			c = 0.3
			d = 0.1
			a > A 1 200 200 k
			a < A 1 $a k
			b > A 2 200 200 k
			b sync
			c > A 3 200 200 k
			c sync
			d > A 4 200 200 k
			d sync
			e > A 5 0 200 k
			e < T 5 k
			b > R 6 $a k
			b < R 6 $a k
			b < A 2 $b k
			c > R 7 $b k
			c < R 7 $b k
			c < A 3 $c k
			a > R 8 $c k
			a < R 8 $c k
			d < A 4 $d k
			a > R 9 $d k
			a < R 9 $d k`},
	{"a set of two is not released by v1 and 0.3", `
			a = 3
			b = 0.3
			a > S 1 0 200 k l
			a < S 1 $s
			v > R 2 $s k
			v < N 2 $s k
			b > R 3 $s k
			b < N 3 $s k
			a > G 4 $s k l
			a < G 4 $s`},
	{"a set of one is a single lock", `
			a = 3
			a > S 1 0 200 k
			a < S 1 $s
			v > R 2 $s k
			v < R 2 $s k`},
	{"behind a waiting set queues who comes later, over any wire", `
			s = 3
			o = 0.1
			v > A 1 200 200 k
			v < A 1 $k k
			s > S 2 200 200 k l
			s sync
			w > A 3 0 200 l
			w < T 3 l
			w > A 4 200 200 l
			w sync
			o > A 5 200 200 l
			o sync
			v > R 6 $k k
			v < R 6 $k k
			s < S 2 $s
			w sync
			s > G 7 $s k l
			s < G 7 $s
			w < A 4 $w l
			w > R 8 $w l
			w < R 8 $w l
			o < A 5 $o l`},
}

// PROTOCOL.md section 4: what one connection sends takes effect in that order, though it travels in one read, and though a
// token in it is a guess.
func TestOrderWithinOneRead(t *testing.T) {
	t.Parallel()
	oneRead(t, start(t))
}

func oneRead(t *testing.T, in *instance) {
	t.Helper()
	for _, w := range []string{"v1", "0.3", "3"} {
		c := in.dial(t, w)
		acquire := func(b []byte, id uint64, key string) []byte { return c.wire.AppendAcquire(b, id, 0, 200, []byte(key)) }
		release := func(b []byte, id, token uint64, key string) []byte {
			return c.wire.AppendRelease(b, id, token, []byte(key))
		}
		token := c.grant(1, 1, 200, "probe"+w) + 1 // nobody else is granted anything
		early, again := "early"+w, "again"+w
		c.send(acquire(release(nil, 2, token, early), 3, early))
		c.wantAll(released(w, 'N', 2, token, early), granted(w, 'A', 3, token, early))
		c.release(4, token, early)
		if w == "0.3" {
			continue // there wait 0 has no end
		}
		token++
		c.send(acquire(release(acquire(nil, 5, again), 6, token, again), 7, again))
		c.wantAll(granted(w, 'A', 5, token, again), released(w, 'R', 6, token, again), granted(w, 'A', 7, token+1, again))
	}
}

// wantAll checks the next frames, whatever their order.
func (c *client) wantAll(frames ...[]byte) {
	c.t.Helper()
	var got, want []string
	for _, f := range frames {
		want = append(want, string(f))
		got = append(got, string(c.next().raw))
	}
	slices.Sort(got)
	slices.Sort(want)
	if !slices.Equal(got, want) {
		c.t.Errorf("wire %s: got %q, want %q", c.name, got, want)
	}
}
