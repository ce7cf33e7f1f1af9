package locktable

import (
	"bytes"
	"slices"
	"time"
)

// An acquire of wire 0.3 (WIRES.md section 4) and a join (PROTOCOL.md section 9) may be sent again, on any connection, and stays
// the same acquire: it is known by its client, its owner and its first key.

// identity is what tells one such acquire for a key from another.
type identity struct {
	owner  uint64
	client uint32
	placed Flags // Placed or 0: a join is never taken for an acquire of wire 0.3, nor the other way round
}

// affirmKey names a reaffirmation in flight. It outlives the key's state, so it has the name.
type affirmKey struct {
	name string
	identity
}

func (w *waiter) identity() identity { return identity{w.id, w.client, w.flags & Placed} }

// identified reports whether a can be recognized when it is sent again.
func (a *Acquire) identified() bool {
	return a.Flags&Idempotent != 0 && a.ID != 0 && (a.Flags&Placed != 0 || a.Keys.Single())
}

// wants reports whether w waits for exactly these keys.
func (w *waiter) wants(keys KeySet) bool {
	for l := range w.links {
		var found bool
		if keys, found = bytes.CutPrefix(keys, l.key.name); !found {
			return false
		}
	}
	return len(keys) == 0
}

// known is the waiter for k that stands for the acquire of that identity, or nil.
func (t *Table) known(k *key, who identity) *waiter {
	if w := k.reserved; w != nil && w.first.key == k && w.flags&Idempotent != 0 && w.identity() == who {
		return w
	}
	if k.waitlist.head == nil {
		return nil
	}
	return t.owners.find(k, who)
}

// heldBy is the grant by which k is held for the acquire of that identity, or nil; one that is about to end does not count.
func (k *key) heldBy(who identity) *grant {
	if g := k.holder; g != nil && g.key == k && !g.ending && g.isOf(who.owner, who.placed, who.client) {
		return g
	}
	return nil
}

// Knows says whether an acquire was sent before, and waits since then or holds its key. The table must be leading.
func (t *Table) Knows(a *Acquire) bool {
	if !a.identified() {
		return false
	}
	k := t.lookUp(a.Keys)[0].key
	if k == nil {
		return false
	}
	who := t.identityOf(a)
	return t.known(k, who) != nil || k.heldBy(who) != nil
}

// leaverAsks says whether an acquire of a session that sends nothing more is still to be decided. If so it gets one attempt without
// queueing. A copy of a queued acquire is dropped: the attempt would end the wait of the other sessions that sent it. A copy of one whose
// grant is in flight gets that answer. Who calls a join off does so for all sessions that sent it.
func (t *Table) leaverAsks(a *Acquire) bool {
	if a.Lease == 0 {
		return true
	}
	if k := t.lookUp(a.Keys)[0].key; k != nil && a.Flags&Idempotent != 0 {
		if w := t.known(k, t.identityOf(a)); w != nil {
			return w.state == reserved
		}
	}
	a.Wait = 0
	return true
}

func (t *Table) identityOf(a *Acquire) identity {
	return identity{a.ID, t.clients.number(a.Client), a.Flags & Placed}
}

// sameAcquire takes a for one that is known already for k, if it is.
func (t *Table) sameAcquire(now, arrived time.Duration, k *key, a *Acquire, order uint64) bool {
	who := t.identityOf(a)
	w, g := t.known(k, who), k.heldBy(who)
	switch {
	case w == nil && g == nil:
		return false
	case a.Lease > 0 && (w != nil && !w.wants(a.Keys) || w == nil && !bytes.Equal(g.keys(), a.Keys)):
		// Replies name only the first key, so the client would take the other acquire's grant for these keys.
		t.answerAcquire(a, Busy)
		return true
	case w != nil:
		t.joinWaiter(now, arrived, w, a)
		return true
	}
	// From here on no notice of an undelivered answer revokes the token: the one that this frame asks for may be the
	// one that is read.
	g.copies = forever
	c := acquireCommand(arrived, a, order)
	t.count(c, 1)
	at := affirmKey{string(k.name), who}
	if list := t.affirming[at]; list != nil {
		t.affirming[at] = append(list, c)
		return true
	}
	if t.affirming == nil {
		t.affirming = make(map[affirmKey][]*command)
	}
	t.affirming[at] = append(t.affirming[at], c)
	f := t.nextFlight()
	f.record.Entries = append(f.record.Entries, Entry{
		Kind: Reaffirm, Keys: c.keys, Rest: &Rest{Owner: a.ID, Flags: a.Flags & (Idempotent | Placed), Client: a.Client},
	})
	f.items = append(f.items, item{waitersOf: &waitersOf{affirm: at}})
	return true
}

