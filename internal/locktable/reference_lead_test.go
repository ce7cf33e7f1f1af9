package locktable_test

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/ticketing-go/ticketing/internal/locktable"
)

// refCommand is an acquire or a release; an acquire in a queue is a waiter.
type refCommand struct {
	session locktable.Session
	id      uint64
	keys    string
	flags   locktable.Flags
	token   locktable.Token // of a release
	wait    time.Duration
	lease   time.Duration // of an acquire, or of an extension
	acquire bool

	client string
	age    time.Duration // of a join, as are the next two
	place  uint64        // that it shows
	seat   uint64        // where it stands
	ahead  uint32        // how many stood before it when it was told
	told   time.Duration // the age that its grant keeps

	order  uint64
	barred bool // a barrier has committed since it came: N is true
	// attempt is an acquire with wait 0 that is in the queue until an earlier release of its session is decided; over is when
	// its wait was.
	attempt bool
	over    time.Duration
	due     time.Duration
	claims  []locktable.Session // of a waiter: whom the answer is for; 0.3: several
	flight  bool                // its grant is decided and not yet committed
	untold  bool                // a join that came while its grant was in flight
	asked   []locktable.Kind    // in order: the answer that is held back, if any
}

func (c *refCommand) names() []string { return keysOf(locktable.KeySet(c.keys)) }

func (c *refCommand) wants(key string) bool { return slices.Contains(c.names(), key) }

type refItem struct {
	entry   refEntry
	why     string // "release", "expiry", "revoke", ""
	cmd     *refCommand
	waiters []*refCommand
}

type refLead struct {
	t    *reference
	rep  *refReplicated
	by   locktable.Proposer
	born time.Duration

	stamp                time.Duration // when the last record was proposed
	stampAge             time.Duration // the stint's age then
	seq                  uint64
	order                uint64
	graceDue             time.Duration
	inGrace              bool
	queue                []*refCommand
	reserved             []*refCommand
	ending               map[locktable.Token][]*refCommand
	affirming            map[string][]*refCommand // by key and owner
	due                  map[locktable.Token]time.Duration
	readers              map[locktable.Token][]locktable.Session // whose A may have been delivered
	fixed                map[locktable.Token]bool                // reaffirmed: never revoked
	granter              map[locktable.Token]locktable.Session
	arrival              map[locktable.Token]uint64 // order of the acquire
	extending            map[locktable.Token]int    // extensions on their way
	barredFrom           map[locktable.Session]locktable.Token
	revokes              []locktable.Token
	batch                []*refItem
	pending              []refPending
	undone               []*refItem
	hold                 bool
	stopped              bool
	gone                 map[locktable.Session]bool
	leaving              []locktable.Session
	undecided            []*refCommand // commands that hang on a record
	ordered              []*refCommand // in-order acquires not yet answered
	keysShut             bool
	waitsShut            bool
	ticked, tickedLeases time.Duration // when deadlines were last looked at
	ties                 bool          // two deadlines fell due at the same instant: their order is not promised
}

type refPending struct {
	seq   uint64
	items []*refItem
}

func newRefLead(t *reference, by locktable.Proposer, now time.Duration) *refLead {
	l := &refLead{t: t, rep: &t.rep, by: by, born: now, stamp: now, ticked: now, tickedLeases: now, ending: map[locktable.Token][]*refCommand{},
		affirming: map[string][]*refCommand{}, due: map[locktable.Token]time.Duration{},
		readers: map[locktable.Token][]locktable.Session{}, fixed: map[locktable.Token]bool{},
		extending: map[locktable.Token]int{}, granter: map[locktable.Token]locktable.Session{}, arrival: map[locktable.Token]uint64{},
		gone: map[locktable.Session]bool{}, barredFrom: map[locktable.Session]locktable.Token{}}
	for _, g := range l.rep.grants {
		l.arm(g, now)
	}
	l.graceDue = now + l.rep.graceUntil - l.rep.clock
	l.inGrace = now < l.graceDue
	l.gates()
	return l
}

