package locktable

import "time"

// Where every record commits at once, most decisions need none: what the record would do is done in their place, by the same
// functions. Whatever has to wait for something still goes by a record, and so does everything behind it until that has committed.

// CommitsAtOnce says whether whoever runs the table commits every record as soon as it is proposed: nobody else has to agree.
// A new table takes it that others have to.
func (t *Table) CommitsAtOnce(yes bool) {
	t.alone = yes
	t.allowed = allowance{token: LastToken, lease: Forever}
}

// CommitsWithin is CommitsAtOnce for a caller who must store something before some grants. The table grants without a
// record only up to that token, and for leases up to that length.
func (t *Table) CommitsWithin(token Token, lease time.Duration) {
	t.alone = true
	t.allowed = allowance{token: token, lease: lease}
}

// allowance bounds the grants that need no record.
type allowance struct {
	token Token
	lease time.Duration
}

// allows says whether the next n grants need no record, given their longest lease in milliseconds.
func (t *Table) allows(n int, lease int64) bool {
	hasTokens := t.rep.next <= t.allowed.token && Token(n-1) <= t.allowed.token-t.rep.next
	return hasTokens && lease <= t.allowed.lease.Milliseconds()
}

// allowsAll says whether the grants to those waiters need no record.
func (t *Table) allowsAll(waiters []*waiter) bool {
	for _, w := range waiters {
		if !t.allows(len(waiters), int64(w.lease)) {
			return false
		}
	}
	return true
}

// atOnce says whether a decision can be carried out now: no earlier one waits for its record.
func (t *Table) atOnce() bool {
	return t.alone && len(t.batch) == 0 && len(t.pending) == 0 && !planting
}

// tellClock moves the lease clock as a record would that was proposed now.
func (t *Table) tellClock(now time.Duration) {
	stamp := t.uptime.read(now)
	t.rep.clock += stamp - t.stamp
	t.stamp = stamp
}

// grantAtOnce grants an acquire whose keys are all free, without making a waiter of it.
func (t *Table) grantAtOnce(now time.Duration, a *Acquire, order uint64, keys []named) {
	t.tellClock(now)
	first := keys[0].key
	if first == nil {
		first = t.newKey(keys[0].name, keys[0].hash)
	}
	ask := Ask{
		Keys: a.Keys, Lease: time.Duration(millisUp(a.Lease)) * time.Millisecond, Client: a.Client, Age: a.ageSeconds(),
		Flags: a.Flags & (Idempotent | ByKey | Placed), key: first,
	}
	if a.Flags&Idempotent != 0 {
		ask.Owner = a.ID
	}
	token := t.applyAsk(&ask, t.micros(now))
	t.sessionOf(a.Session) // known from now on: what only its own session may release is not taken for one that has ended
	g := first.holder
	g.hold = hold{granted: now, order: order, session: a.Session, copies: 1}
	t.arm(g, t.stamp)
	t.counts.Grants++
	t.out.Age = time.Duration(g.age) * time.Second
	if a.Flags&Timed != 0 {
		t.out.Age = a.Age
	}
	t.answer(Granted, a.Session, a.Flags, a.ID, token, first.name[1:])
}

// releaseAtOnce ends g, and makes the grants to its heirs.
func (t *Table) releaseAtOnce(now time.Duration, g *grant, r *Release, heirs []*waiter) {
	t.tellClock(now)
	e := Entry{Kind: Step, Why: ByRelease, End: g.token, grant: g}
	t.applyEnd(&e, t.micros(now))
	if !g.reserved {
		t.kept.Observe(now - g.granted)
	}
	t.counts.Releases++
	t.answer(Released, r.Session, r.Flags, r.ID, g.token, g.key.name[1:])
	t.forgetGrants()
	for _, w := range heirs {
		t.reserve(w)
		ask := t.ask(w)
		ask.Waited = now - w.arrived
		t.grantResolved(now, now, w, t.applyAsk(&ask, t.micros(now)), true)
	}
}
