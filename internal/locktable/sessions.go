package locktable

import (
	"math"
	"time"
)

// session is what the table knows of a client's connection during a stint.
type session struct {
	generation uint32 // 0: place never used
	ended      bool
	leaving    bool  // Left is owed once undecided is 0
	undecided  int32 // commands of it that hang on a record not yet resolved
	barred     int32 // of those, the releases that wait for a barrier
	barredFrom Token // the lowest token that they can mean: the next to be issued when the first of them came
	silent     bool  // Leave was called
	returned   bool  // it has resumed an acquire at the start of this epoch
	// Resumable acquires are listed apart from the others, because there can be too many to walk.
	plain, resumable sent
	lines            []*line // in no order that means anything, but the same on every run
	lineByKey        map[string]*line
	held             int  // answers in lines
	overrun          bool // too many were: no more are held
}

// sent lists acquires of a session.
type sent struct {
	waiters *waiter // whose sender it is
	claims  *claim  // on others, that it has sent as well
}

// listOf returns the list that w belongs in.
func (x *session) listOf(w *waiter) *sent {
	if w.flags&Placed != 0 {
		return &x.resumable
	}
	return &x.plain
}

// queued yields the waiters of l that stand in a queue.
func (l *sent) queued(yield func(*waiter) bool) {
	for w := l.waiters; w != nil; w = w.sender.next {
		if w.state == queued && !yield(w) {
			return
		}
	}
	for c := l.claims; c != nil; c = c.next {
		if c.waiter.state == queued && !yield(c.waiter) {
			return
		}
	}
}

func (t *Table) eachSession(yield func(Session, *session) bool) {
	for loop, row := range t.sessions {
		for place := range row {
			if x := &row[place]; !yield(Session(loop)<<56|Session(place)<<32|Session(x.generation), x) {
				return
			}
		}
	}
}

// sessionOf is the state of a session, made if it is new; nil if its place has gone to a later one.
func (t *Table) sessionOf(s Session) *session {
	if loop, at := int(s>>56), int(s>>32)&(1<<24-1); loop < len(t.sessions) && at < len(t.sessions[loop]) {
		if x := &t.sessions[loop][at]; x.generation == uint32(s) {
			return x
		}
	}
	return t.newSession(s)
}

// newSession is sessionOf for one that is not there.
func (t *Table) newSession(s Session) *session {
	loop, at, generation := int(s>>56), int(s>>32)&(1<<24-1), uint32(s)
	for loop >= len(t.sessions) {
		t.sessions = append(t.sessions, nil)
	}
	if at >= len(t.sessions[loop]) {
		t.sessions[loop] = append(t.sessions[loop], make([]session, at+1-len(t.sessions[loop]))...)
	}
	x := &t.sessions[loop][at]
	if x.generation != generation {
		if int32(generation-x.generation) < 0 && x.generation != 0 {
			return nil
		}
		*x = session{generation: generation}
	}
	return x
}

// hasEnded says whether a session has ended; one from before this stint has.
func (t *Table) hasEnded(s Session) bool {
	loop, at := int(s>>56), int(s>>32)&(1<<24-1)
	if s == 0 || loop >= len(t.sessions) || at >= len(t.sessions[loop]) {
		return true
	}
	x := &t.sessions[loop][at]
	return x.generation != uint32(s) || x.ended
}

// hasLeft reports whether a session has ended, or sends nothing more.
func (t *Table) hasLeft(s Session) bool { return t.hasEnded(s) || t.sessionOf(s).silent }

// undecided counts a command of a session that hangs on a record, or (n -1) no longer does.
func (t *Table) undecided(s Session, n int32) {
	if x := t.sessionOf(s); x != nil {
		x.undecided += n
		if x.leaving && x.undecided == 0 {
			t.leavers = append(t.leavers, s)
		}
	}
}

// answer tells one session what became of its command.
func (t *Table) answer(kind Kind, s Session, flags Flags, id uint64, token Token, first []byte) {
	r := &t.out
	r.Session, r.Kind, r.Flags, r.ID, r.Token, r.Key = s, kind, flags, id, token, first
	t.sink.Reply(r)
}

// sender is one session that waits for a waiter's answer: the first that asked, or a later one if that has ended. prev and next are
// the neighbours in the list of its waiters.
type sender struct {
	session    Session // 0: it has ended, and claims may be left
	prev, next *waiter
}

