package locktable

import (
	"cmp"
	"slices"
	"time"
)

// Acquire decides an acquire. The table must be leading; a and its keys are the caller's again when it returns. The
// answer comes to the sink at once, when the record that it rests on has committed, or at its deadline.
func (t *Table) Acquire(now time.Duration, a *Acquire) {
	t.now = now
	t.order++
	if a.Flags&Idempotent != 0 && !a.identified() {
		nobody := *a
		nobody.Flags &^= Idempotent
		a = &nobody
	}
	if t.refused {
		t.postpone(acquireCommand(now, a, t.order))
		return
	}
	t.acquire(now, now, a, t.order)
	t.finish()
}

// TurnAway answers an acquire that its caller refuses for load with Busy: at once, or, InOrder, after the answers to older acquires of its
// session and key. The table must be leading; a and its keys are the caller's again when it returns.
func (t *Table) TurnAway(now time.Duration, a *Acquire) {
	t.order++
	if t.refused && a.Flags&InOrder != 0 { // older ones may have been put off, and are in no line yet
		c := acquireCommand(now, a, t.order)
		c.turnedAway = true
		t.postpone(c)
		return
	}
	t.answerAcquire(a, Busy)
}

// acquire decides an acquire that arrived then: its wait counts from that, however often it is decided again.
func (t *Table) acquire(now, arrived time.Duration, a *Acquire, order uint64) {
	if t.grace && !t.graceAdmits(now, a) {
		t.counts.BusyGrace++
		t.answerAcquire(a, Busy)
		return
	}
	keys := t.lookUp(a.Keys)
	if k := keys[0].key; k != nil && a.Flags&Idempotent != 0 && t.sameAcquire(now, arrived, k, a, order) {
		return
	}
	if a.Lease == 0 { // a join that is called off, and not known
		t.counts.Timeouts++
		t.answerAcquire(a, TimedOut)
		return
	}
	place := t.placeShown(now, a)
	t.noteReturn(now, a, place)
	open, no := t.admit(a, keys, place)
	if no != 0 {
		t.answerAcquire(a, no)
		return
	}
	if place == 0 {
		place = t.nextPlace(now)
	}
	if open && a.Flags&InOrder == 0 && t.atOnce() && t.allows(1, millisUp(a.Lease)) {
		t.grantAtOnce(now, a, order, keys)
		return
	}
	w := t.newWaiter(arrived, a, order, place, keys)
	w.tm.note(due(arrived, a.Wait))
	if open {
		w.fresh, w.untold = true, a.Flags&Placed != 0 && a.Wait > 0
		t.readyList = append(t.readyList[:0], w)
		t.step(nil, ByRelease, nil, t.readyList)
		return
	}
	t.counts.Queued++
	t.enqueue(w)
	if a.Wait == 0 {
		t.waits.schedule(w, never)
		t.awaitBarrier(attemptCommand(w))
		return
	}
	t.waits.schedule(w, w.tm.at())
	if a.Flags&Placed != 0 {
		t.tellPlace(w, a.Session)
	}
}

// graceAdmits says whether an acquire may come in during a grace, which it ends when that is over. Joins may: they wait in the
// order of their places, so that nobody who waited before the grace is overtaken after it.
func (t *Table) graceAdmits(now time.Duration, a *Acquire) bool {
	if t.GraceLeft(now) == 0 {
		t.endGrace()
		return true
	}
	return a.Flags&Placed != 0 && (a.Wait > 0 || a.Lease == 0)
}

// admit says whether the keys of an acquire are its own at once, or else may be waited for; no is the answer if neither.
// place is the one that it has shown, 0 if it has none.
func (t *Table) admit(a *Acquire, keys []named, place uint64) (open bool, no Kind) {
	if t.engine.owns(keys) {
		t.engine.counts.DirectAcquires++
		return false, Busy
	}
	most, at := t.limits.MaxWaiters, newcomer
	if place != 0 {
		most, at.place = t.limits.ReturnWaiters, place
	}
	fresh, full := 0, false
	open = true
	for i := range keys {
		k := keys[i].key
		open = open && t.eligible(keys[i].name, k, at)
		if k == nil {
			fresh++
			continue
		}
		full = full || int(k.waitlist.waiting) >= most
	}
	open = open || planting && t.doubled(keys)
	busy := t.refusal(a.Flags, place != 0, len(keys), fresh, open, full)
	switch {
	case !open && t.stopped && a.Flags&Placed != 0:
		return false, StopQueued
	case !open && (t.stopped || a.Wait == 0 && (busy != nil || !t.behindRelease(a, keys))):
		t.counts.Timeouts++
		return false, TimedOut
	case busy != nil:
		*busy++
		return false, Busy
	}
	return open, 0
}

