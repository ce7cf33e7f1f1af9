package locktable

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"
)

// ErrInvariant is wrapped by every error of Check.
var ErrInvariant = errors.New("locktable: invariant broken")

func broken(format string, args ...any) error {
	return fmt.Errorf("%w: "+format, append([]any{ErrInvariant}, args...)...)
}

// Check walks the whole table between two calls and reports the first thing that is not as it must be. It is for tests:
// its cost grows with everything that is in the table.
func (t *Table) Check() error {
	held, grants, queuedKeys, waiting := 0, 0, 0, map[*waiter]int{}
	var err error
	fail := func(format string, args ...any) {
		if err == nil {
			err = broken(format, args...)
		}
	}
	t.index.each(func(k *key) { // order does not matter: any broken key will do
		if k.holder == nil && k.reserved == nil && k.waitlist.head == nil && !(t.refused && k.touched) {
			fail("key %q is active and idle", k.name)
		}
		if g := k.holder; g != nil {
			held++
			if g.key == k {
				grants++
			}
			if e := t.checkGrant(k, g); e != nil && err == nil {
				err = e
			}
		}
		if k.waitlist.head != nil {
			queuedKeys++
		}
		if k.waitlist.head == nil && k.waitlist != noWaiters && err == nil {
			err = broken("key %q keeps a waitlist without a queue", k.name)
		}
		if e := t.checkQueue(k, waiting); e != nil && err == nil {
			err = e
		}
	})
	if err != nil {
		return err
	}
	lists := t.listed()
	for w, places := range waiting { // order does not matter: any broken waiter will do
		if e := t.checkWaiter(w, places, lists); e != nil {
			return e
		}
	}
	listed, idle := 0, 0
	for k := t.queued; k != nil; k = k.waitlist.below {
		listed++
		if t.idle(k) {
			idle++
		}
	}
	switch {
	case held != t.held:
		return broken("%d keys are held, counted %d", held, t.held)
	case grants != t.rep.grants:
		return broken("there are %d grants, counted %d", grants, t.rep.grants)
	case len(waiting) != t.waiting:
		return broken("there are %d waiters, counted %d", len(waiting), t.waiting)
	case *noWaiters != waitlist{}:
		return broken("the waitlist of the keys without a queue was written: %+v", *noWaiters)
	case listed != queuedKeys:
		return broken("%d keys have a queue, listed %d", queuedKeys, listed)
	case len(t.touched) > 0 && !t.refused:
		return broken("%d keys were touched and not settled", len(t.touched))
	case !t.refused && idle > 0:
		return broken("%d free keys have a first waiter that needs nothing else", idle)
	case !t.leading && len(waiting) > 0:
		return broken("%d waiters without a stint", len(waiting))
	}
	return errors.Join(t.checkFlights(), t.checkSales())
}

func (t *Table) checkGrant(k *key, g *grant) error {
	switch {
	case g.token == 0 || g.token >= t.rep.next:
		return broken("key %q is held by token %d, the next is %d", k.name, g.token, t.rep.next)
	case g.key != k && !slices.Contains(g.more(), k):
		return broken("key %q is held by token %d, which does not name it", k.name, g.token)
	case g.key.holder != g:
		return broken("token %d holds %q and not its first key %q", g.token, k.name, g.key.name)
	case g.at > t.rep.clock:
		return broken("token %d was granted at %v, the lease clock is %v", g.token, g.at, t.rep.clock)
	case !g.ending && g.extends == 0 && !g.tm.linked():
		return broken("token %d has no deadline", g.token)
	case !t.leading && (g.ending || g.extends > 0):
		return broken("token %d has entries in flight without a stint", g.token)
	case len(g.releases()) > 0 && !g.ending:
		return broken("releases wait for the end of token %d, which is not ending", g.token)
	case k.reserved != nil && !g.ending:
		return broken("key %q is held by token %d and reserved", k.name, g.token)
	}
	return nil
}