// armed is a lease as the server counts it.
func armed(lease time.Duration) time.Duration {
	ms := time.Millisecond
	return (lease + lease/1000 + ms - 1) / ms * ms
}

func (l *refLead) arm(g refGrant, now time.Duration) {
	l.due[g.token] = l.notBefore(now + armed(g.lease) - (l.rep.clock - g.at))
}

// free says whether the key will be free when all in flight has committed.
func (l *refLead) free(key string) bool {
	for _, w := range l.reserved {
		if w.wants(key) {
			return false
		}
	}
	g := l.rep.holder(key)
	if g == nil {
		return true
	}
	_, ending := l.ending[g.token]
	return ending
}

// grantable returns the waiters that can be granted now, in order of arrival.
func (l *refLead) grantable() (granted []*refCommand) {
	if l.inGrace {
		return nil
	}
	var blocked, taken []string
	for _, w := range l.queue {
		can := true
		for _, k := range w.names() {
			can = can && !slices.Contains(blocked, k) && !slices.Contains(taken, k) && l.free(k)
		}
		if can {
			granted, taken = append(granted, w), append(taken, w.names()...)
		} else {
			blocked = append(blocked, w.names()...)
		}
	}
	return granted
}

// step decides an end (or none) with all grants that follow.
func (l *refLead) step(end locktable.Token, why, keys string, cmd *refCommand) {
	if end != 0 {
		l.ending[end] = nil
	}
	var follow []*refCommand
	if !l.stopped {
		follow = l.grantable()
	}
	e := refEntry{kind: refStep, end: end, keys: keys}
	if n := l.tokensLeft(); n < uint64(len(follow)) {
		l.turnAway(follow[n:])
		l.step(end, why, keys, cmd)
		return
	}
	for _, w := range follow {
		w.flight = true
		l.queue = remove(l.queue, w)
		l.reserved = append(l.reserved, w)
		owner := uint64(0)
		if w.flags&locktable.Idempotent != 0 {
			owner = w.id
		}
		e.asks = append(e.asks, refGrant{keys: w.keys, lease: w.lease,
			flags: w.flags & (locktable.Idempotent | locktable.ByKey | locktable.Placed), owner: owner, client: w.client, age: w.age})
	}
	if end != 0 || len(follow) > 0 {
		l.batch = append(l.batch, &refItem{entry: e, why: why, cmd: cmd, waiters: follow})
	}
	l.gates()
}

// tokensLeft is how many tokens can still be asked for.
func (l *refLead) tokensLeft() uint64 {
	return uint64(locktable.LastToken-l.rep.next) + 1 - uint64(len(l.reserved))
}

// turnAway answers waiters for whom no token is left.
func (l *refLead) turnAway(ws []*refCommand) {
	for _, w := range ws {
		l.queue = remove(l.queue, w)
		l.t.counts.BusySpent++
		l.answerAll(w, locktable.Busy, 0)
	}
	l.gates()
}

func remove[T comparable](s []T, x T) []T {
	return slices.DeleteFunc(s, func(y T) bool { return y == x })
}

func (l *refLead) command(now time.Duration, c *refCommand) {
	if c.id == 0 {
		c.flags &^= locktable.Idempotent
	}
	if c.order == 0 {
		l.order++
		c.order = l.order
		if c.acquire && c.flags&locktable.InOrder != 0 {
			l.ordered = append(l.ordered, c)
		}
	}
	if l.hold {
		l.undone = append(l.undone, &refItem{entry: refEntry{kind: refBarrier}, cmd: c})
		return
	}
	if c.acquire && l.gone[c.session] {
		return
	}
	if c.acquire && slices.Contains(l.leaving, c.session) && c.lease > 0 && !c.attempt {
		switch w := l.waiterFor(c); {
		case w == nil:
			c.wait, c.due = 0, now // who sends nothing more does not queue
		case !w.flight:
			return // nor does he end the wait of others
		}
	}
	if c.attempt {
		l.attempt(now, c)
	} else if c.acquire {
		l.acquire(now, c)
	} else {
		l.release(now, c)
	}
}

