package history

import (
	"slices"
	"sort"
	"time"
)

// clock knows what stretches a bound: spans in which the observer or the service did not run, or the whole service was
// silent, and spans without a stable leader.
type clock struct {
	l        Limits
	stalls   []Window
	unstable []Window
}

// answerWithin is how long after Limits.HandOver a session that lives may be without an answer that is due, beside the
// time without a stable leader. Clients of drills are more patient.
const answerWithin = 2 * time.Second

// farOff is later than anything, and leaves room to add to it.
const farOff = Never / 4

func newClock(h *History, l Limits) *clock {
	c := &clock{l: l, stalls: sortedWindows(slices.Concat(h.Stalls, h.Silences)), unstable: sortedWindows(h.Unstable)}
	for i := range c.unstable {
		c.unstable[i].To = min(c.unstable[i].To, farOff)
	}
	return c
}

// sortedWindows are disjoint windows in ascending order that cover the same time.
func sortedWindows(ws []Window) []Window {
	ws = append([]Window(nil), ws...)
	sort.Slice(ws, func(i, j int) bool { return ws[i].From < ws[j].From })
	var out []Window
	for _, w := range ws {
		if n := len(out); n > 0 && w.From <= out[n-1].To {
			out[n-1].To = max(out[n-1].To, w.To)
			continue
		}
		out = append(out, w)
	}
	return out
}

// overlapping are the windows of a sorted list that share an instant with [from, to].
func overlapping(ws []Window, from, to time.Duration) []Window {
	i := sort.Search(len(ws), func(i int) bool { return ws[i].To >= from })
	j := i
	for j < len(ws) && ws[j].From <= to {
		j++
	}
	return ws[i:j]
}

// late is the instant d after from, put off by every stall on the way. A stall counts in full: what came in just
// before it is read only after it.
func (c *clock) late(from, d time.Duration) time.Duration {
	to := from + d
	for i := sort.Search(len(c.stalls), func(i int) bool { return c.stalls[i].To >= from }); i < len(c.stalls); i++ {
		if c.stalls[i].From > to {
			break
		}
		to += c.stalls[i].To - c.stalls[i].From
	}
	return to
}

// unsettled says that [from, to] touches a span without a stable leader.
func (c *clock) unsettled(from, to time.Duration) bool {
	return len(overlapping(c.unstable, from, to)) > 0
}

// settled is how much of a span had a stable leader and an observer that ran.
func (c *clock) settled(from, to time.Duration) time.Duration {
	left := to - from
	for _, w := range sortedWindows(slices.Concat(overlapping(c.stalls, from, to), overlapping(c.unstable, from, to))) {
		left -= max(0, min(w.To, to)-max(w.From, from))
	}
	return left
}

// again is the instant by which what was asked for at call and is due at due must come, d being how much later it may:
// counted anew from the end of every span without a stable leader that it falls into.
func (c *clock) again(call, due, d time.Duration) time.Duration {
	by := c.late(due, d)
	for _, w := range overlapping(c.unstable, call, Never) {
		if w.From > by {
			break
		}
		by = max(by, c.late(w.To, d))
	}
	return by
}

// read is the latest instant at which a request has been read. A process that stands still finds in its socket what was sent meanwhile,
// or so shortly before that it had not been read, and counts the wait from when it goes on.
func (c *clock) read(op *Op) time.Duration {
	known := op.Queued
	if known == 0 {
		known = op.Call + c.l.HandOver // it is not known; but no message is under way for longer
	}
	at := op.Call
	for _, w := range slices.Concat(overlapping(c.stalls, at, known), overlapping(c.unstable, at, known)) {
		at = max(at, w.To)
	}
	if op.Queued > 0 {
		at = min(at, op.Queued)
	}
	return at
}

// latest is the latest instant at which a lease that took effect by from may end: late by the drift of clocks, and by
// every change of leader on the way for as long as it took, and Limits.Change more.
func (c *clock) latest(from, lease time.Duration) time.Duration {
	to := from + lease + time.Duration(c.l.Drift*float64(lease))
	for i := sort.Search(len(c.unstable), func(i int) bool { return c.unstable[i].To >= from }); i < len(c.unstable); i++ {
		if c.unstable[i].From > to {
			break
		}
		to += c.unstable[i].To - c.unstable[i].From + c.l.Change
	}
	return to
}

