package locktable

import "slices"

// A change of leader visits no more than a few thousand grants, however many there are. Those without a timer of the present stint
// are linked in Table.unarmed. A new leader inherits them a part per Tick, and any of them as soon as a request concerns it. The
// deadline does not depend on when that happens, so a lease can end a little late, but never early.

// inheritMost is how many grants one Tick inherits.
const inheritMost = 2048

// newUnarmedList returns the head of an empty list.
func newUnarmedList() *grant {
	head := &grant{}
	head.tm.prev, head.tm.next = head, head
	return head
}

// inheriting reports whether any grant is still to be inherited.
func (t *Table) inheriting() bool { return t.unarmed.tm.next != t.unarmed }

func (t *Table) inheritSome() {
	for n := 0; n < inheritMost && t.inheriting(); n++ {
		t.inherit(t.unarmed.tm.next)
	}
}

// inherit arms g as of the start of the stint, unless it already has a hold of this stint. It precedes every use of g.hold other
// than reading ending and extends, which disarm has cleared.
func (t *Table) inherit(g *grant) {
	if g.order >= t.bornOrder {
		return
	}
	t.leases.cancel(g)
	g.hold = hold{granted: t.born, order: t.bornOrder, copies: forever}
	t.arm(g, t.born+t.rep.clock-t.bornClock) // what the lease clock has advanced since is not counted twice
}

// disarmAll hands all grants back to Table.unarmed at the end of a stint.
func (t *Table) disarmAll() {
	t.leases.moveBehind(t.unarmed)
	for _, f := range slices.Concat(t.undone, t.batch, t.pending) {
		for i := range f.items {
			t.disarm(f.items[i].grant)
		}
	}
}

// disarm clears what entries in flight have left on g, whose timer may have fired. g may be nil, or have ended.
func (t *Table) disarm(g *grant) {
	if g == nil || g.token == 0 {
		return
	}
	g.ending, g.extends, g.behind = false, 0, nil
	if !g.tm.linked() {
		pushBehind(t.unarmed, g)
	}
}