// refusal is the counter of the reason for which an acquire is answered Busy, nil if it is taken on: fresh of its keys are not
// active, it can be granted at once (open), one of its queues is full. Who returns to his place is not kept out by those who
// have come since: he passes the gates.
func (t *Table) refusal(flags Flags, returns bool, keys, fresh int, open, full bool) *uint64 {
	mostTotal := t.limits.MaxTotalWaiters
	if returns {
		mostTotal = t.limits.ReturnTotalWaiters
	}
	switch {
	case fresh > 0 && (t.keysGate.Closed() && !returns || t.lockKeys()+fresh > t.limits.MaxKeys):
		return &t.counts.BusyKeys
	case open && t.spent(0):
		return &t.counts.BusySpent
	case open:
		return nil
	case t.budgeted(flags):
		if t.resumable+keys > t.limits.MaxResumableWaiters {
			return &t.counts.BusyResumable
		}
	case t.waitersGate.Closed() && !returns || t.gated >= mostTotal:
		return &t.counts.BusyWaiters
	case full:
		return &t.counts.BusyKeyWaiters
	}
	return nil
}

// behindRelease says whether an attempt without queueing has to stand in the queue until an earlier release of its session is
// decided, which may free its keys: requests of one session take effect in the order in which they were sent. That release can only
// free keys that were granted after it came. If one of the keys was held before, the attempt fails now: a later release must not hand
// it that key.
func (t *Table) behindRelease(a *Acquire, keys []named) (behind bool) {
	x := t.sessionOf(a.Session)
	if x == nil || x.barred == 0 || a.Flags&Idempotent != 0 {
		return false
	}
	for i := range keys {
		switch k := keys[i].key; {
		case k == nil || k.free():
		case k.reserved == nil && k.holder.token < x.barredFrom:
			return false
		default:
			behind = true
		}
	}
	return behind
}

// attemptOver ends the wait of an attempt that stood behind a release of its session.
func (t *Table) attemptOver(c *command) {
	switch w := c.waiter; {
	case w.order != c.order: // it was answered, or has left
	case !c.barred: // the barrier was refused, and the release waits for another
		t.awaitBarrier(c)
	case w.state == queued:
		t.timeOut(w)
	default:
		w.attempt = false
		w.tm.note(due(c.arrived, 0)) // should its grant be refused
	}
}

// named is one key of an acquire that is being decided: its state, or where to make it.
type named struct {
	name []byte
	hash uint64
	key  *key // nil: not active
}

// lookUp finds the keys of a set. What it returns is valid until the next call.
func (t *Table) lookUp(set KeySet) []named {
	n := 0
	for rest := set; len(rest) > 0; n++ {
		at := &t.named[n]
		at.name, rest = rest.first()
		at.hash = t.index.hash(at.name)
		at.key = t.index.find(at.name, at.hash)
	}
	return t.named[:n]
}

// due is the tick at which a wait is over that began with an arrival.
func due(arrived, wait time.Duration) int64 {
	if wait >= Forever-arrived {
		return never
	}
	return min(millisUp(arrived+wait), never)
}

// answerAcquire answers an acquire that becomes no waiter.
func (t *Table) answerAcquire(a *Acquire, kind Kind) {
	if a.Flags&InOrder != 0 && t.answerBehindLine(a, kind) {
		return
	}
	t.answer(kind, a.Session, a.Flags, a.ID, 0, a.Keys.First())
}