// ends is the latest instant at which the hold of a grant may end, and the release that shows it: one that was answered
// R ended it, and one that was answered N found it ended.
func (k *keyed) ends(c *clock, g *Op) (end time.Duration, shown *Op) {
	end = c.latest(g.Return, g.Lease)
	for _, x := range k.extended[g.Token] {
		by := x.Return
		if x.open() {
			by, _ = c.unseen(x)
		}
		end = max(end, c.latest(by, x.Lease))
	}
	for _, rel := range k.releases[g.Token] {
		answered := rel.Outcome == Released || rel.Outcome == NotHeld && rel.Call > g.Return
		if answered && rel.Return < end {
			end, shown = rel.Return, rel
		}
	}
	return end, shown
}

// unseen is the latest instant at which an acquire of unknown outcome may have been granted, and the latest end of that
// hold. It is granted at the latest when the leader has noticed that its session is gone, or, since a hand-over that was
// proposed by a leader as it lost its lead may be committed when the next one begins, at the end of such a change.
func (c *clock) unseen(op *Op) (by, ends time.Duration) {
	by = c.late(op.Gone, c.l.NoticeDead)
	for _, w := range overlapping(c.unstable, op.Call, by) {
		by = max(by, w.To)
	}
	return by, c.latest(by, op.Lease)
}

// checkIdle finds keys that stayed without a holder while an acquire was known to be queued: after a release, or after
// the latest end of a lease, some grant must be answered within Limits.HandOver. An acquire of unknown outcome may have
// got the key meanwhile, and then holds it until its lease ends, though nobody was told: but no longer.
func checkIdle(r *Report, k *keyed, c *clock) {
	q := newQueue(k, c)
	if len(q.known) == 0 {
		return
	}
	for i, g := range k.grants {
		if i+1 < len(k.grants) && k.grants[i+1].Token == g.Token {
			continue
		}
		early := k.runsOut(g, g.Call) // the hold cannot have ended before
		if e := k.mayEnd[g.Token]; e != nil && (e.Outcome == Released || e.Call < early) {
			early = e.Call
		}
		end, shown := k.ends(c, g)
		w, bound := q.idle(i+1, early, end)
		if w == nil {
			continue
		}
		if shown != nil {
			r.add(Idle, "%v: %v was queued at %v, and nobody was granted the key by %v", shown, w, w.Queued, bound)
		} else {
			r.add(LateExpiry, "%v: %v was queued at %v, and nobody was granted the key by %v", g, w, w.Queued, bound)
		}
	}
}

// queue answers who waited for a key, and when.
type queue struct {
	c       *clock
	known   []*Op           // known to have been queued, and answered; by Queued
	maxWait time.Duration   // the longest time that one of known was queued
	open    []hidden        // acquires of unknown outcome, by Call
	firstBy []time.Duration // least Return of the grants from the i-th on
}

// hidden is an acquire of unknown outcome.
type hidden struct {
	call, by, ends time.Duration
	last           time.Duration // greatest ends up to here
}

func newQueue(k *keyed, c *clock) *queue {
	q := &queue{c: c}
	for _, op := range k.ops {
		switch {
		case op.Kind != Acquire:
		case op.open():
			u := hidden{call: op.Call}
			u.by, u.ends = c.unseen(op)
			u.last = u.ends
			if n := len(q.open); n > 0 {
				u.last = max(u.last, q.open[n-1].last)
			}
			q.open = append(q.open, u)
		case op.Queued > 0 && (op.Outcome == Granted || op.Outcome == TimedOut && op.Wait > 0):
			q.known = append(q.known, op)
			q.maxWait = max(q.maxWait, op.Return-op.Queued)
		}
	}
	sort.SliceStable(q.known, func(i, j int) bool { return q.known[i].Queued < q.known[j].Queued })
	q.firstBy = make([]time.Duration, len(k.grants)+1)
	q.firstBy[len(k.grants)] = Never
	for i := len(k.grants) - 1; i >= 0; i-- {
		q.firstBy[i] = min(q.firstBy[i+1], k.grants[i].Return)
	}
	return q
}

