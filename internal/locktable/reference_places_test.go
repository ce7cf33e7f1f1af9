package locktable_test

import (
	"slices"
	"time"

	"github.com/ticketing-go/ticketing/internal/locktable"
)

// The part of the reference's leader that deals with joins: PROTOCOL.md section 9.

// graceEnds lets those go on who have waited for the end of the grace.
func (l *refLead) graceEnds(now time.Duration) {
	if l.inGrace && now >= l.graceDue {
		l.inGrace = false
		if !l.hold {
			l.step(0, "", "", nil)
		}
	}
}

// full is the counter of the reason for which there is no room for an acquire, or nil. Who shows a place passes the gates, and
// has room of his own in the queues.
func (l *refLead) full(c *refCommand, fresh int, open bool, shown uint64) *uint64 {
	counts, limits, most := &l.t.counts, l.t.limits, l.t.limits.MaxWaiters
	if shown != 0 {
		most = limits.ReturnWaiters
	}
	keys, _ := l.use()
	gated, resumable := l.budgets()
	switch {
	case fresh > 0 && (l.keysShut && shown == 0 || keys+fresh > limits.MaxKeys):
		return &counts.BusyKeys
	case open && l.tokensLeft() == 0:
		return &counts.BusySpent
	case open:
		return nil
	case limits.MaxResumableWaiters > 0 && c.flags&locktable.Placed != 0:
		if resumable+len(c.names()) > limits.MaxResumableWaiters {
			return &counts.BusyResumable
		}
	case l.waitsShut && shown == 0 || gated >= limits.ReturnTotalWaiters:
		return &counts.BusyWaiters
	case slices.ContainsFunc(c.names(), func(k string) bool { return l.waitersOf(k) >= most }):
		return &counts.BusyKeyWaiters
	}
	return nil
}

func (l *refLead) waitersOf(key string) (n int) {
	for _, w := range l.queue {
		if w.wants(key) {
			n++
		}
	}
	return n
}

func (l *refLead) tellPlace(w *refCommand, s locktable.Session) {
	said := *w
	said.ahead = 0
	for _, key := range w.names() {
		ahead := uint32(0)
		for _, v := range l.queue[:slices.Index(l.queue, w)] {
			if v.wants(key) {
				ahead++
			}
		}
		said.ahead = max(said.ahead, ahead)
	}
	l.t.say(s, locktable.Queued, &said, 0)
}

// tellReturned tells joins whose grant was not made where they wait now.
func (l *refLead) tellReturned() {
	for _, w := range l.queue {
		if w.untold && !l.hold {
			w.untold = false
			for _, s := range w.claims {
				l.tellPlace(w, s)
			}
		}
	}
}

// joins is one more copy of w.
func (l *refLead) joins(now time.Duration, w, c *refCommand) {
	if l.conflicts(c, w.keys) {
		return
	}
	if w.flight || !slices.Contains(w.claims, c.session) {
		w.claims = append(w.claims, c.session)
	}
	w.age = max(w.age, c.age)
	shown := l.t.shown(now, c)
	if shown != 0 && shown < w.seat {
		w.seat = shown
		l.sort()
	}
	w.wait, w.due, w.lease = c.wait, c.due, c.lease
	join := c.flags&locktable.Placed != 0
	switch {
	case w.flight:
		w.untold = join && c.wait > 0
		return
	case join && c.wait == 0:
		l.queue = remove(l.queue, w)
		l.t.counts.Timeouts++
		l.answerAll(w, locktable.TimedOut, 0)
	default:
		w.due = max(c.due, l.ticked+time.Millisecond)
		if join {
			l.tellPlace(w, c.session)
		}
	}
	l.step(0, "", "", nil) // the order is new, or somebody has left
}

// sameOwner is WIRES.md section 4 and PROTOCOL.md section 9: one acquire for each client, owner and key.
func (l *refLead) sameOwner(now time.Duration, c *refCommand) bool {
	if w := l.waiterFor(c); w != nil {
		l.joins(now, w, c)
		return true
	}
	key := c.names()[0]
	g := l.rep.holder(key)
	if g == nil || g.first() != key || !g.of(c.id, c.flags, c.client) {
		return false
	}
	if _, ending := l.ending[g.token]; ending {
		return false
	}
	if l.conflicts(c, g.keys) {
		return true
	}
	l.fixed[g.token] = true
	l.revokes = remove(l.revokes, g.token)
	at := affirmName(key, c.id, c.flags, c.client)
	if l.affirming[at] = append(l.affirming[at], c); len(l.affirming[at]) == 1 {
		l.batch = append(l.batch, &refItem{entry: refEntry{kind: refReaffirm, keys: key, owner: c.id, flags: c.flags, client: c.client}, cmd: c})
	}
	return true
}

// conflicts rejects c if it reuses the identity of an acquire of other keys.
func (l *refLead) conflicts(c *refCommand, keys string) bool {
	if c.lease == 0 || c.keys == keys {
		return false
	}
	l.answer(c, locktable.Busy, 0)
	return true
}

// budgets is what counts against MaxTotalWaiters and against MaxResumableWaiters.
func (l *refLead) budgets() (gated, resumable int) {
	for _, w := range l.queue {
		if w.flags&locktable.Placed != 0 {
			resumable += len(w.names())
		}
		if w.flags&locktable.Placed == 0 || l.t.limits.MaxResumableWaiters == 0 {
			gated++
		}
	}
	return gated, resumable
}

func (g refGrant) first() string { return string(locktable.KeySet(g.keys).First()) }

// namedBy reports whether a release or a renewal means all of g.
func (g refGrant) namedBy(c *refCommand) bool {
	return g.keys == c.keys || g.flags&locktable.Placed != 0 && slices.Equal(c.names(), []string{g.first()})
}