// Release decides a release. The table must be leading; r and its keys are the caller's again when it returns.
func (t *Table) Release(now time.Duration, r *Release) {
	t.now = now
	t.order++
	if t.refused {
		t.postpone(releaseCommand(r, t.order))
		return
	}
	t.release(now, r, t.order, nil)
	t.finish()
}

// Extend renews the lease of the token that r names: it ends no sooner than it would
// have, and no sooner than lease from the commit on. The answer is Extended or NotHeld.
func (t *Table) Extend(now time.Duration, r *Release, lease time.Duration) {
	x := *r
	x.lease = lease
	t.Release(now, &x)
}

// release decides r; c is the command that it comes from if it has waited for a record before.
func (t *Table) release(now time.Duration, r *Release, order uint64, c *command) {
	g, exact, unsure := t.namedBy(r)
	if g != nil && g.order > order { // the token was a guess, or the key somebody else's then
		g, exact, unsure = nil, false, false
	}
	if unsure && t.atOnce() { // nothing is about to be issued: a barrier would move the clock and tell no more
		unsure = false
		t.tellClock(now)
	}
	switch {
	case g != nil && g.ending:
		if c == nil {
			c = releaseCommand(r, order)
		}
		t.count(c, 1)
		g.addRelease(c)
	case exact && planting && planted(LostRelease, t.order):
		t.answer(Released, r.Session, r.Flags, r.ID, r.Token, r.Keys.First())
	case exact:
		t.releaseGrant(now, g, r, order)
	case g != nil:
		t.answer(Mismatched, r.Session, r.Flags, r.ID, r.Token, r.Keys.First())
	case unsure && (c == nil || !c.barred):
		if c == nil {
			c = releaseCommand(r, order)
		}
		t.awaitBarrier(c)
	default:
		t.counts.NotHelds++
		t.answer(NotHeld, r.Session, r.Flags, r.ID, r.Token, r.Keys.First())
	}
}

// releaseGrant decides the end of g, or that its lease begins anew.
func (t *Table) releaseGrant(now time.Duration, g *grant, r *Release, order uint64) {
	var it *item
	switch {
	case r.lease > 0:
		it = t.extend(g, r.lease)
	case r.Note != "":
		it = t.end(g, ByOperator, &Rest{Note: r.Note})
	case g.extends == 0 && t.atOnce():
		heirs := t.heirs(g)
		if t.allowsAll(heirs) {
			t.releaseAtOnce(now, g, r, heirs)
			return
		}
		it = t.step(g, ByRelease, nil, heirs)
	default:
		it = t.end(g, ByRelease, nil)
	}
	it.release = release{session: r.Session, id: r.ID, order: order, flags: r.Flags}
	t.undecided(r.Session, 1)
	t.undecidedReleases++
}

// namedBy is the grant that a release means and whether it names exactly its keys. With none, unsure says that only a
// barrier can tell: the token may be one that is about to be issued, or has been by a leader that this node does not know.
func (t *Table) namedBy(r *Release) (g *grant, exact, unsure bool) {
	g, exact, unsure = t.grantNamedBy(r)
	if g == nil {
		return nil, exact, unsure
	}
	if !t.clients.mayEnd(g.client, r.Client) {
		return nil, false, false
	}
	t.inherit(g)
	return g, exact, unsure
}

func (t *Table) grantNamedBy(r *Release) (g *grant, exact, unsure bool) {
	if r.Flags&ByKey != 0 {
		name, _ := r.Keys.first()
		k := t.index.find(name, t.index.hash(name))
		if k == nil || k.holder == nil || k.holder.flags&ByKey == 0 {
			return nil, false, true
		}
		g = k.holder
		t.inherit(g)
		if g.session != r.Session && !t.hasEnded(g.session) {
			return nil, false, true
		}
		return g, true, false
	}
	if planting && planted(StaleRelease, t.order) {
		name, _ := r.Keys.first()
		if k := t.index.find(name, t.index.hash(name)); k != nil && k.holder != nil && k.holder.single() {
			return k.holder, true, false
		}
	}
	if g = t.exactly(r.Token, r.Keys); g != nil {
		return g, true, false
	}
	for rest := r.Keys; len(rest) > 0; {
		var name []byte
		name, rest = rest.first()
		if k := t.index.find(name, t.index.hash(name)); k != nil && k.holder != nil && k.holder.token == r.Token {
			g = k.holder
			return g, g.flags&Placed != 0 && g.key == k && r.Keys.Single(), false
		}
	}
	return nil, false, r.Token >= t.rep.next
}

