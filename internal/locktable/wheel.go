package locktable

import (
	"math/bits"
	"time"
)

// A wheel keeps deadlines in whole milliseconds: five levels of 64 buckets, each level 64 times coarser than the one
// below. Scheduling and cancelling touch one list each whatever is scheduled besides, which a heap cannot say: with a
// million leases running a removal from the middle of a heap walks ten cold cache lines.
const (
	wheelLevels  = 5
	wheelBits    = 6
	wheelBuckets = 1 << wheelBits
	wheelMask    = wheelBuckets - 1

	never     = int64(1)<<46 - 1 // the tick of what is never due: 2,200 years
	atShift   = 16
	whereMask = 1<<atShift - 1
	unlinked  = 0 // where, for a timer that is in no bucket; else 1 + level<<wheelBits + bucket
)

// timer is a node's place in a wheel: its neighbours in the bucket's list, and when it is due (milliseconds, high 48 bits)
// beside where it stands (low 16 bits).
type timer[N any] struct {
	prev, next N
	atWhere    int64
}

func (t *timer[N]) at() int64    { return t.atWhere >> atShift }
func (t *timer[N]) linked() bool { return t.atWhere&whereMask != unlinked }

// note sets when an unlinked timer would be due.
func (t *timer[N]) note(at int64) { t.atWhere = at << atShift }

type timed[N any] interface {
	comparable
	timer() *timer[N]
}

// wheel is ready when zero; its nodes are pointers.
type wheel[N timed[N]] struct {
	tick     int64 // everything due before it has fired
	occupied [wheelLevels]uint64
	buckets  [wheelLevels][wheelBuckets]N // head of a circular list
}

// millisUp is d in whole milliseconds, rounded up: a deadline never fires early.
func millisUp(d time.Duration) int64 { return int64((d + time.Millisecond - 1) / time.Millisecond) }

// schedule makes n due at the given tick; what is due already fires at the next tick. n must not be linked.
func (w *wheel[N]) schedule(n N, at int64) {
	n.timer().note(at)
	if at >= never {
		return
	}
	w.link(n, max(at, w.tick+1))
}

// link puts n into the bucket of a tick after the present one.
func (w *wheel[N]) link(n N, at int64) {
	level, bucket := wheelLevels-1, int((w.tick>>((wheelLevels-1)*wheelBits)+wheelMask)&wheelMask)
	for l := range wheelLevels {
		if shift := l * wheelBits; at>>shift-w.tick>>shift <= wheelMask {
			level, bucket = l, int(at>>shift&wheelMask)
			break
		}
	}
	t := n.timer()
	t.atWhere = t.atWhere&^whereMask | int64(1+level<<wheelBits+bucket)
	var none N
	if head := w.buckets[level][bucket]; head == none {
		t.prev, t.next = n, n
		w.buckets[level][bucket] = n
		w.occupied[level] |= 1 << bucket
	} else {
		h := head.timer()
		t.prev, t.next = h.prev, head
		h.prev.timer().next = n
		h.prev = n
	}
}

// cancel takes n out; nothing happens if it is in no bucket. When it would have been due stays readable.
func (w *wheel[N]) cancel(n N) {
	t := n.timer()
	where := t.atWhere & whereMask
	if where == unlinked {
		return
	}
	var none N
	level, bucket := int(where-1)>>wheelBits, int(where-1)&wheelMask
	if t.next == n {
		w.buckets[level][bucket] = none
		w.occupied[level] &^= 1 << bucket
	} else {
		t.prev.timer().next = t.next
		t.next.timer().prev = t.prev
		if w.buckets[level][bucket] == n {
			w.buckets[level][bucket] = t.next
		}
	}
	t.prev, t.next = none, none
	t.atWhere &^= whereMask
}

// pushBehind links n, which must not be linked, into a circular list outside the wheel. head must stay in that list; cancel then
// takes n out again.
func pushBehind[N timed[N]](head, n N) {
	spliceBehind(head, n, n)
	n.timer().atWhere |= 1
}

func spliceBehind[N timed[N]](head, first, last N) {
	tail := head.timer().prev
	tail.timer().next, first.timer().prev = first, tail
	last.timer().next, head.timer().prev = head, last
}

// moveBehind empties the wheel into such a list, without visiting its nodes.
func (w *wheel[N]) moveBehind(head N) {
	var none N
	for level := range w.buckets {
		for _, first := range w.buckets[level] {
			if first != none {
				spliceBehind(head, first, first.timer().prev)
			}
		}
	}
	*w = wheel[N]{}
}

// next is the tick to which the wheel must be advanced next: a deadline, or an earlier moment at which a coarse bucket is
// spread over finer ones. It is the present one if that was left with something to do. never if the wheel is empty.
func (w *wheel[N]) next() int64 {
	at := never
	for l, occupied := range w.occupied {
		if occupied == 0 {
			continue
		}
		here := w.tick >> (l * wheelBits)
		ahead := bits.TrailingZeros64(bits.RotateLeft64(occupied, -int(here&wheelMask)))
		at = min(at, (here+int64(ahead))<<(l*wheelBits))
	}
	return at
}

// advance moves the wheel to a tick which next has named, and spreads coarse buckets: most nodes at most. It returns how many it might
// still have spread; with 0 there may be more, and next names this tick again.
func (w *wheel[N]) advance(to int64, most int) (left int) {
	w.tick = to
	for l := 1; l < wheelLevels && to&(1<<(l*wheelBits)-1) == 0; l++ {
		bucket := int(to >> (l * wheelBits) & wheelMask)
		for ; most > 0 && w.occupied[l]&(1<<bucket) != 0; most-- {
			n := w.buckets[l][bucket]
			w.cancel(n)
			w.link(n, max(n.timer().at(), to))
		}
	}
	return most
}

// due takes out one node that is due at the present tick.
func (w *wheel[N]) due() (n N, ok bool) {
	bucket := int(w.tick & wheelMask)
	if w.occupied[0]&(1<<bucket) == 0 {
		return n, false
	}
	n = w.buckets[0][bucket]
	w.cancel(n)
	return n, true
}