// claim ties a waiter to one more session that has sent it.
type claim struct {
	session    Session // 0: it has ended
	waiter     *waiter
	prev, next *claim
}

// adopt makes s the sender of w, which has none.
func (t *Table) adopt(w *waiter, s Session) {
	w.sender.session = s
	x := t.sessionOf(s)
	if x == nil {
		return
	}
	l := x.listOf(w)
	if w.sender.next = l.waiters; l.waiters != nil {
		l.waiters.sender.prev = w
	}
	l.waiters = w
}

// disown takes w from its sender, if it has one.
func (t *Table) disown(w *waiter) {
	at := &w.sender
	if at.session == 0 {
		return
	}
	if at.prev != nil {
		at.prev.sender.next = at.next
	} else if x := t.sessionOf(at.session); x != nil && x.listOf(w).waiters == w {
		x.listOf(w).waiters = at.next
	}
	if at.next != nil {
		at.next.sender.prev = at.prev
	}
	*at = sender{}
}

// keep is adopt for a claim.
func (t *Table) keep(c *claim, s Session) {
	c.session = s
	x := t.sessionOf(s)
	if x == nil {
		return
	}
	l := x.listOf(c.waiter)
	if c.next = l.claims; l.claims != nil {
		l.claims.prev = c
	}
	l.claims = c
}

// drop is disown for a claim.
func (t *Table) drop(c *claim) {
	if c.session == 0 {
		return
	}
	if c.prev != nil {
		c.prev.next = c.next
	} else if x := t.sessionOf(c.session); x != nil && x.listOf(c.waiter).claims == c {
		x.listOf(c.waiter).claims = c.next
	}
	if c.next != nil {
		c.next.prev = c.prev
	}
	c.prev, c.next, c.session = nil, nil, 0
}

// sessions are those that wait for w's answer.
func (w *waiter) sessions(yield func(Session) bool) {
	if w.sender.session != 0 && !yield(w.sender.session) || !w.copies {
		return
	}
	for _, c := range w.rare.claims {
		if c.session != 0 && !yield(c.session) {
			return
		}
	}
}

// unclaimed says whether nobody waits for w's answer any more.
func (w *waiter) unclaimed() bool {
	for range w.sessions {
		return false
	}
	return true
}

// claimedBy says whether a session waits for w's answer.
func (w *waiter) claimedBy(s Session) bool {
	for by := range w.sessions {
		if by == s {
			return true
		}
	}
	return false
}

// Leave says that a session has ended, or (answer) that it sends nothing more and wants what hangs on records in flight
// answered, and then Left. Either way its waiters leave their queues, but for attempts that are about to be decided. A grant of it that is in flight is revoked once it
// has committed if the session has ended by then. Locks that it holds stay held.
func (t *Table) Leave(now time.Duration, s Session, answer bool) {
	if !t.leading {
		if answer {
			t.answer(Left, s, 0, 0, 0, nil)
		}
		return
	}
	x := t.sessionOf(s)
	if x == nil {
		return
	}
	t.dropLines(s, x, answer)
	t.now = now
	x.silent, x.leaving, x.ended = true, answer, x.ended || !answer
	t.orphan(&x.plain, math.MaxInt)
	t.orphan(&x.resumable, sweepInline/(1+len(t.orphans))) // in a mass disconnect, Tick does it all
	if answer && x.undecided == 0 {
		t.leavers = append(t.leavers, s)
	}
	t.finish()
}

// left answers a session that wanted to leave, if nothing of it is undecided.
func (t *Table) left(s Session) {
	if x := t.sessionOf(s); x != nil && x.leaving && x.undecided == 0 {
		x.leaving = false
		t.answer(Left, s, 0, 0, 0, nil)
	}
}

// Undelivered says that the answer to a grant was never handed to the socket of its session: if no other copy of it was,
// the token is revoked.
func (t *Table) Undelivered(_ time.Duration, _ Session, first []byte, token Token) {
	if !t.leading {
		return
	}
	name := append(append(t.nameBuf[:0], byte(len(first))), first...)
	k := t.index.find(name, t.index.hash(name))
	if k == nil || k.holder == nil || k.holder.token != token {
		return
	}
	g := k.holder
	t.inherit(g)
	if g.copies == forever {
		return
	}
	if g.copies--; g.copies <= 0 {
		t.revokes = append(t.revokes, revoke{g, token})
	}
}