func (t *Table) checkQueue(k *key, waiting map[*waiter]int) error {
	n := int32(0)
	var prev *waiter
	for w := k.waitlist.head; w != nil; w = w.at(k).next {
		l := w.linkTo(k)
		switch {
		case l == nil:
			return broken("key %q has a waiter for %q in its queue", k.name, w.first.key.name)
		case l.prev != prev:
			return broken("the queue of %q is torn", k.name)
		case prev != nil && !prev.rank().less(w.rank()):
			return broken("the queue of %q is out of order: %d before %d", k.name, prev.place, w.place)
		case w.state != queued:
			return broken("a waiter of %q is queued in state %d", k.name, w.state)
		}
		waiting[w]++
		prev = w
		n++
	}
	if err := errors.Join(k.checkRanks(), t.checkSkipped(k)); err != nil {
		return err
	}
	if k.waitlist.tail != prev || n != k.waitlist.waiting {
		return broken("the queue of %q has %d waiters, counted %d", k.name, n, k.waitlist.waiting)
	}
	if k.reserved != nil && k.reserved.state != reserved {
		return broken("key %q is reserved for a waiter in state %d", k.name, k.reserved.state)
	}
	return nil
}

// checkSkipped wants the skipped waiters of k to be in its queue, and their waits to be over.
func (t *Table) checkSkipped(k *key) error {
	var last *waiter
	for w := k.waitlist.head; last != k.waitlist.skipped; last, w = w, w.at(k).next {
		if w == nil {
			return broken("the last skipped waiter of %q is not in its queue", k.name)
		}
		if w.tm.at() > millisUp(t.now) {
			return broken("waiter %d of %q is skipped before the end of its wait", w.id, k.name)
		}
	}
	return nil
}

// linkTo is w.at(k), nil if k is no key of w.
func (w *waiter) linkTo(k *key) *link {
	for l := range w.links {
		if l.key == k {
			return l
		}
	}
	return nil
}

// checkRanks wants the index of a queue to name every waiter, in order.
func (k *key) checkRanks() error {
	if k.waitlist.ranks == nil {
		return nil
	}
	n := 0
	for w := k.waitlist.head; w != nil; w, n = w.at(k).next, n+1 {
		if got := k.ahead(w); got != n || k.before(w.place) > n {
			return broken("%d stand before a waiter of %q, counted %d", n, k.name, got)
		}
	}
	if rest, ok := k.waitlist.ranks.covers(k, k.waitlist.head); !ok || rest != nil {
		return broken("the index of %q is torn", k.name)
	}
	return nil
}

// covers reports whether x describes the queue from w on, and returns the waiter behind its last.
func (x *ranks) covers(k *key, w *waiter) (rest *waiter, ok bool) {
	for _, r := range x.runs {
		if r.first != w || r.from != w.rank() || r.size < 1 || r.parts == nil && r.size > runMost {
			return nil, false
		}
		if r.parts == nil {
			for range r.size {
				w = w.at(k).next
			}
		} else if w, ok = r.parts.covers(k, w); !ok || r.parts.whole() != r {
			return nil, false
		}
	}
	return w, len(x.runs) <= partsMost
}

// listed is every queued waiter that a session lists, or that waits to be swept (session 0).
func (t *Table) listed() map[claim]bool {
	all := map[claim]bool{}
	add := func(s Session, l sent) {
		for w := range l.queued {
			all[claim{session: s, waiter: w}] = true
		}
	}
	for s, x := range t.eachSession {
		add(s, x.plain)
		add(s, x.resumable)
	}
	for _, o := range t.orphans {
		add(0, sent{o.waiters.sender.next, o.claims.next})
	}
	return all
}