func (l *refLead) release(now time.Duration, c *refCommand) {
	if c.flags&locktable.ByKey != 0 {
		l.releaseByKey(c)
		return
	}
	g := l.rep.grant(c.token)
	// Requests take effect in their order: if the acquire came later, this token was a guess.
	if g != nil && (l.arrival[g.token] > c.order || !g.mayBeEndedBy(c.client)) {
		l.t.counts.NotHelds++
		l.answer(c, locktable.NotHeld, c.token)
		return
	}
	if _, ending := l.ending[c.token]; ending && slices.ContainsFunc(c.names(), g.holds) {
		l.ending[c.token] = append(l.ending[c.token], c)
		return
	}
	switch {
	case g != nil && g.namedBy(c) && c.lease > 0:
		l.extending[c.token]++
		l.batch = append(l.batch, &refItem{entry: refEntry{kind: refExtend, end: c.token, keys: g.keys, lease: c.lease}, cmd: c})
	case g != nil && g.namedBy(c):
		l.step(c.token, "release", g.keys, c)
	case g != nil && slices.ContainsFunc(c.names(), g.holds):
		l.answer(c, locktable.Mismatched, c.token)
	case c.token < l.rep.next || c.barred:
		l.t.counts.NotHelds++
		l.answer(c, locktable.NotHeld, c.token)
	default:
		l.awaitBarrier(c)
	}
}

func (l *refLead) releaseByKey(c *refCommand) {
	g := l.rep.holder(string(locktable.KeySet(c.keys).First()))
	if g != nil && g.flags&locktable.ByKey != 0 {
		s, exact := l.granter[g.token], g.keys == c.keys
		_, ending := l.ending[g.token]
		switch mine := s == 0 || s == c.session || l.gone[s]; {
		case mine && !g.mayBeEndedBy(c.client):
			l.t.counts.NotHelds++
			l.answer(c, locktable.NotHeld, 0)
			return
		case mine && exact && l.arrival[g.token] > c.order:
			c.barred = true
		case mine && exact && ending:
			l.ending[g.token] = append(l.ending[g.token], c)
			return
		case mine && exact:
			l.step(g.token, "release", g.keys, c)
			return
		}
	}
	if c.barred {
		l.t.counts.NotHelds++
		l.answer(c, locktable.NotHeld, 0)
		return
	}
	l.awaitBarrier(c)
}

// awaitBarrier has a release wait. What it may name is not granted yet, unless others of its session wait already.
func (l *refLead) awaitBarrier(c *refCommand) {
	if !l.barred(c.session) {
		l.barredFrom[c.session] = l.rep.next
	}
	l.batch = append(l.batch, &refItem{entry: refEntry{kind: refBarrier}, cmd: c})
}

func (l *refLead) active(key string) bool {
	in := func(w *refCommand) bool { return w.wants(key) }
	return l.rep.holder(key) != nil || slices.ContainsFunc(l.queue, in) || slices.ContainsFunc(l.reserved, in)
}