// awaitBarrier has c decided again when a barrier has been applied. One barrier is enough for all that come before it is proposed.
func (t *Table) awaitBarrier(c *command) {
	t.hang(c, 1)
	f := t.nextFlight()
	if n := len(f.items); n > 0 && f.record.Entries[n-1].Kind == Barrier {
		f.items[n-1].commands = append(f.items[n-1].commands, c)
		return
	}
	f.record.Entries = append(f.record.Entries, Entry{Kind: Barrier})
	f.items = append(f.items, item{waitersOf: &waitersOf{commands: []*command{c}}})
}

// hang counts a command that waits for a barrier, or (n -1) no longer does.
func (t *Table) hang(c *command, n int) {
	t.count(c, n)
	if c.kind == aRelease {
		if x := t.sessionOf(c.release.Session); x != nil {
			if x.barred == 0 {
				x.barredFrom = t.rep.next
			}
			x.barred += int32(n)
		}
	}
}

// command is an acquire or a release that cannot be decided yet.
type command struct {
	kind   commandKind
	barred bool // a barrier has been applied since it came: what is not known now never will be
	// turnedAway: the answer is Busy, but older acquires of the same session and key are answered first.
	turnedAway bool

	order   uint64
	arrived time.Duration // of an acquire
	acquire Acquire
	release Release
	keys    KeySet  // its own copy, which acquire and release use
	waiter  *waiter // of an attempt; another's, or nobody's, once its order is not the command's
}

type commandKind uint8

const (
	anAcquire commandKind = iota
	aRelease
	anAttempt // an acquire with wait 0 that stands in the queue until an earlier release of its session is decided
)

func acquireCommand(arrived time.Duration, a *Acquire, order uint64) *command {
	c := &command{kind: anAcquire, arrived: arrived, order: order, acquire: *a, keys: slices.Clone(a.Keys)}
	c.acquire.Keys = c.keys
	return c
}

func releaseCommand(r *Release, order uint64) *command {
	c := &command{kind: aRelease, order: order, release: *r, keys: slices.Clone(r.Keys)}
	c.release.Keys = c.keys
	return c
}

func attemptCommand(w *waiter) *command {
	w.attempt = true
	return &command{kind: anAttempt, arrived: w.arrived, order: w.order, waiter: w, acquire: Acquire{Session: w.sender.session}}
}

// postpone keeps a command until no record is in flight any more.
func (t *Table) postpone(c *command) {
	t.count(c, 1)
	t.postponed = append(t.postponed, c)
}

// count counts a command that cannot be decided yet, or (n -1) no longer.
func (t *Table) count(c *command, n int) {
	switch c.kind {
	case anAcquire:
		t.undecidedAcquires += n
		t.undecided(c.acquire.Session, int32(n))
	case aRelease:
		t.undecidedReleases += n
		t.undecided(c.release.Session, int32(n))
	case anAttempt: // the table counts it as a waiter
		t.undecided(c.acquire.Session, int32(n))
	}
}

// decideAgain decides commands in the order of their arrival; those that arrive anew (order 0) now.
func (t *Table) decideAgain(now time.Duration, again []*command) {
	slices.SortStableFunc(again, func(a, b *command) int { return cmp.Compare(a.order, b.order) })
	for _, c := range again {
		if c.order == 0 {
			t.order++
			c.order = t.order
		}
		switch c.kind {
		case anAcquire:
			x := t.sessionOf(c.acquire.Session)
			if x == nil || x.ended {
				continue
			}
			if c.turnedAway {
				t.answerAcquire(&c.acquire, Busy)
				continue
			}
			if x.leaving && !t.leaverAsks(&c.acquire) {
				continue
			}
			t.acquire(now, c.arrived, &c.acquire, c.order)
		case aRelease:
			t.release(now, &c.release, c.order, c)
		case anAttempt:
			t.attemptOver(c)
		}
		t.grantNext()
	}
	t.finish()
}
