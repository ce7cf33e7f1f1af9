package locktable_test

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/locktable"
)

// crowd is what is in the table while one operation is measured.
type crowd struct {
	name          string
	keys, waiters int
	records       bool // the table is not told that its records commit at once
}

var crowds = []crowd{
	{name: "64 waiters", keys: 64, waiters: 64},
	{name: "64 waiters, by records", keys: 64, waiters: 64, records: true},
	{name: "58000 waiters, 1000000 keys", keys: 1_000_000, waiters: 58_000},
}

func newCrowd(c crowd) *alone {
	a := newAlone(locktable.Limits{MaxKeys: 2_000_000, MaxWaiters: 16384, MaxTotalWaiters: 65536, MaxRecords: 8, MaxEntries: 256})
	if !c.records {
		a.CommitsAtOnce(true)
	}
	var buf []byte
	for i := range c.keys {
		buf = fmt.Appendf(buf[:0], "\x0ccrowd-%06d", i)
		a.take(lease(session(1, i%1000, 1), buf, 0))
	}
	for i := range c.waiters {
		buf = fmt.Appendf(buf[:0], "\x0ccrowd-%06d", i%64)
		a.take(lease(session(1, i%1000, 1), buf, time.Hour))
	}
	if got := a.Counts(); got.Waiters != c.waiters || got.Keys != c.keys {
		panic(fmt.Sprintf("%+v", got))
	}
	return a
}

// names are keys that are used one after another, so that not one cache line is measured.
func names(n int) []locktable.KeySet {
	var s []locktable.KeySet
	for i := range n {
		s = append(s, keySet(fmt.Sprintf("orders-%05d", i)))
	}
	return s
}

func BenchmarkAcquireRelease(b *testing.B) {
	for _, c := range crowds {
		b.Run(c.name, func(b *testing.B) {
			a, keys := newCrowd(c), names(1024)
			acq, rel := lease(session(0, 0, 1), nil, 0), &locktable.Release{Session: session(0, 0, 1)}
			b.ReportAllocs()
			for i := 0; b.Loop(); i++ {
				acq.Keys, rel.Keys = keys[i%1024], keys[i%1024]
				a.take(acq)
				a.give(rel)
			}
		})
	}
}

func BenchmarkAcquireReleaseSet(b *testing.B) {
	a := newCrowd(crowds[0])
	set := keySet("a", "b", "c", "d")
	acq, rel := lease(session(0, 0, 1), set, 0), &locktable.Release{Session: session(0, 0, 1), Keys: set}
	b.ReportAllocs()
	for b.Loop() {
		a.take(acq)
		a.give(rel)
	}
}

// BenchmarkHandOver is one hot key with a waiter that joins and one that is granted.
func BenchmarkHandOver(b *testing.B) {
	for _, c := range crowds {
		b.Run(c.name, func(b *testing.B) {
			a, key := newCrowd(c), keySet("hot")
			s := session(0, 0, 1)
			for range 64 {
				a.take(lease(s, key, time.Hour))
			}
			a.last = a.NextToken() - 1
			acq, rel := lease(s, key, time.Hour), &locktable.Release{Session: s, Keys: key}
			b.ReportAllocs()
			for b.Loop() {
				a.take(acq)
				a.give(rel)
			}
		})
	}
}

func BenchmarkTimeOut(b *testing.B) {
	a := newCrowd(crowds[2])
	key := keySet("hot")
	a.take(lease(session(0, 0, 1), key, 0))
	acq := lease(session(0, 1, 1), key, time.Millisecond)
	now := time.Duration(0)
	b.ReportAllocs()
	for b.Loop() {
		a.Acquire(now, acq)
		now += time.Millisecond
		a.Tick(now)
	}
}

func BenchmarkDecodeRecord(b *testing.B) {
	record := locktable.AppendRecord(nil, golden(locktable.LatestFormat())["hand_over"])
	var r locktable.Record
	b.ReportAllocs()
	for b.Loop() {
		if err := locktable.DecodeRecord(record, &r); err != nil {
			b.Fatal(err)
		}
	}
}

// returning is how many waiters fit a key.
const returning = 16384

// comeBack has as many waiters come back to a key of a new table in random order, as after a change of leader, when it is called.
func comeBack(t testing.TB) func() {
	order := rand.New(rand.NewPCG(1, 2)).Perm(returning)
	a, key := newAlone(large), keySet("hot")
	a.take(lease(session(0, 0, 1), key, 0))
	join := lease(session(0, 0, 1), key, time.Minute)
	join.Flags, join.Lease = locktable.Idempotent|locktable.Placed, time.Minute
	return func() {
		for _, i := range order {
			join.ID, join.Place, join.Session = uint64(i)+1, uint64(i)+1, session(0, i%1000, 1)
			a.take(join)
		}
		if got := a.Counts().Waiters; got != returning {
			t.Fatalf("%d wait, want %d", got, returning)
		}
	}
}

func BenchmarkReturn(b *testing.B) {
	for range b.N {
		b.StopTimer()
		came := comeBack(b)
		b.StartTimer()
		came()
	}
}

// BenchmarkJoinRelease is BenchmarkAcquireRelease with joins, to compare the two.
func BenchmarkJoinRelease(b *testing.B) {
	a, keys := newCrowd(crowds[0]), names(1024)
	join, rel := lease(session(0, 0, 1), nil, 0), &locktable.Release{Session: session(0, 0, 1)}
	join.Flags = locktable.Idempotent | locktable.Placed
	b.ReportAllocs()
	for i := 0; b.Loop(); i++ {
		join.Keys, rel.Keys = keys[i%1024], keys[i%1024]
		a.take(join)
		a.give(rel)
	}
}

// BenchmarkJoinHandOver is BenchmarkHandOver with joins.
func BenchmarkJoinHandOver(b *testing.B) {
	a, key := newCrowd(crowds[0]), keySet("hot")
	s := session(0, 0, 1)
	join, rel := lease(s, key, time.Hour), &locktable.Release{Session: s, Keys: key}
	join.Flags = locktable.Idempotent | locktable.Placed
	for range 64 {
		join.ID++
		a.take(join)
	}
	a.last = a.NextToken() - 1
	b.ReportAllocs()
	for b.Loop() {
		join.ID++
		a.take(join)
		a.give(rel)
	}
}