func (l *refLead) acquire(now time.Duration, c *refCommand) {
	joins := c.flags&locktable.Placed != 0
	if l.graceEnds(now); l.inGrace && !(joins && (c.wait > 0 || c.lease == 0)) {
		l.busy(c, &l.t.counts.BusyGrace)
		return
	}
	if c.flags&locktable.Idempotent != 0 && c.id != 0 && (joins || locktable.KeySet(c.keys).Single()) && l.sameOwner(now, c) {
		return
	}
	if c.lease == 0 { // called off, and not known
		l.t.counts.Timeouts++
		l.answer(c, locktable.TimedOut, 0)
		return
	}
	shown := l.t.shown(now, c)
	if c.seat = shown; shown == 0 {
		c.seat = math.MaxUint64 // behind all
	}
	c.claims = []locktable.Session{c.session}
	fresh := 0
	for _, k := range c.names() {
		if !l.active(k) {
			fresh++
		}
	}
	l.enqueue(c)
	open := slices.Contains(l.grantable(), c)
	l.queue = remove(l.queue, c)
	full := l.full(c, fresh, open, shown)
	if !open && c.wait == 0 && (full != nil || !l.behindRelease(c)) {
		l.t.counts.Timeouts++
		l.answer(c, locktable.TimedOut, 0)
		return
	}
	if full != nil {
		l.busy(c, full)
		return
	}
	if shown == 0 {
		c.seat = l.t.nextPlace(now)
	}
	if open {
		c.untold = joins && c.wait > 0
		l.enqueue(c)
		l.step(0, "", "", nil)
		return
	}
	l.t.counts.Queued++
	c.due = max(c.due, l.ticked+time.Millisecond)
	if c.wait == 0 {
		c.attempt, c.over, c.due = true, now, locktable.Forever
		l.batch = append(l.batch, &refItem{entry: refEntry{kind: refBarrier}, cmd: c})
	}
	l.enqueue(c)
	l.gates()
	if joins && c.wait > 0 {
		l.tellPlace(c, c.session)
	}
}

// behindRelease says whether an attempt has an earlier release of its session before it that waits for a barrier and may free all
// that is not free.
func (l *refLead) behindRelease(c *refCommand) bool {
	if c.flags&locktable.Idempotent != 0 || !l.barred(c.session) {
		return false
	}
	taken := slices.DeleteFunc(c.names(), l.free)
	return len(taken) > 0 && !slices.ContainsFunc(taken, func(key string) bool {
		reserved := slices.ContainsFunc(l.reserved, func(w *refCommand) bool { return w.wants(key) })
		return !reserved && l.rep.holder(key).token < l.barredFrom[c.session]
	})
}

// barred says whether a release of a session waits for a barrier.
func (l *refLead) barred(s locktable.Session) bool {
	items := slices.Clone(l.batch)
	for _, p := range l.pending {
		items = append(items, p.items...)
	}
	return slices.ContainsFunc(items, func(i *refItem) bool {
		return i.entry.kind == refBarrier && i.cmd != nil && !i.cmd.acquire && i.cmd.session == s
	})
}

// attempt ends the wait of an attempt, unless the barrier was refused.
func (l *refLead) attempt(now time.Duration, c *refCommand) {
	switch {
	case !slices.Contains(l.queue, c) && !slices.Contains(l.reserved, c):
	case !c.barred:
		l.batch = append(l.batch, &refItem{entry: refEntry{kind: refBarrier}, cmd: c})
	case c.flight:
		c.attempt, c.due = false, c.over
	default:
		l.queue = remove(l.queue, c)
		l.t.counts.Timeouts++
		l.answerAll(c, locktable.TimedOut, 0)
		l.gates()
		l.step(0, "", "", nil)
	}
}

func (l *refLead) busy(c *refCommand, counter *uint64) {
	*counter++
	l.answer(c, locktable.Busy, 0)
}

func (l *refLead) enqueue(c *refCommand) {
	l.queue = append(l.queue, c)
	l.sort()
}

// sort puts the queue in the order of places.
func (l *refLead) sort() {
	slices.SortStableFunc(l.queue, func(a, b *refCommand) int {
		return cmp.Or(cmp.Compare(a.seat, b.seat), cmp.Compare(a.order, b.order))
	})
}

// waiterFor is the waiter that stands for the same acquire as c, or nil.
func (l *refLead) waiterFor(c *refCommand) *refCommand {
	for _, w := range append(slices.Clone(l.reserved), l.queue...) {
		if w.client == c.client && w.names()[0] == c.names()[0] && (refGrant{flags: w.flags, owner: w.id}).of(c.id, c.flags, c.client) {
			return w
		}
	}
	return nil
}

func affirmName(key string, owner uint64, flags locktable.Flags, client string) string {
	return fmt.Sprint(owner, flags&locktable.Placed, client, " ", key)
}

