package eventloop

import (
	"math/bits"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/testkit/seeds"
)

// A million nonces of each size are all different, and neighbours differ in half their bits.
func TestNonces(t *testing.T) {
	n := 1 << 20
	if testing.Short() {
		n = 1 << 18
	}
	shorts, longs := make(map[[6]byte]bool, n), make(map[[16]byte]bool, n)
	gen := newNonces()
	var before [6]byte
	var beforeLong [16]byte
	flips, flipsLong := 0, 0
	for range n {
		s, l := gen.next()
		shorts[s], longs[l] = true, true
		for i := range s {
			flips += bits.OnesCount8(s[i] ^ before[i])
		}
		for i := range l {
			flipsLong += bits.OnesCount8(l[i] ^ beforeLong[i])
		}
		before, beforeLong = s, l
	}
	if len(shorts) != n || len(longs) != n {
		t.Errorf("%d and %d different nonces of %d", len(shorts), len(longs), n)
	}
	// The standard deviation of these means is below 0.012 bits.
	if m := float64(flips) / float64(n); m < 23.9 || m > 24.1 {
		t.Errorf("neighbours of 48 bits differ in %.3f bits, want 24", m)
	}
	if m := float64(flipsLong) / float64(n); m < 63.9 || m > 64.1 {
		t.Errorf("neighbours of 128 bits differ in %.3f bits, want 64", m)
	}
	other, _ := newNonces().next()
	first, _ := newNonces().next()
	if other == first {
		t.Error("two keys give the same nonce")
	}
}

// The wheel looks at each session when its time comes, in any order of adding, moving and removing, and never early by more
// than the clock.
func TestWheel(t *testing.T) {
	seed := seeds.For(t)
	rnd := rand.New(rand.NewPCG(seed, 0))
	var w wheel
	e := &Engine{cfg: Config{}}
	l := &loop{e: e}
	due := map[*session]time.Duration{}
	var all []*session
	for range 500 {
		// A lingering session without a connection: check does nothing before its deadline.
		all = append(all, &session{l: l, state: gone})
	}
	now := time.Duration(0)
	for range 20000 {
		s := all[rnd.IntN(len(all))]
		switch rnd.IntN(4) {
		case 0, 1:
			d := now + time.Duration(rnd.Int64N(int64(quietTimeout)))
			if old, ok := due[s]; !ok || d < old {
				due[s] = d
			}
			w.add(s, d)
		case 2:
			w.remove(s)
			delete(due, s)
		case 3:
			now += time.Duration(rnd.Int64N(int64(2 * tickPeriod)))
			w.advance(now)
			for s, d := range due {
				queued := s.tick != 0
				if now >= d+2*tickPeriod && queued {
					t.Fatalf("at %v a session due at %v was not looked at", now, d)
				}
				if now < d-tickPeriod && !queued {
					t.Fatalf("at %v a session due at %v was looked at", now, d)
				}
				if !queued {
					delete(due, s)
				}
			}
		}
	}
	// A process that stood still for an hour.
	w.add(all[0], now+time.Hour)
	w.advance(now + time.Hour + tickPeriod)
}

func TestUnwritten(t *testing.T) {
	st := &stall{marks: []mark{{end: 100, bytes: 100, replies: 10}, {end: 150, bytes: 50, replies: 5}}, replies: 15}
	for _, c := range []struct {
		taken uint64
		want  int
	}{{0, 15}, {1, 15}, {10, 14}, {95, 6}, {99, 6}} {
		st.taken = c.taken
		if got := st.unwritten(); got != c.want {
			t.Errorf("with %d of 150 bytes taken: %d unwritten, want %d", c.taken, got, c.want)
		}
	}
}
