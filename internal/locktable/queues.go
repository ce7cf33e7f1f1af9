package locktable

import (
	"cmp"
	"slices"
	"time"
)

// waiter is an acquire that waits, or whose grant is in flight. With one key and one session it is 128 bytes, a size in which
// memory is given out: with a word more it would take 144.
type waiter struct {
	first   link
	tm      timer[*waiter]
	place   uint64 // the queues are in the order of places, and of order where these are equal
	order   uint64 // of its arrival among all commands
	sender  sender // starts the second cache line: walking a queue or the wheel needs only the first
	id      uint64
	arrived time.Duration // with Timed: the latest moment at which its first copy can have been sent
	client  uint32        // its number in Table.clients
	lease   uint32        // milliseconds
	age     uint16        // of a join: the highest that has been read; seconds
	flags   Flags
	state   uint8
	fresh   bool  // never queued: its acquire is undecided while its grant is in flight
	copies  bool  // rare.claims may hold some
	untold  bool  // a join that came while its grant was in flight: it knows no place
	attempt bool  // it has no wait, and stands in the queue until an earlier release of its session is decided
	rare    *rare // nil for a single key and a single session
}

// rare is what a waiter has only if it waits for a set of keys, or was sent more than once.
type rare struct {
	spared bool // its wait ended during a grant that Raft refused, so it may be granted until the next Tick

	links  []link   // of the second and further keys of a set
	claims []*claim // of further copies of the same acquire
	joined int      // copies that came since its grant is in flight: undecided acquires
}

// link is where a waiter stands in the queue of one of its keys, and between whom.
type link struct {
	key        *key
	prev, next *waiter
}

const (
	queued   uint8 = iota // in the queues of its keys
	marked                // found to be grantable, in Table.readyList
	reserved              // its grant is in flight
)

func (w *waiter) timer() *timer[*waiter] { return &w.tm }

// links are w's links, one a key, in the order of the keys.
func (w *waiter) links(yield func(*link) bool) {
	if !yield(&w.first) || w.rare == nil {
		return
	}
	for i := range w.rare.links {
		if !yield(&w.rare.links[i]) {
			return
		}
	}
}

// at is where w stands in the queue of k, which must be one of its keys.
func (w *waiter) at(k *key) *link {
	if w.first.key == k {
		return &w.first
	}
	return w.rare.at(k)
}

func (r *rare) at(k *key) *link {
	i := 0
	for r.links[i].key != k {
		i++
	}
	return &r.links[i]
}

// newWaiter makes a waiter of an acquire, and the keys looked up that are not active yet. It stands in no queue yet.
func (t *Table) newWaiter(arrived time.Duration, a *Acquire, order, place uint64, keys []named) *waiter {
	w := t.waiters.get()
	w.id, w.place, w.order, w.arrived, w.flags = a.ID, place, order, arrived, a.Flags
	w.client, w.age, w.lease = t.clients.number(a.Client), a.ageSeconds(), uint32(millisUp(a.Lease))
	if a.Flags&Timed != 0 {
		w.arrived -= a.Age
	}
	t.adopt(w, a.Session)
	for i := range keys {
		k := keys[i].key
		if k == nil {
			k = t.newKey(keys[i].name, keys[i].hash)
		}
		if i == 0 {
			w.first.key = k
			continue
		}
		if w.rare == nil {
			w.rare = &rare{links: make([]link, len(keys)-1)}
		}
		w.rare.links[i-1] = link{key: k}
	}
	if a.Flags&InOrder != 0 {
		t.joinLine(w)
	}
	return w
}

// enqueue puts w at its place in the queue of each of its keys.
func (t *Table) enqueue(w *waiter) {
	w.state, w.fresh = queued, false
	if planting && planted(QueueJumped, t.order) {
		for l := range w.links {
			if l.key.waitlist.head != nil {
				w.place = min(w.place, l.key.waitlist.head.place-1)
			}
		}
	}
	for l := range w.links {
		if l.key.waitlist == noWaiters {
			l.key.waitlist = t.waitlists.get()
		}
		if l.key.insert(w); l.key.waitlist.waiting == 1 {
			t.listQueued(l.key)
		}
	}
	if w.flags&Idempotent != 0 {
		t.owners.add(w)
	}
	t.countWaiter(w, 1)
}

