package locktable

import (
	"testing"
	"time"
)

func TestViewFollowsAHolderToTheConnectionOnWhichItRenews(t *testing.T) {
	const first, second, stranger = 1<<32 | 1, 2<<32 | 1, 3<<32 | 1
	for name, c := range map[string]struct {
		flags Flags
		want  Session
	}{
		"a lock":                        {want: second},
		"a lock that belongs to a wire": {flags: ByKey, want: first},
	} {
		t.Run(name, func(t *testing.T) {
			table := New(Limits{MaxKeys: 10, MaxWaiters: 10, MaxTotalWaiters: 10, MaxRecords: 8, MaxEntries: 256}, 1, deaf{})
			table.Commit(0, table.Begin(0, Proposer{Stint: 1}, StartTerms{}))
			keys := KeySet("\x03job")
			commit := func() {
				for r := table.Propose(0); r != nil; r = table.Propose(0) {
					table.Commit(0, r)
				}
			}
			table.Acquire(0, &Acquire{Session: first, ID: 1, Keys: keys, Lease: time.Minute, Flags: c.flags})
			commit()
			table.Extend(0, &Release{Session: second, ID: 2, Keys: keys, Token: 1}, time.Minute)
			commit()
			table.Extend(0, &Release{Session: stranger, ID: 3, Keys: keys, Token: 7}, time.Minute)
			commit()
			if v, _ := table.ViewKey(0, []byte("job")); v.Session != c.want {
				t.Errorf("the holder is on session %#x, want %#x", v.Session, c.want)
			}
		})
	}
}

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
