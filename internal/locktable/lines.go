package locktable

import (
	"bytes"
	"sort"
)

// Wire 0.1: the client gives an answer to its oldest request for the key, so the answers to one session's acquires of
// one key keep the order of the requests (WIRES.md section 5.2).

// line is the acquires of one session for one key that are not answered yet, oldest first.
type line struct {
	name  []byte // behind its length byte
	at    int    // place in session.lines
	items []lineItem
}

// lineItem is an acquire that waits, or an answer that is held back.
type lineItem struct {
	order  uint64  // of the acquire, or of the one before it: it never falls
	waiter *waiter // nil: answered
	kind   Kind
	flags  Flags
	id     uint64
	token  Token
}

// maxHeldBack is how many answers may be held back for one session. Nobody paces who sends more behind an acquire that
// waits for ever: the session is told that it has Left.
const maxHeldBack = 4096

// fewLines are looked through one by one. Few sessions ever have more, but one read may bring 3,300 acquires for different
// keys, and then they are found by a map.
const fewLines = 8

func (x *session) lineOf(name []byte) *line {
	if x.lineByKey != nil {
		return x.lineByKey[string(name)]
	}
	for _, l := range x.lines {
		if bytes.Equal(l.name, name) {
			return l
		}
	}
	return nil
}

// addLine makes the line of a key that has none.
func (x *session) addLine(name []byte) *line {
	l := &line{name: bytes.Clone(name), at: len(x.lines)}
	x.lines = append(x.lines, l)
	switch {
	case x.lineByKey != nil:
		x.lineByKey[string(l.name)] = l
	case len(x.lines) > fewLines:
		x.lineByKey = make(map[string]*line)
		for _, l := range x.lines {
			x.lineByKey[string(l.name)] = l
		}
	}
	return l
}

// removeLine forgets a line that holds nothing any more.
func (x *session) removeLine(l *line) {
	last := len(x.lines) - 1
	x.lines[l.at], x.lines[last].at = x.lines[last], l.at
	x.lines[last] = nil
	x.lines = x.lines[:last]
	if last == 0 {
		x.lineByKey = nil // a map never gives memory back
	}
	delete(x.lineByKey, string(l.name))
}

// joinLine puts w behind its session's earlier acquires of its key.
func (t *Table) joinLine(w *waiter) {
	x := t.sessionOf(w.sender.session)
	if x == nil {
		return
	}
	l := x.lineOf(w.first.key.name)
	if l == nil {
		l = x.addLine(w.first.key.name)
	}
	l.items = append(l.items, lineItem{order: max(w.order, l.lastOrder()), waiter: w})
}

// lastOrder is the order of the last item, 0 without one.
func (l *line) lastOrder() uint64 {
	if len(l.items) == 0 {
		return 0
	}
	return l.items[len(l.items)-1].order
}

// itemOf finds the item of a waiter, nil if it has none.
func (l *line) itemOf(w *waiter) *lineItem {
	from := sort.Search(len(l.items), func(i int) bool { return l.items[i].order >= w.order })
	for i := from; i < len(l.items); i++ {
		if l.items[i].waiter == w {
			return &l.items[i]
		}
	}
	return nil
}

// answerBehindLine holds the answer to an acquire back if an older one of its session and key is unanswered.
func (t *Table) answerBehindLine(a *Acquire, kind Kind) bool {
	x := t.sessionOf(a.Session)
	if x == nil {
		return false
	}
	l := x.lineOf(a.Keys)
	if l == nil {
		return false
	}
	if !x.overrun {
		l.items = append(l.items, lineItem{order: l.lastOrder(), kind: kind, flags: a.Flags, id: a.ID})
		x.held++
		t.bound(a.Session, x)
	}
	return true
}

// bound gives a session up for which too many answers are held back.
func (t *Table) bound(s Session, x *session) {
	if x.held > maxHeldBack && !x.overrun {
		x.overrun = true
		t.answer(Left, s, 0, 0, 0, nil)
	}
}

// answerInLine answers w, as soon as all older ones are answered.
func (t *Table) answerInLine(w *waiter, s Session, kind Kind, token Token) {
	x := t.sessionOf(s)
	var l *line
	if x != nil {
		l = x.lineOf(w.first.key.name)
	}
	if l == nil {
		t.answer(kind, s, w.flags, w.id, token, w.first.key.name[1:])
		return
	}
	if i := l.itemOf(w); i != nil {
		*i = lineItem{order: i.order, kind: kind, flags: w.flags, id: w.id, token: token}
		x.held++
	}
	t.moveLine(s, x, l)
	t.bound(s, x)
}

// moveLine answers what no older acquire holds back any more. At a stop, wire 0.1 sends waiters nothing. The client would take a later
// no for their answer, so that becomes StopQueued too, and is not sent either.
func (t *Table) moveLine(s Session, x *session, l *line) {
	silent := false
	for len(l.items) > 0 && l.items[0].waiter == nil {
		i := l.items[0]
		l.items = l.items[1:]
		x.held--
		if silent = silent || i.kind == StopQueued; silent && i.kind != Granted {
			i.kind = StopQueued
		}
		t.answer(i.kind, s, i.flags, i.id, i.token, l.name[1:])
	}
	if len(l.items) > 0 {
		return
	}
	x.removeLine(l)
}

// dropLines forgets what a session that leaves would have been answered in order; with answer, only its queued waiters
// and what they hold back, which would be taken for their answers.
func (t *Table) dropLines(s Session, x *session, answer bool) {
	if !answer {
		x.lines, x.lineByKey, x.held = nil, nil, 0
		return
	}
	for i := len(x.lines) - 1; i >= 0; i-- {
		l := x.lines[i]
		rest, silent := l.items[:0], false
		for _, item := range l.items {
			switch {
			case item.waiter == nil && silent && item.kind != Granted:
				x.held--
			case item.waiter == nil || item.waiter.state == reserved || item.waiter.attempt && !silent:
				rest = append(rest, item)
			default:
				silent, item.waiter.attempt = true, false
			}
		}
		l.items = rest
		t.moveLine(s, x, l)
	}
}
