package locktable

import (
	"testing"
	"time"
)

// A waiter that is sent again on one connection after another keeps nothing of those that have ended.
func TestCopiesOfEndedSessionsAreForgotten(t *testing.T) {
	var said lastSaid
	table := New(Limits{MaxKeys: 10, MaxWaiters: 10, MaxTotalWaiters: 10, MaxRecords: 8, MaxEntries: 256}, 1, &said)
	table.Commit(0, table.Begin(0, Proposer{Stint: 1}, StartTerms{}))
	join := func(s Session, owner uint64) {
		table.Acquire(0, &Acquire{Session: s, ID: owner, Keys: KeySet("\x01k"), Flags: Idempotent | Placed, Wait: Forever, Lease: time.Hour})
		for r := table.Propose(0); r != nil; r = table.Propose(0) {
			table.Commit(0, r)
		}
	}
	connection := func(n int) Session { return Session(n%3+1)<<32 | Session(n/3+1) }
	join(1, 1)
	join(connection(0), 2)
	for n := 1; n < 100; n++ {
		join(connection(n), 2)
		table.Leave(0, connection(n-1), false)
	}
	w := table.active([]byte("k")).waitlist.head
	if n := len(w.rare.claims); n > 1 {
		t.Errorf("%d copies are kept of one waiter on two connections at most", n)
	}
	if !w.claimedBy(connection(99)) {
		t.Error("the last connection is not answered")
	}
}
