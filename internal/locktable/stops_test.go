package locktable

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// stopped runs f and returns what it stopped the process with.
func stopped(f func()) (said string) {
	defer func() {
		if p := recover(); p != nil {
			said = fmt.Sprint(p)
		}
	}()
	f()
	return ""
}

// What no rule lets happen must not go on if it happens all the same: the process stops instead.
func TestStopsBeforeHarm(t *testing.T) {
	grant := func(table *Table, seq uint64, keys KeySet) {
		table.Commit(0, &Record{
			By: Proposer{Stint: 1}, Seq: seq, Entries: []Entry{{Kind: Step, Asks: 1}}, Asks: []Ask{{Keys: keys, Lease: time.Hour}},
		})
	}
	for _, c := range []struct {
		want string
		harm func(*Table)
	}{
		{"two holders", func(table *Table) { grant(table, 2, KeySet("\x01b\x01b")) }},
		{"non-increasing token", func(table *Table) {
			table.rep.next--
			grant(table, 2, KeySet("\x01b"))
		}},
		{"not the holder", func(table *Table) {
			table.Acquire(0, &Acquire{Session: 1, Keys: KeySet("\x01b"), Lease: time.Hour})
			r := table.Propose(0)
			table.apply(r)
			table.index.find(KeySet("\x01b"), table.index.hash(KeySet("\x01b"))).holder = nil
			table.resolve(0, r.Seq)
		}},
	} {
		table := New(Limits{MaxKeys: 10, MaxWaiters: 10, MaxTotalWaiters: 10, MaxRecords: 8, MaxEntries: 256}, 1, deaf{})
		table.Commit(0, table.Begin(0, Proposer{Stint: 1}, StartTerms{}))
		grant(table, 1, KeySet("\x01a"))
		if said := stopped(func() { c.harm(table) }); !strings.Contains(said, c.want) {
			t.Errorf("went on before %q: got %q", c.want, said)
		}
	}
}