// unqueue takes w out of all its queues and disarms its deadline. What it leaves behind is touched.
func (t *Table) unqueue(w *waiter) {
	for l := range w.links {
		if l.key.remove(w); l.key.waitlist.waiting == 0 {
			t.unlistQueued(l.key)
		}
		t.touch(l.key)
	}
	if w.flags&Idempotent != 0 {
		t.owners.remove(w)
	}
	t.waits.cancel(w)
	t.countWaiter(w, -1)
}

// countWaiter counts w into its budget, or (n -1) out of it.
func (t *Table) countWaiter(w *waiter, n int) {
	t.waiting += n
	if w.flags&Placed != 0 {
		if t.resumable += n; w.rare != nil {
			t.resumable += n * len(w.rare.links)
		}
	}
	if !t.budgeted(w.flags) {
		t.gated += n
		t.waitersGate.Use(t.gated)
	}
}

// budgeted reports whether MaxResumableWaiters applies to an acquire, instead of the other limits of waiters.
func (t *Table) budgeted(flags Flags) bool {
	return flags&Placed != 0 && t.limits.MaxResumableWaiters > 0
}

func (t *Table) listQueued(k *key) {
	if k.waitlist.below = t.queued; k.waitlist.below != nil {
		k.waitlist.below.waitlist.above = k
	} else {
		t.oldestQueued = k
	}
	t.queued = k
	if t.changed != nil {
		t.tellChange(k)
	}
}

func (t *Table) unlistQueued(k *key) {
	if t.asleep == k {
		t.asleep = k.waitlist.below
	}
	for _, w := range t.walks {
		w.pass(k)
	}
	if k.waitlist.above != nil {
		k.waitlist.above.waitlist.below = k.waitlist.below
	} else {
		t.queued = k.waitlist.below
	}
	if k.waitlist.below != nil {
		k.waitlist.below.waitlist.above = k.waitlist.above
	} else {
		t.oldestQueued = k.waitlist.above
	}
	*k.waitlist = waitlist{}
	t.waitlists.put(k.waitlist)
	k.waitlist = noWaiters
	if t.changed != nil {
		t.tellChange(k)
	}
}

// free says whether nobody will hold k once everything in flight has committed.
func (k *key) free() bool { return k.reserved == nil && (k.holder == nil || k.holder.ending) }

// ready lists the waiters that the keys touched let through, in the order of their places. Two of them never share a key. If
// the token counter has not enough left for all, the last are turned away, and whoever stood behind them.
func (t *Table) ready() []*waiter {
	list := t.readyList[:0]
	if t.grace || planting && planted(LostWaiter, t.order) {
		return list
	}
	allowance := sweepInline * skipsPerRemoval
	for from := 0; ; {
		for ; from < len(t.touched); from++ {
			k := t.touched[from]
			if k.waitlist.head == nil || !k.free() {
				continue
			}
			if w := t.liveHead(k, &allowance); w != nil && t.grantable(w) {
				w.state = marked
				list = append(list, w)
			}
		}
		if len(list) > 1 {
			slices.SortFunc(list, inOrderOfPlaces)
		}
		if len(list) == 0 || !t.spent(len(list)-1) {
			break
		}
		last := len(list) - 1
		t.counts.BusySpent++
		for l := range list[last].links {
			l.key.touched = false // listed once more: the next in its queue is looked at
		}
		t.dismiss(list[last], Busy)
		list = list[:last]
	}
	t.readyList = list
	return list
}

// spent says whether the token counter has nothing left for one grant more than those asked for and extra others.
func (t *Table) spent(extra int) bool {
	return uint64(LastToken-t.rep.next)+1 <= uint64(t.asked+extra)
}

