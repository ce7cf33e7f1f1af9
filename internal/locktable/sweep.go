package locktable

import (
	"slices"
	"time"
)

// Millions of resumable waiters can become stale at once: their connections end, their waits run out, or the server stops. No single
// call removes them all. They stay queued until Tick sweeps them, and are never granted meanwhile.
const (
	sweepInline = 64   // stale waiters that are removed at once, per session that leaves or per step that frees keys
	sweepMost   = 512  // stale waiters that one Tick removes
	singlyMost  = 4096 // resumable waiters up to which Stop and Lose answer each one, instead of one per session

	skipsPerRemoval = 16 // overdue waiters that a free key may skip in place of removing one stale waiter
)

// orphans holds the waiters and claims of a session that has left. Its fields are the sentinel heads of the two lists, so an element
// can unlink itself at any time.
type orphans struct {
	waiters waiter
	claims  claim
}

// orphan takes over a session's lists, sweeps up to most elements, and leaves the others to Tick.
func (t *Table) orphan(from *sent, most int) {
	if *from == (sent{}) {
		return
	}
	o := t.orphanages.get()
	if w := from.waiters; w != nil {
		o.waiters.sender.next, w.sender.prev = w, &o.waiters
	}
	if c := from.claims; c != nil {
		o.claims.next, c.prev = c, &o.claims
	}
	*from = sent{}
	t.orphans = append(t.orphans, o)
	t.sweepOrphans(most)
}

// sweepOrphans sweeps up to most elements of the session that left last, and returns the unused allowance.
func (t *Table) sweepOrphans(most int) (left int) {
	last := len(t.orphans) - 1
	o := t.orphans[last]
	for ; most > 0 && o.waiters.sender.next != nil; most-- {
		w := o.waiters.sender.next
		s := w.sender.session
		t.disown(w)
		settled := t.abandon(s, w)
		if !settled {
			t.adopt(w, s)
		}
	}
	for ; most > 0 && o.claims.next != nil; most-- {
		c := o.claims.next
		s := c.session
		t.drop(c)
		settled := t.abandon(s, c.waiter)
		if !settled {
			t.keep(c, s)
		}
	}
	if o.waiters.sender.next == nil && o.claims.next == nil {
		t.orphans = slices.Delete(t.orphans, last, last+1)
		t.orphanages.put(o)
	}
	return most
}

// abandon settles w after s was unlinked from it. It returns false if s is still connected and owed a reply that is being decided.
func (t *Table) abandon(s Session, w *waiter) bool {
	switch {
	case (w.state == reserved || w.attempt) && !t.hasEnded(s):
		return false
	case w.state == reserved:
		t.undecided(s, -1)
	case w.unclaimed():
		t.unqueue(w)
		t.forgetWaiter(w)
	}
	return true
}

// sweeping reports whether Tick has stale waiters to remove.
func (t *Table) sweeping() bool {
	blocksFreeKey := len(t.stalled) > 0 && !t.refused
	return len(t.orphans) > 0 || blocksFreeKey
}

// sweep removes some stale waiters, starting with those that block a free key.
func (t *Table) sweep() {
	for n := 0; n < sweepMost && len(t.stalled) > 0 && !t.refused; n += sweepInline {
		k := t.stalled[0]
		t.stalled = t.stalled[1:]
		if k.stalled { // else the key was forgotten meanwhile
			k.stalled = false
			t.touch(k)
			t.grantNext()
		}
	}
	for left := sweepMost; left > 0 && len(t.orphans) > 0; left-- {
		left = t.sweepOrphans(left)
	}
	t.grantNext()
}

// liveHead returns the first waiter of k that may be granted. It returns nil if there is none, or if the allowance of skips runs out;
// Tick continues then.
//
// It removes orphaned waiters, but only skips overdue ones, and leaves their replies to the wheel. The key then need not wait for those
// replies, and the wheel sends them in the order of arrival, in which those of one connection share a write.
func (t *Table) liveHead(k *key, allowance *int) *waiter {
	for w := k.first(); w != nil && w.state == queued; w = k.first() {
		orphaned := len(t.orphans) > 0 && t.orphaned(w)
		if !orphaned && !t.overdue(w) {
			return w
		}
		if *allowance <= 0 {
			t.stall(k)
			break
		}
		for l := range w.links {
			l.key.touched = l.key == k // the other keys of a set are listed again: ready may be past them
			t.touch(l.key)
		}
		switch {
		case orphaned:
			*allowance -= skipsPerRemoval
			t.unqueue(w)
			t.forgetWaiter(w)
		case w.flags&InOrder != 0: // skipped, it would hold back the reply to its session's next grant while that lease runs
			*allowance -= skipsPerRemoval
			t.timeOut(w)
		default:
			for range w.links {
				*allowance--
			}
			k.waitlist.skipped = w
		}
	}
	return nil
}

// stall leaves the rest of k's stale waiters to Tick.
func (t *Table) stall(k *key) {
	if !k.stalled {
		k.stalled = true
		t.stalled = append(t.stalled, k)
	}
}

// orphaned reports whether every session of w has left, or was told that the table stops.
func (t *Table) orphaned(w *waiter) bool {
	if w.flags&Placed == 0 || w.attempt {
		return false
	}
	for s := range w.sessions {
		if !t.hasLeft(s) && !t.stopped {
			return false
		}
	}
	return true
}

// overdue reports whether a Tick would time w out now. After a pause of the process, a release or an expiry can come first. A wait
// that ends together with the grace period is in time.
func (t *Table) overdue(w *waiter) bool {
	tick := int64(t.now / time.Millisecond)
	waitOver := max(w.tm.at(), t.waits.tick+1) <= tick
	afterGrace := t.uptime.read(t.now).Milliseconds() > millisUp(t.graceOver)
	spared := w.rare != nil && w.rare.spared
	return waitOver && afterGrace && !spared
}

// dismissAll answers every queued acquire, in the order of places. Beyond singlyMost resumable waiters it answers one per session
// and orphans them all: on the wire, that reply addresses the whole connection.
func (t *Table) dismissAll(kind Kind) {
	singly := t.resumable <= singlyMost
	var all []*waiter
	for _, x := range t.eachSession {
		all = slices.AppendSeq(all, x.plain.queued)
		if singly {
			all = slices.AppendSeq(all, x.resumable.queued)
		}
	}
	slices.SortFunc(all, inOrderOfPlaces)
	for _, w := range slices.Compact(all) {
		t.dismiss(w, kind)
	}
	for s, x := range t.eachSession {
		for w := range x.resumable.queued {
			t.answer(kind, s, w.flags, w.id, 0, w.first.key.name[1:])
			t.orphan(&x.resumable, 0)
			break
		}
	}
}

// dropQueues leaves all queued waiters to the garbage collector. The stint, which also refers to them, must be discarded next.
func (t *Table) dropQueues() {
	for k := t.queued; k != nil; k = t.queued {
		t.unlistQueued(k)
		t.touch(k)
	}
	for _, k := range t.stalled {
		k.stalled = false
	}
}
