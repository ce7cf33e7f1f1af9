package locktable

import (
	"testing"
	"time"
)

func TestViewShowsAHolderAsRenewingUntilARenewalIsOverdue(t *testing.T) {
	for name, c := range map[string]struct {
		lease, overdue time.Duration // in seconds, as are the renewals
		renewals       []time.Duration
	}{
		"half of the lease":           {lease: 12, renewals: []time.Duration{4}, overdue: 10},
		"a third of the lease apart":  {lease: 240, renewals: []time.Duration{80, 160}, overdue: 280},
		"frozen under a long lease":   {lease: 240, renewals: []time.Duration{10, 20, 30}, overdue: 45},
		"quick renewals set no pace":  {lease: 240, renewals: []time.Duration{1, 2}, overdue: 17},
		"the longest pause is a pace": {lease: 240, renewals: []time.Duration{40, 41}, overdue: 101},
	} {
		t.Run(name, func(t *testing.T) {
			table := New(Limits{MaxKeys: 10, MaxWaiters: 10, MaxTotalWaiters: 10, MaxRecords: 8, MaxEntries: 256}, 1, deaf{})
			table.Commit(0, table.Begin(0, Proposer{Stint: 1}, StartTerms{}))
			const session = 1<<32 | 1
			keys := KeySet("\x03job")
			commit := func(now time.Duration) {
				for r := table.Propose(now); r != nil; r = table.Propose(now) {
					table.Commit(now, r)
				}
			}
			want := func(second time.Duration, renewing bool) {
				t.Helper()
				if v, ok := table.ViewKey(second*time.Second, []byte("job")); !ok || v.Renewing != renewing {
					t.Errorf("at %d s: %+v, want Renewing %v", second, v, renewing)
				}
			}
			table.Acquire(0, &Acquire{Session: session, ID: 1, Keys: keys, Lease: c.lease * time.Second})
			commit(0)
			want(c.renewals[0], false)
			for _, second := range c.renewals {
				table.Extend(second*time.Second, &Release{Session: session, ID: 2, Keys: keys, Token: 1}, c.lease*time.Second)
				commit(second * time.Second)
				want(second, true)
			}
			want(c.overdue-1, true)
			want(c.overdue+2, false)
		})
	}
}
