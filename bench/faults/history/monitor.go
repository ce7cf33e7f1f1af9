package history

import (
	"slices"
	"sort"
	"time"
)

// Monitor checks a history while it happens, in a memory that hardly grows with it. It finds two holders, tokens that fall or
// come twice, waiters that were overtaken or told T too early, releases with a wrong answer, and requests without one; whether a
// key stood idle, and whether some order explains all answers, only Check can say, from a History. Operations are given to it in
// the order of their Return (Gone, where there was none); it belongs to one goroutine.
type Monitor struct {
	limits Limits
	keys   map[string]*watched
	issued map[uint64]*[64]uint64 // tokens seen, a bit for each, by their upper bits
	// greatest holds, for each millisecond, the greatest token that a grant had which was answered by its end.
	greatest []uint64
	report   Report
	now      time.Duration
	gap      Window // the last long time without an operation
}

// watched is what a Monitor knows of a key.
type watched struct {
	key string
	// open are grants whose end is not known yet, by token, with those behind them.
	open []hold
	free time.Duration // when the hold of the last grant that is not open any more can have ended at the earliest
	last Op            // that grant
	// latest are the instants of grants at which the latest Call of all granted so far rose: who was queued before that and
	// is granted, or times out, later was overtaken.
	latest []rise
	// placed are grants that were known to be queued: Return, and the earliest Queued from there on. For Report.Pairs.
	placed []rise
	node   int32 // whose grants latest is about: each leader has queues of its own
	// served are the grants of resumable acquires that are not known to have overtaken another, by rising position.
	served []position
}

type hold struct {
	Op
	release Op // Kind 0: not known yet
}

// position is the resume token of a grant, and the earliest instant at which it can have been made.
type position struct {
	place uint64
	from  time.Duration
}

type rise struct{ at, call time.Duration }

// NewMonitor begins to watch a fencing domain whose tokens must all be above the one given.
func NewMonitor(above uint64, l Limits) *Monitor {
	m := &Monitor{limits: l, keys: map[string]*watched{}, issued: map[uint64]*[64]uint64{}, greatest: []uint64{above}}
	m.report.LastToken = above
	return m
}

// Stray tells of a reply that answered nothing.
func (m *Monitor) Stray(what string) { m.report.add(Stray, "%s", what) }

// Add takes an operation that has ended.
func (m *Monitor) Add(op Op) {
	before := m.now
	m.now = max(m.now, op.Call)
	if op.Return != Never {
		m.now = max(m.now, op.Return)
	}
	if m.now-before > m.limits.NoticeDead {
		m.gap = Window{From: before, To: m.now}
	}
	m.report.Ops++
	m.report.Outcomes[op.Outcome]++
	k := m.keys[op.Key]
	if k == nil {
		k = &watched{key: op.Key}
		m.keys[op.Key] = k
	}
	switch {
	case op.Outcome == Unanswered:
		m.report.add(Overdue, "%v, given up at %v", &op, op.Gone)
	case op.Kind == Release:
		m.released(k, op)
	case op.Outcome == Granted:
		m.granted(k, op)
	case op.Outcome == TimedOut:
		m.timedOut(k, op)
	}
	m.settle(k, false)
}

// timedOut holds a T to its time, and to who was granted the key before that.
func (m *Monitor) timedOut(k *watched, op Op) {
	due := op.Call + max(0, op.Wait-m.limits.Early)
	if op.Return < due {
		m.report.add(TooEarly, "%v: due at %v", &op, due)
	}
	if op.Wait > 0 && op.Queued > 0 && op.Node == k.node && k.overtook(op.Queued, due) {
		m.report.add(OutOfOrder, "%v was queued at %v, and one that was called later was granted before it was due", &op, op.Queued)
	}
}

// granted holds a token against all that were seen, and puts the grant to those whose end is not known.
func (m *Monitor) granted(k *watched, op Op) {
	page, bit := m.issued[op.Token>>12], op.Token&4095
	if page == nil {
		page = new([64]uint64)
		m.issued[op.Token>>12] = page
	}
	if page[bit/64]&(1<<(bit%64)) != 0 {
		m.report.add(TokenReused, "%v", &op)
		return
	}
	page[bit/64] |= 1 << (bit % 64)
	if before := m.greatestBy(op.Call); op.Token <= before {
		m.report.add(TokenFell, "%v, though %d had been granted before", &op, before)
	}
	m.raise(op.Return, op.Token)
	if op.Token < k.last.Token {
		return // its answer was read when it was over
	}
	at, _ := slices.BinarySearchFunc(k.open, op.Token, func(h hold, t uint64) int { return int(int64(h.Token - t)) })
	k.open = slices.Insert(k.open, at, hold{Op: op})
}

// greatestBy is the greatest token that had been answered by the millisecond before an instant.
func (m *Monitor) greatestBy(at time.Duration) uint64 {
	return m.greatest[min(int(at/time.Millisecond), len(m.greatest)-1)]
}

