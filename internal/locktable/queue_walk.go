package locktable

import (
	"slices"
	"time"
)

// QueueWalk visits the keys that are waited for, a few at a time, and no others. The table may
// change between two steps. A queue that lasts throughout the walk is shown. One that begins or ends
// meanwhile may be missed, and only a key that reservations wait for can be shown again.
//
// Its methods are called as the table's are.
type QueueWalk struct {
	table      *Table
	next, last *key // the rest of the list of keys with a queue, oldest first; next nil: none
	keyQueues  int  // the rest of sales.keyQueueList, from its end, where removals cannot hide one
}

// WalkQueues begins a walk over the keys that have connected waiters, and optionally over those that
// reservations wait for. The caller must Close it.
func (t *Table) WalkQueues(withReservations bool) *QueueWalk {
	w := &QueueWalk{table: t, next: t.oldestQueued, last: t.queued}
	if withReservations {
		w.keyQueues = len(t.engine.sales.keyQueueList)
	}
	t.walks = append(t.walks, w)
	return w
}

// Step shows up to most keys, and reports whether any are left. show must not call the table.
func (w *QueueWalk) Step(now time.Duration, most int, show func(*KeyView)) (more bool) {
	t := w.table
	w.keyQueues = min(w.keyQueues, len(t.engine.sales.keyQueueList))
	for ; most > 0 && w.more(); most-- {
		if w.take(now, &t.shown) {
			show(&t.shown)
		}
	}
	t.shown = KeyView{}
	return w.more()
}

// Close ends the walk.
func (w *QueueWalk) Close() {
	w.table.walks = slices.DeleteFunc(w.table.walks, func(other *QueueWalk) bool { return other == w })
}

func (w *QueueWalk) more() bool { return w.next != nil || w.keyQueues > 0 }

// take advances by one queue, and describes its key in v. It reports false if that key is in both lists.
func (w *QueueWalk) take(now time.Duration, v *KeyView) bool {
	t := w.table
	if k := w.next; k != nil {
		w.pass(k)
		t.view(k, now, v)
		return true
	}
	w.keyQueues--
	name := append(t.nameBuf[:0], t.engine.sales.keyQueueList[w.keyQueues].name...)
	k := t.index.find(name, t.index.hash(name))
	switch {
	case k == nil:
		*v = KeyView{Key: name[1:], Reservations: t.engine.sales.waitingFor(name, maxSerial)}
	case k.waitlist.head != nil:
		return false
	default:
		t.view(k, now, v)
	}
	return true
}

// pass moves the ends of the walk off k, which has been shown or is about to leave the list.
func (w *QueueWalk) pass(k *key) {
	switch {
	case k == w.next && k == w.last:
		w.next, w.last = nil, nil
	case k == w.next:
		w.next = k.waitlist.above
	case k == w.last:
		w.last = k.waitlist.below
	}
}