// idle is an acquire that was queued for longer than Limits.HandOver while nobody held the key, and the instant by which
// somebody should have been granted it; nil if there is none. The hold before ended between early and end, and the grants
// from the i-th on come after it. Queues end with their leader: so there must have been a stable one all the time that it
// was queued.
func (q *queue) idle(i int, early, end time.Duration) (w *Op, bound time.Duration) {
	served := q.firstBy[i]
	if served <= q.c.late(end, q.c.l.HandOver) {
		return nil, 0
	}
	for n := sort.Search(len(q.known), func(n int) bool { return q.known[n].Queued >= end-q.maxWait }); n < len(q.known); n++ {
		w := q.known[n]
		if w.Queued >= served {
			break
		}
		bound := q.c.late(q.free(early, max(end, w.Queued)), q.c.l.HandOver)
		until := w.Return
		if w.Outcome == TimedOut {
			until = min(until, w.Call+w.Wait-q.c.l.Early)
		}
		if bound < min(served, until) && !q.c.unsettled(w.Queued, bound) {
			return w, bound
		}
	}
	return nil, 0
}

// free is the first instant from the one given on at which no acquire of unknown outcome can hold the key, nor get it
// within Limits.HandOver, if such a one cannot have been granted it before early.
func (q *queue) free(early, from time.Duration) time.Duration {
	for {
		soon := q.c.late(from, q.c.l.HandOver)
		n := sort.Search(len(q.open), func(n int) bool { return q.open[n].call > soon })
		if n == 0 || q.open[n-1].last <= from {
			return from
		}
		before := from
		for _, u := range q.open[:n] {
			if u.by >= early {
				from = max(from, u.ends)
			}
		}
		if from == before {
			return from
		}
	}
}

// checkAnswers holds single answers to their time: a TimedOut neither before it is due nor late, and no acquire or
// release of a live session without an answer. While there was no stable leader, nothing is late; but what was due before
// is due again once there is one, and a wait that began in that time is late by no more than it.
func checkAnswers(r *Report, k *keyed, c *clock) {
	for _, op := range k.ops {
		switch {
		case op.Outcome == Unanswered && (!c.unsettled(op.Call, op.Gone) || c.settled(c.read(op)+op.Wait, op.Gone) > c.l.HandOver+answerWithin):
			r.add(Overdue, "%v, given up at %v", op, op.Gone)
		case op.Outcome == TimedOut:
			due := op.Call + max(0, op.Wait-c.l.Early)
			if op.Return < due {
				r.add(TooEarly, "%v: due at %v", op, due)
			}
			by := due + c.read(op) - op.Call
			if op.Return > c.late(by, c.l.Timely) && op.Return > c.again(op.Call, by, c.l.Timely) {
				r.add(TooLate, "%v: due at %v", op, due)
			}
		}
	}
}

// checkRefusals finds attempts without waiting that were refused although nobody can have held the key: what a release
// that was answered and forgotten looks like, or a grant that nobody was told of.
func checkRefusals(r *Report, k *keyed, c *clock) {
	type span struct{ from, to time.Duration }
	var may []span // in which an acquire may have held the key, stood in its queue, or been under way
	for _, op := range k.ops {
		if op.Kind != Acquire || op.Outcome == TimedOut && op.Wait == 0 {
			continue
		}
		s := span{op.Call, op.Return}
		switch {
		case op.Outcome == Granted:
			s.to, _ = k.ends(c, op)
			s.to = c.late(max(s.to, op.Return), c.l.HandOver)
		case op.open():
			_, s.to = c.unseen(op)
			s.to = c.late(s.to, c.l.HandOver)
		}
		if n := len(may); n > 0 {
			s.to = max(s.to, may[n-1].to)
		}
		may = append(may, s)
	}
	for _, op := range k.ops {
		if op.Kind != Acquire || op.Outcome != TimedOut || op.Wait > 0 || c.unsettled(op.Call, op.Return) {
			continue
		}
		i := sort.Search(len(may), func(i int) bool { return may[i].from > op.Return })
		if i == 0 || may[i-1].to < op.Call {
			r.add(Causeless, "%v", op)
		}
	}
}
