package locktable

import (
	"testing"
	"time"
)

type deaf struct{}

func (deaf) Reply(*Reply) {}

// The number of idle keys is an alert, after which an operator starts the server again. It must see a free key whose first waiter
// needs nothing else, which no command leads to, and nothing in a grace, in which joins wait for free keys.
func TestIdleKeysAreSeen(t *testing.T) {
	const grace = time.Minute
	table := New(Limits{MaxKeys: 10, MaxWaiters: 10, MaxTotalWaiters: 10, MaxRecords: 8, MaxEntries: 256}, 1, deaf{})
	table.Commit(0, table.Begin(0, Proposer{Stint: 1}, StartTerms{Grace: grace}))
	settle := func(now time.Duration) {
		for r := table.Propose(now); r != nil; r = table.Propose(now) {
			table.Commit(now, r)
		}
	}
	for place := range Session(2) {
		table.Acquire(0, &Acquire{Session: place<<32 | 1, ID: 1, Keys: KeySet("\x01k"), Flags: Placed, Wait: time.Hour, Lease: time.Hour})
		settle(0)
	}
	seen := func(when string, waiters int, idle bool) {
		t.Helper()
		if v, _ := table.ViewKey(grace, []byte("k")); v.Waiters != waiters || v.Idle != idle {
			t.Errorf("%s: %d waiters, idle %v; want %d, %v", when, v.Waiters, v.Idle, waiters, idle)
		}
	}
	seen("in the grace", 2, false)
	table.Tick(grace)
	settle(grace)
	seen("after it", 1, false)
	name := []byte("\x01k")
	table.index.find(name, table.index.hash(name)).holder = nil
	seen("without its holder", 1, true)
	if table.Check() == nil {
		t.Error("the invariants hold, though a key is idle")
	}
}

// A record says for itself whose token it affirms: the answer to it is a grant, and must not go to an owner who does not
// hold the key, or holds it no more.
func TestAReaffirmationIsOfTheOwnerWhoHolds(t *testing.T) {
	table := New(Limits{MaxKeys: 10, MaxWaiters: 10, MaxTotalWaiters: 10, MaxRecords: 8, MaxEntries: 256}, 1, deaf{})
	by, seq := Proposer{Stint: 1}, uint64(0)
	commit := func(asks []Ask, entries ...Entry) []affirmation {
		table.Commit(0, &Record{By: by, Seq: seq, Entries: entries, Asks: asks})
		seq++
		return table.results.affirms
	}
	ask := func(key string, owner uint64, flags Flags) {
		commit([]Ask{{Keys: KeySet(key), Lease: time.Hour, Owner: owner, Flags: flags}}, Entry{Kind: Step, Asks: 1})
	}
	affirm := func(key string, owner uint64) Token {
		return commit(nil, Entry{Kind: Reaffirm, Keys: KeySet(key), Rest: &Rest{Owner: owner, Flags: Idempotent}})[0].token
	}
	commit(nil, Entry{Kind: Start})
	ask("\x01k", 7, Idempotent)
	ask("\x01l", 7, 0)
	for _, c := range []struct {
		key   string
		owner uint64
		want  Token
	}{{"\x01k", 7, 1}, {"\x01k", 8, 0}, {"\x01l", 7, 0}, {"\x01m", 7, 0}} {
		if got := affirm(c.key, c.owner); got != c.want {
			t.Errorf("key %s for owner %d: token %d, want %d", c.key[1:], c.owner, got, c.want)
		}
	}
	commit(nil, Entry{Kind: Step, End: 1, Keys: KeySet("\x01k")})
	ask("\x01k", 8, Idempotent)
	if before, now := affirm("\x01k", 7), affirm("\x01k", 8); before != 0 || now != 3 {
		t.Errorf("after the hand-over: token %d for the owner before, %d for the one now; want 0, 3", before, now)
	}
}
