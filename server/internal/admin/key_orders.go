package admin

import (
	"bytes"
	"cmp"
	"container/heap"
	"slices"

	"github.com/ticketing-go/ticketing/internal/locktable"
)

const defaultOrder = "waiters"

// orders are the ways in which keys can be asked for: a negative number says that a comes first.
var orders = map[string]func(a, b *locktable.KeyView) int{
	"waiters": func(a, b *locktable.KeyView) int {
		return cmp.Compare(b.Waiters+b.Reservations, a.Waiters+a.Reservations)
	},
	"oldest": func(a, b *locktable.KeyView) int { return cmp.Compare(b.OldestWait, a.OldestWait) },
	"held":   func(a, b *locktable.KeyView) int { return cmp.Compare(b.Held, a.Held) },
	"stuck":  compareStuck,
}

// needsAllKeys reports whether an order distinguishes keys that nobody waits for.
func needsAllKeys(order string) bool { return order == "held" }

// compareStuck puts the locks that are waited for first. Among them, holders that do not renew come first, and then the longest holds.
func compareStuck(a, b *locktable.KeyView) int {
	return cmp.Or(cmp.Compare(suspicion(b), suspicion(a)), cmp.Compare(b.Held, a.Held))
}

// suspicion is 2 for a lock that is waited for, 1 if its holder renews it, and 0 for any other key.
func suspicion(v *locktable.KeyView) int {
	switch {
	case v.Waiters+v.Reservations == 0 || v.Reserved || v.Token == 0:
		return 0
	case v.Renewing:
		return 1
	}
	return 2
}

// first keeps the first keys of an order, as many as keys has room for. As a heap it has the last of them on top.
type first struct {
	name  string // of the order
	order func(a, b *locktable.KeyView) int
	keys  []locktable.KeyView // with keys of their own
}

func (f *first) compare(a, b *locktable.KeyView) int {
	if c := f.order(a, b); c != 0 {
		return c
	}
	return bytes.Compare(a.Key, b.Key)
}

// Len implements heap.Interface, as do the next four.
func (f *first) Len() int           { return len(f.keys) }
func (f *first) Less(i, j int) bool { return f.compare(&f.keys[i], &f.keys[j]) > 0 }
func (f *first) Swap(i, j int)      { f.keys[i], f.keys[j] = f.keys[j], f.keys[i] }
func (f *first) Push(any)           {}
func (f *first) Pop() any           { return nil }

// offer takes v if it is among the first. It copies what it keeps, into the memory of what it drops: nothing is decided meanwhile.
func (f *first) offer(v *locktable.KeyView) {
	if len(f.keys) < cap(f.keys) {
		f.keys = append(f.keys, *v)
		f.keys[len(f.keys)-1].Key = bytes.Clone(v.Key)
		f.keys[len(f.keys)-1].ReservationID = bytes.Clone(v.ReservationID)
		if len(f.keys) == cap(f.keys) {
			heap.Init(f)
		}
		return
	}
	last := &f.keys[0]
	if f.compare(v, last) > 0 {
		return
	}
	name := append(last.Key[:0], v.Key...)
	id := append(last.ReservationID[:0], v.ReservationID...)
	*last = *v
	last.Key, last.ReservationID = name, id
	heap.Fix(f, 0)
}

// sorted returns up to most keys in their order, each once. It ends the use of f.
func (f *first) sorted(most int) []locktable.KeyView {
	slices.SortFunc(f.keys, func(a, b locktable.KeyView) int { return f.compare(&a, &b) })
	listed := map[string]bool{}
	keys := slices.DeleteFunc(f.keys, func(v locktable.KeyView) bool {
		repeated := listed[string(v.Key)]
		listed[string(v.Key)] = true
		return repeated
	})
	return keys[:min(most, len(keys))]
}

// ranking keeps the first keys of every order.
type ranking []*first

func newRanking(room int) (r ranking) {
	for name, order := range orders {
		r = append(r, &first{name: name, order: order, keys: make([]locktable.KeyView, 0, room)})
	}
	return r
}

func (r ranking) offer(v *locktable.KeyView) {
	for _, f := range r {
		f.offer(v)
	}
}

// sorted returns up to most keys for each order.
func (r ranking) sorted(most int) map[string][]locktable.KeyView {
	byOrder := map[string][]locktable.KeyView{}
	for _, f := range r {
		byOrder[f.name] = f.sorted(most)
	}
	return byOrder
}