// reserve takes a grantable waiter out of its queues and keeps its keys for it.
func (t *Table) reserve(w *waiter) {
	if !w.fresh {
		t.unqueue(w)
	}
	w.state = reserved
	for l := range w.links {
		l.key.reserved = w
	}
	for s := range w.sessions {
		t.undecided(s, 1)
	}
	if w.fresh {
		t.undecidedAcquires++
	}
}

// unreserve ends the reservation of w's keys.
func (t *Table) unreserve(w *waiter) {
	for l := range w.links {
		if l.key.reserved == w {
			l.key.reserved = nil
		}
	}
	for s := range w.sessions {
		t.undecided(s, -1)
	}
	if w.fresh {
		w.fresh = false
		t.undecidedAcquires--
	}
	if w.rare != nil {
		t.undecidedAcquires -= w.rare.joined
		w.rare.joined = 0
	}
}

// requeue returns w, whose grant was not made, to its place in its queues with its old deadline. An attempt without queueing
// has a deadline that is over: the next Tick answers it, unless it is granted first. While a refused record is waited out it stands
// in the queue until the commands before it, which may free its key, have been decided again.
func (t *Table) requeue(w *waiter) {
	for l := range w.links {
		t.touch(l.key)
	}
	if w.unclaimed() {
		t.forgetWaiter(w)
		return
	}
	if t.stopped || w.lease == 0 {
		kind := StopQueued
		if w.lease == 0 { // called off while its grant was in flight
			kind = TimedOut
		}
		t.reply(w, kind, 0)
		t.forgetWaiter(w)
		return
	}
	t.enqueue(w)
	at := w.tm.at()
	if at <= millisUp(t.now) {
		w.rare = cmp.Or(w.rare, new(rare))
		w.rare.spared = true
	}
	if t.refused && w.flags&Idempotent == 0 && at == due(w.arrived, 0) {
		c := attemptCommand(w)
		c.barred = true
		t.postpone(c)
		at = never
	}
	t.waits.schedule(w, at)
	if w.untold {
		t.returned = append(t.returned, w)
	}
}

// timeOut answers w, whose wait is over.
func (t *Table) timeOut(w *waiter) {
	t.counts.Timeouts++
	if planting && planted(GrantAfterNo, faultEvery-1) {
		t.reply(w, TimedOut, 0)
		t.waits.schedule(w, never)
		return
	}
	t.dismiss(w, TimedOut)
}

// dismiss takes a queued waiter out with an answer to all its sessions.
func (t *Table) dismiss(w *waiter, kind Kind) {
	t.unqueue(w)
	t.reply(w, kind, 0)
	t.forgetWaiter(w)
}

func inOrderOfPlaces(a, b *waiter) int {
	return cmp.Or(cmp.Compare(a.place, b.place), cmp.Compare(a.order, b.order))
}

// Stop answers every queued acquire with StopQueued and lets none queue any more. What is in flight goes on. Of thousands of
// resumable acquires, only one per session is answered; the same holds for Lose.
func (t *Table) Stop(now time.Duration) {
	if !t.leading {
		return
	}
	t.now, t.stopped = now, true
	t.dismissAll(StopQueued)
	t.engine.stop(now)
	t.finish()
}

// reply answers all sessions of w.
func (t *Table) reply(w *waiter, kind Kind, token Token) {
	if planting && t.answered(w) {
		return
	}
	first := w.first.key.name[1:]
	for s := range w.sessions {
		if w.flags&InOrder != 0 {
			t.answerInLine(w, s, kind, token)
			continue
		}
		t.answer(kind, s, w.flags, w.id, token, first)
	}
}

// forgetWaiter gives back a waiter that stands in no queue and is owed no answer.
func (t *Table) forgetWaiter(w *waiter) {
	t.disown(w)
	if w.copies {
		for _, c := range w.rare.claims {
			t.drop(c)
		}
	}
	if planting {
		t.unanswer(w)
	}
	*w = waiter{}
	t.waiters.put(w)
}
