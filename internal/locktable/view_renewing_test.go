package locktable

import (
	"testing"
	"time"
)

func TestViewShowsAHolderAsRenewingUntilHalfOfItsLeaseIsUsed(t *testing.T) {
	table := New(Limits{MaxKeys: 10, MaxWaiters: 10, MaxTotalWaiters: 10, MaxRecords: 8, MaxEntries: 256}, 1, deaf{})
	table.Commit(0, table.Begin(0, Proposer{Stint: 1}, StartTerms{}))
	const session = 1<<32 | 1
	keys := KeySet("\x03job")
	commit := func(now time.Duration) {
		for r := table.Propose(now); r != nil; r = table.Propose(now) {
			table.Commit(now, r)
		}
	}
	want := func(now time.Duration, renewing bool) {
		t.Helper()
		if v, ok := table.ViewKey(now, []byte("job")); !ok || v.Renewing != renewing {
			t.Errorf("at %v: %+v, want Renewing %v", now, v, renewing)
		}
	}
	table.Acquire(0, &Acquire{Session: session, ID: 1, Keys: keys, Lease: time.Minute})
	commit(0)
	want(19*time.Second, false)
	table.Extend(20*time.Second, &Release{Session: session, ID: 2, Keys: keys, Token: 1}, time.Minute)
	commit(20 * time.Second)
	want(20*time.Second, true)
	want(49*time.Second, true)
	want(51*time.Second, false)
}
