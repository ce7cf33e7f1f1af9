package locktable

import "slices"

// The queue of a key is a linked list ordered by place. Most waiters join at its tail and leave at its head, in constant time.
// Resumable acquires also return to the middle and ask for their position. When that would take a long walk, the queue gets an
// index, which it keeps until it is empty: a counting B-tree whose leaves are runs of neighbouring waiters.

// ranks is a node of the index.
type ranks struct{ runs []run }

// run is a contiguous part of a queue; the next run begins where it ends.
type run struct {
	from  rank // of first, so that a search touches no waiter
	first *waiter
	parts *ranks // nil in a leaf
	size  int32
}

// rank orders waiters, the same way in every queue.
type rank struct{ place, order uint64 }

const (
	walkMost      = 64   // waiters that are passed one by one before a queue gets an index
	unindexedMost = 4096 // waiters of a queue without an index, which bounds the time to build one
	runMost       = 8    // waiters of a leaf
	partsMost     = 31   // runs of a node
)

func (a rank) less(b rank) bool { return a.place < b.place || a.place == b.place && a.order < b.order }

func (w *waiter) rank() rank { return rank{w.place, w.order} }

// insert puts w at its place in the queue.
func (k *key) insert(w *waiter) {
	prev, _ := k.seek(w.rank())
	l := w.at(k)
	if l.prev = prev; prev == nil {
		l.next, k.waitlist.head = k.waitlist.head, w
	} else {
		before := prev.at(k)
		l.next, before.next = before.next, w
	}
	if l.next == nil {
		k.waitlist.tail = w
	} else {
		l.next.at(k).prev = w
	}
	k.waitlist.waiting++
	k.unskip(w)
	if k.waitlist.ranks != nil {
		k.indexInsert(w, w == k.waitlist.tail)
	} else if k.waitlist.waiting > unindexedMost {
		k.makeIndex()
	}
}

// remove takes w out of the queue.
func (k *key) remove(w *waiter) {
	if k.waitlist.ranks != nil {
		k.indexRemove(w)
	}
	l := w.at(k)
	if k.waitlist.skipped == w {
		k.waitlist.skipped = l.prev
	}
	if l.prev == nil {
		k.waitlist.head = l.next
	} else {
		l.prev.at(k).next = l.next
	}
	if l.next == nil {
		k.waitlist.tail = l.prev
	} else {
		l.next.at(k).prev = l.prev
	}
	l.prev, l.next = nil, nil
	k.waitlist.waiting--
}

// first returns the first waiter that has not been skipped, or nil.
func (k *key) first() *waiter {
	if last := k.waitlist.skipped; last != nil {
		return last.at(k).next
	}
	return k.waitlist.head
}

// unskip makes sure that w, which is in the queue, does not count as skipped. It reports whether it did.
func (k *key) unskip(w *waiter) bool {
	last := k.waitlist.skipped
	if last == nil || last.rank().less(w.rank()) {
		return false
	}
	k.waitlist.skipped = w.at(k).prev
	return true
}

// ahead is how many stand before w.
func (k *key) ahead(w *waiter) int {
	if w == k.waitlist.tail {
		return int(k.waitlist.waiting) - 1
	}
	_, n := k.seek(w.rank())
	return n
}

// before counts the waiters with an earlier place.
func (k *key) before(place uint64) int {
	_, n := k.seek(rank{place: place})
	return n
}

// seek returns the last of the waiters that rank below at, and their number.
func (k *key) seek(at rank) (last *waiter, n int) {
	if k.waitlist.tail == nil || k.waitlist.tail.rank().less(at) {
		return k.waitlist.tail, int(k.waitlist.waiting)
	}
	if !k.waitlist.head.rank().less(at) {
		return nil, 0
	}
	if k.waitlist.ranks == nil && k.waitlist.waiting > walkMost {
		k.makeIndex()
	}
	w := k.waitlist.head
	for x := k.waitlist.ranks; x != nil; {
		i := x.find(at)
		for j := range i {
			n += int(x.runs[j].size)
		}
		w, x = x.runs[i].first, x.runs[i].parts
	}
	for ; w.rank().less(at); w = w.at(k).next {
		n++
	}
	return w.at(k).prev, n
}

func (k *key) makeIndex() {
	k.waitlist.ranks = &ranks{[]run{{from: k.waitlist.head.rank(), first: k.waitlist.head}}}
	for w := k.waitlist.head; w != nil; w = w.at(k).next {
		k.indexInsert(w, true)
	}
}

// find returns the last run that begins at or before at, or the first if there is none.
func (x *ranks) find(at rank) int {
	low, high := 0, len(x.runs)
	for high-low > 1 {
		if mid := (low + high) / 2; at.less(x.runs[mid].from) {
			high = mid
		} else {
			low = mid
		}
	}
	return low
}

// whole returns the run that consists of x.
func (x *ranks) whole() run {
	r := x.runs[0]
	r.parts = x
	for _, part := range x.runs[1:] {
		r.size += part.size
	}
	return r
}

// indexInsert counts w, which is linked already. last says that it ranks behind everything in the index.
func (k *key) indexInsert(w *waiter, last bool) {
	root := run{parts: k.waitlist.ranks}
	if rest := root.insert(k, w, last); rest.size > 0 {
		k.waitlist.ranks = &ranks{[]run{k.waitlist.ranks.whole(), rest}}
	}
}

// insert adds w below r, and returns the end of r if that had to be split off. The caller updates r's size. A run that overflows at
// the tail of the queue stays full, since it is unlikely to grow again.
func (r *run) insert(k *key, w *waiter, last bool) (rest run) {
	x := r.parts
	if x == nil {
		return r.splitLeaf(k, w, last)
	}
	i := len(x.runs) - 1
	if !last {
		i = x.find(w.rank())
	}
	part := &x.runs[i]
	if part.size++; w.rank().less(part.from) {
		part.from, part.first = w.rank(), w
	}
	if rest = part.insert(k, w, last); rest.size == 0 {
		return rest
	}
	part.size -= rest.size
	if x.runs = slices.Insert(x.runs, i+1, rest); len(x.runs) <= partsMost {
		return run{}
	}
	keep := len(x.runs) / 2
	if last {
		keep = partsMost
	}
	sibling := &ranks{append(make([]run, 0, partsMost+1), x.runs[keep:]...)}
	x.runs = slices.Delete(x.runs, keep, len(x.runs))
	return sibling.whole()
}

func (r *run) splitLeaf(k *key, w *waiter, last bool) (rest run) {
	if r.size <= runMost {
		return run{}
	}
	size := int32(1)
	if !last {
		w, size = r.first, r.size/2
		for range r.size - size {
			w = w.at(k).next
		}
	}
	return run{from: w.rank(), first: w, size: size}
}

// indexRemove discounts w, which is still linked. Runs are dropped when they are empty, and never merged.
func (k *key) indexRemove(w *waiter) {
	if k.waitlist.waiting == 1 {
		k.waitlist.ranks = nil
		return
	}
	for len(k.waitlist.ranks.runs) == 1 && k.waitlist.ranks.runs[0].parts != nil {
		k.waitlist.ranks = k.waitlist.ranks.runs[0].parts
	}
	for x := k.waitlist.ranks; x != nil; {
		i := 0
		if w != k.waitlist.head {
			i = x.find(w.rank())
		}
		r := &x.runs[i]
		if r.size--; r.size == 0 {
			x.runs = slices.Delete(x.runs, i, i+1)
			return
		}
		if r.first == w {
			r.first = w.at(k).next
			r.from = r.first.rank()
		}
		x = r.parts
	}
}