// raise notes a token from the millisecond behind its answer on.
func (m *Monitor) raise(at time.Duration, token uint64) {
	last := m.greatest[len(m.greatest)-1]
	for len(m.greatest) <= int(at/time.Millisecond)+1 {
		m.greatest = append(m.greatest, last)
	}
	m.greatest[len(m.greatest)-1] = max(last, token)
	m.report.LastToken = max(m.report.LastToken, token)
}

// released finds the grant that a release is about. Behind a later holder none may be answered R.
func (m *Monitor) released(k *watched, op Op) {
	for i := range k.open {
		h := &k.open[i]
		if h.Token != op.Token {
			continue
		}
		switch {
		case h.release.Kind == 0 || h.release.Outcome != Released && op.Outcome == Released:
			h.release = op
		case h.release.Outcome == Released && op.Outcome == Released:
			m.report.add(StaleReleased, "%v and again %v", &h.release, &op)
		}
		return
	}
	if op.Outcome == Released && op.Token < k.last.Token && op.Call > k.last.Return {
		m.report.add(StaleReleased, "%v, after %v", &op, &k.last)
	}
}

// settle judges the grants whose end is known, in the order of their tokens: by a release, or because their lease must be over. At
// the end all are.
func (m *Monitor) settle(k *watched, all bool) {
	for len(k.open) > 0 {
		h := &k.open[0]
		if !all && h.release.Kind == 0 && m.now < m.over(h) {
			return
		}
		from := max(h.Call, k.free)
		if h.Return < k.free {
			m.report.add(DoubleHolder, "%v while held by %v, which cannot have ended before %v", &h.Op, &k.last, k.free)
			from = h.Call
		}
		k.free = from + h.Lease
		if r := &h.release; r.mayRelease() && (r.Outcome == Released || r.Call < k.free) {
			k.free = max(from, r.Call)
		} else if r.Outcome == NotHeld && r.Return < k.free {
			m.report.add(HoldLost, "%v of %v, whose lease cannot end before %v", r, &h.Op, k.free)
		}
		m.order(k, &h.Op)
		m.positions(k, &h.Op, from)
		k.last = h.Op
		k.open = k.open[1:]
	}
}

// over returns when a hold without a release is taken to have expired. After a pause of the clients, the reply to its release may
// still be unread. A pause that begins later does not count, so that a series of them defers nothing for ever.
func (m *Monitor) over(h *hold) time.Duration {
	slack := m.limits.NoticeDead + m.limits.Change
	over := h.Return + h.Lease + slack
	if m.gap.From < over {
		return max(over, m.gap.To+slack)
	}
	return over
}

// order finds waiters that were overtaken: one that was known to be queued before another was called must have the lower token.
func (m *Monitor) order(k *watched, op *Op) {
	if op.Node != k.node {
		k.node, k.latest, k.placed = op.Node, k.latest[:0], k.placed[:0]
	}
	if op.Queued > 0 && k.overtook(op.Queued, Never) {
		m.report.add(OutOfOrder, "%v was queued at %v, and one that was called later was granted first", op, op.Queued)
	}
	if n := len(k.latest); n == 0 || op.Call > k.latest[n-1].call {
		at := op.Return
		if n > 0 {
			at = max(at, k.latest[n-1].at)
		}
		k.latest = append(k.latest, rise{at, op.Call})
	}
	still := sort.Search(len(k.placed), func(i int) bool { return k.placed[i].at > op.Call })
	if still < len(k.placed) && k.placed[still].call <= op.Call {
		m.report.Pairs++
	}
	if op.Queued > 0 {
		n := len(k.placed)
		for n > 0 && k.placed[n-1].call >= op.Queued {
			n--
		}
		k.placed = append(k.placed[:n], rise{op.Return, op.Queued})
	}
}

// positions holds resumable acquires to the order of their resume tokens, across leaders. A grant may overtake only a waiter that is
// still reconnecting.
func (m *Monitor) positions(k *watched, op *Op, from time.Duration) {
	if len(op.Stood) == 0 {
		return
	}
	m.report.Joins++
	place, n := op.Stood[len(op.Stood)-1].Place, len(k.served)
	for ; n > 0 && k.served[n-1].place > place; n-- {
		m.report.Overtook++
		if later := k.served[n-1]; op.Queued > 0 && op.Queued < later.from {
			m.report.add(OutOfOrder, "%v was queued at %v, and a later position was granted after %v", op, op.Queued, later.from)
		}
	}
	k.served = append(k.served[:n], position{place, from})
}

// overtook says whether one that was called after queued had been granted by an instant.
func (k *watched) overtook(queued, by time.Duration) bool {
	n := sort.Search(len(k.latest), func(i int) bool { return k.latest[i].at >= by })
	return n > 0 && k.latest[n-1].call >= queued
}

// Report is what was found so far.
func (m *Monitor) Report() *Report {
	m.report.Keys = len(m.keys)
	return &m.report
}

// End judges what was still open and returns the report.
func (m *Monitor) End() *Report {
	for _, k := range m.keys { // order does not matter: every key is judged alone
		m.settle(k, true)
	}
	return m.Report()
}