func (l *refLead) leave(now time.Duration, s locktable.Session, answer bool) {
	l.ordered = slices.DeleteFunc(l.ordered, func(c *refCommand) bool { return c.session == s })
	for _, w := range append(slices.Clone(l.queue), l.reserved...) {
		if (w.flight || w.attempt) && answer {
			continue
		}
		w.claims = remove(w.claims, s)
		if len(w.claims) == 0 && !w.flight {
			l.queue = remove(l.queue, w)
		}
	}
	l.gates()
	if !l.hold {
		l.step(0, "", "", nil)
	}
	if answer {
		l.leaving = append(l.leaving, s)
		l.left()
	} else {
		l.gone[s] = true
	}
}

// left tells those who send nothing more and have nothing in flight.
func (l *refLead) left() {
	for _, s := range slices.Clone(l.leaving) {
		if !l.inFlight(s) {
			l.leaving = remove(l.leaving, s)
			l.t.say(s, locktable.Left, &refCommand{}, 0)
		}
	}
}

func (l *refLead) inFlight(s locktable.Session) bool {
	for _, w := range append(slices.Clone(l.reserved), l.queue...) {
		if slices.Contains(w.claims, s) {
			return true
		}
	}
	for _, c := range l.commandsInFlight() {
		if c.session == s {
			return true
		}
	}
	return false
}

// commandsInFlight are those that hang on a record, reserved waiters apart.
func (l *refLead) commandsInFlight() (cs []*refCommand) {
	items := append(slices.Clone(l.batch), l.undone...)
	for _, p := range l.pending {
		items = append(items, p.items...)
	}
	for _, i := range items {
		if i.cmd != nil && i.entry.kind != refReaffirm && !i.cmd.attempt {
			cs = append(cs, i.cmd)
		}
	}
	for _, waiting := range l.ending {
		cs = append(cs, waiting...)
	}
	for _, waiting := range l.affirming {
		cs = append(cs, waiting...)
	}
	return cs
}

func (l *refLead) undelivered(s locktable.Session, token locktable.Token) {
	rs, ok := l.readers[token]
	if !ok || l.fixed[token] || !slices.Contains(rs, s) {
		return
	}
	at := slices.Index(rs, s)
	if l.readers[token] = slices.Delete(rs, at, at+1); len(l.readers[token]) == 0 {
		l.revokes = append(l.revokes, token)
	}
}

// answer gives the reply of one command that no waiter stands for, or holds it back for its order.
func (l *refLead) answer(c *refCommand, kind locktable.Kind, token locktable.Token) {
	if !c.acquire || c.flags&locktable.InOrder == 0 {
		l.t.say(c.session, kind, c, token)
		return
	}
	if !slices.Contains(l.ordered, c) {
		return // its session has ended
	}
	c.asked, c.token = append(c.asked, kind), token
	for i := 0; i < len(l.ordered); i++ {
		o := l.ordered[i]
		older := slices.ContainsFunc(l.ordered[:i], func(p *refCommand) bool {
			return p.session == o.session && p.keys == o.keys
		})
		if len(o.asked) > 0 && !older {
			l.ordered = slices.Delete(l.ordered, i, i+1)
			l.t.say(o.session, o.asked[0], o, o.token)
			if o.asked[0] == locktable.StopQueued {
				l.silence(o)
			}
			i = -1
		}
	}
}

// silence makes the noes that o held back what o got at a stop, which is nothing on wire 0.1.
func (l *refLead) silence(o *refCommand) {
	for _, p := range l.ordered {
		if p.session != o.session || p.keys != o.keys {
			continue
		}
		if len(p.asked) == 0 {
			return
		}
		if p.asked[0] != locktable.Granted {
			p.asked[0] = locktable.StopQueued
		}
	}
}

func (l *refLead) answerAll(w *refCommand, kind locktable.Kind, token locktable.Token) {
	if len(w.claims) == 1 && w.claims[0] == w.session {
		l.answer(w, kind, token)
		return
	}
	for _, s := range w.claims {
		l.t.say(s, kind, w, token)
	}
}