func (t *Table) checkWaiter(w *waiter, places int, listed map[claim]bool) error {
	want := 0
	for range w.links {
		want++
	}
	if places != want {
		return broken("a waiter for %q stands in %d queues of %d", w.first.key.name, places, want)
	}
	if !w.tm.linked() && w.tm.at() < never {
		return broken("a waiter for %q has no deadline", w.first.key.name)
	}
	if w.unclaimed() {
		return broken("a waiter for %q belongs to nobody", w.first.key.name)
	}
	for s := range w.sessions {
		if !listed[claim{session: s, waiter: w}] && !listed[claim{waiter: w}] {
			return broken("a waiter for %q is not listed with its session", w.first.key.name)
		}
	}
	if w.flags&Idempotent != 0 && t.owners.find(w.first.key, w.identity()) != w {
		return broken("the waiter of owner %d for %q is not known by it", w.id, w.first.key.name)
	}
	return nil
}

func (t *Table) checkFlights() error {
	asked, acquires, releases := 0, 0, 0
	for _, f := range slices.Concat(t.undone, t.batch, t.pending) {
		asked += len(f.waiters)
		if len(f.items) != len(f.record.Entries) || len(f.waiters) != len(f.record.Asks) {
			return broken("a record of %d entries and %d asks concerns %d and %d",
				len(f.record.Entries), len(f.record.Asks), len(f.items), len(f.waiters))
		}
		for _, w := range f.waiters {
			if w.fresh {
				acquires++
			}
			if w.rare != nil {
				acquires += w.rare.joined
			}
			for l := range w.links {
				if l.key.reserved != w {
					return broken("key %q is not reserved for the waiter whose grant is in flight", l.key.name)
				}
			}
		}
		for i := range f.items {
			it := &f.items[i]
			for _, c := range it.wait().commands {
				if c.kind == aRelease {
					releases++
				}
			}
			if f.record.Entries[i].Kind != Extension && it.grant != nil {
				releases += len(it.grant.releases())
				if !it.grant.ending {
					return broken("the end of token %d is in flight, and it is not ending", it.grant.token)
				}
			}
			if it.release.session != 0 {
				releases++
			}
			acquires += len(t.affirming[it.wait().affirm])
		}
	}
	for _, c := range t.postponed {
		switch c.kind {
		case anAcquire:
			acquires++
		case aRelease:
			releases++
		}
	}
	if asked != t.asked || acquires != t.undecidedAcquires || releases != t.undecidedReleases {
		return broken("in flight are %d asks, %d acquires, %d releases; counted %d, %d, %d",
			asked, acquires, releases, t.asked, t.undecidedAcquires, t.undecidedReleases)
	}
	return nil
}

// Describe writes one line an active key, in the order of the keys: its holder and its queue.
func (t *Table) Describe(out io.Writer) error {
	var keys []*key
	t.index.each(func(k *key) { keys = append(keys, k) }) // order does not matter: sorted next
	slices.SortFunc(keys, func(a, b *key) int { return bytes.Compare(a.name[1:], b.name[1:]) })
	for _, k := range keys {
		if _, err := fmt.Fprintf(out, "%s: %s%s\n", k.name[1:], k.describeHolder(), k.describeQueue()); err != nil {
			return err
		}
	}
	return nil
}

func (k *key) describeHolder() string {
	s := "free"
	if g := k.holder; g != nil {
		s = fmt.Sprintf("token=%d lease=%v", g.token, g.lease)
		if !g.single() {
			s += fmt.Sprintf(" set of %d", 1+len(g.more()))
		}
		if g.ending {
			s += " ending"
		}
	}
	if k.reserved != nil {
		s += fmt.Sprintf(" reserved for %d", k.reserved.id)
	}
	return s
}

func (k *key) describeQueue() string {
	if k.waitlist.head == nil {
		return ""
	}
	s := "; queue"
	for w := k.waitlist.head; w != nil; w = w.at(k).next {
		s += fmt.Sprintf(" %d", w.id)
		if at := w.tm.at(); at < never {
			s += fmt.Sprintf("(until %v)", time.Duration(at)*time.Millisecond)
		}
	}
	return s
}

// Snapshot appends the replicated part, in one go: equal parts give equal bytes.
func (t *Table) Snapshot(dst []byte) []byte {
	was := t.capture
	c := t.Capture()
	for !c.Gather() {
	}
	t.capture = was
	return c.Append(dst)
}