// joinWaiter has one more copy of an acquire share its waiter w. While that is queued, each session gets one answer, however many
// copies it sent. Once the grant is in flight, every copy that still comes gets one. Wait and lease are those of the copy that came
// last, but a grant in flight keeps its own.
func (t *Table) joinWaiter(now, arrived time.Duration, w *waiter, a *Acquire) {
	t.claim(w, a.Session)
	if age := a.ageSeconds(); age > w.age {
		if w.age = age; w.flags&Timed != 0 {
			w.arrived = arrived - a.Age
		}
	}
	place := t.placeShown(now, a)
	earlier := place != 0 && place < w.place
	w.lease = uint32(millisUp(a.Lease))
	if w.state == reserved {
		if earlier {
			w.place = place // should the grant be refused
		}
		w.untold = a.Flags&Placed != 0 && a.Wait > 0
		w.tm.note(due(arrived, a.Wait))
		return
	}
	if a.Flags&Placed != 0 && a.Wait == 0 {
		t.counts.Timeouts++
		t.dismiss(w, TimedOut)
		return
	}
	t.waits.cancel(w)
	t.waits.schedule(w, due(arrived, a.Wait))
	for l := range w.links {
		if l.key.unskip(w) {
			t.touch(l.key)
		}
	}
	if earlier {
		for l := range w.links {
			l.key.remove(w)
		}
		w.place = place
		for l := range w.links {
			l.key.insert(w)
			t.touch(l.key)
		}
	}
	if a.Flags&Placed != 0 {
		t.tellPlace(w, a.Session)
	}
}

// claim has the answer to w go to one more copy.
func (t *Table) claim(w *waiter, s Session) {
	if w.state != reserved && w.claimedBy(s) {
		return
	}
	if w.state != reserved && (w.sender.session == 0 || len(t.orphans) > 0 && t.hasLeft(w.sender.session)) {
		t.disown(w)
		t.adopt(w, s)
		return
	}
	if w.rare == nil {
		w.rare = &rare{}
	}
	if w.state == reserved {
		t.undecided(s, 1)
		t.undecidedAcquires++
		w.rare.joined++
	}
	if w.sender.session == 0 {
		t.adopt(w, s)
		return
	}
	if w.state == queued { // one that waits for ever may be sent on any number of connections, one after another
		if i := slices.IndexFunc(w.rare.claims, func(c *claim) bool { return c.session == 0 }); i >= 0 {
			t.keep(w.rare.claims[i], s)
			return
		}
	}
	c := &claim{waiter: w}
	w.rare.claims = append(w.rare.claims, c)
	w.copies = true
	t.keep(c, s)
}

// answerAffirmed answers the acquires that asked whether they hold. If the key is not theirs any more they arrive anew, at the
// end of the queue, since they stood in none.
func (t *Table) answerAffirmed(at affirmKey, held affirmation, again []*command) []*command {
	for _, c := range t.unaffirm(at) {
		if held.token == 0 {
			again = append(again, c)
			continue
		}
		t.counts.Reaffirms++
		t.out.Age = held.age
		t.answer(Granted, c.acquire.Session, c.acquire.Flags, c.acquire.ID, held.token, c.keys.First())
	}
	return again
}

// unaffirm takes the acquires of a reaffirmation that is resolved.
func (t *Table) unaffirm(at affirmKey) []*command {
	list := t.affirming[at]
	delete(t.affirming, at)
	for _, c := range list {
		c.order = 0
		t.count(c, -1)
	}
	return list
}
