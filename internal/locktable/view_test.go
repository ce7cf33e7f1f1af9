package locktable

import (
	"fmt"
	"maps"
	"testing"
	"time"
)

// What is shown of a key is what the commands made of it, and every key is in one shard.
func TestView(t *testing.T) {
	table := New(Limits{MaxKeys: 1000, MaxWaiters: 10, MaxTotalWaiters: 100, MaxRecords: 8, MaxEntries: 256}, 1, deaf{})
	table.Commit(0, table.Begin(0, Proposer{Stint: 1}, StartTerms{}))
	acquire := func(now time.Duration, session Session, key string) {
		keys := append(KeySet{byte(len(key))}, key...)
		table.Acquire(now, &Acquire{Session: session<<32 | 1, ID: 1, Keys: keys, Wait: time.Hour, Lease: time.Minute})
		for r := table.Propose(now); r != nil; r = table.Propose(now) {
			table.Commit(now, r)
		}
	}
	want := make(map[string]int)
	for i := range 300 {
		key := fmt.Sprintf("seat-%d", i)
		want[key] = 0
		acquire(time.Second, 1, key)
	}
	for i := range Session(3) {
		acquire(time.Duration(2+i)*time.Second, 2+i, "seat-7")
	}
	want["seat-7"] = 3
	got := make(map[string]int)
	for shard := range Shards {
		table.View(10*time.Second, shard, func(v *KeyView) {
			if _, twice := got[string(v.Key)]; twice {
				t.Errorf("%s was shown twice", v.Key)
			}
			got[string(v.Key)] = v.Waiters
			if v.Held != 9*time.Second || v.Token == 0 || v.LeaseLeft < 50*time.Second || v.LeaseLeft > 52*time.Second {
				t.Errorf("%s: %+v, want one that is held for 9s and for 51s more", v.Key, v)
			}
		})
	}
	if !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	if n := testing.AllocsPerRun(10, func() {
		for shard := range Shards {
			table.View(10*time.Second, shard, func(*KeyView) {})
		}
	}); n > 0 {
		t.Errorf("to look at all keys allocates %v times, want none", n)
	}
	v, ok := table.ViewKey(10*time.Second, []byte("seat-7"))
	if !ok || v.Waiters != 3 || v.OldestWait != 8*time.Second || v.Token != 8 {
		t.Errorf("seat-7: %+v, %v; want token 8, and 3 waiters, the oldest for 8s", v, ok)
	}
	var queue []string
	for _, w := range table.ViewQueue(10*time.Second, []byte("seat-7"), 2) {
		queue = append(queue, fmt.Sprint(w.Session>>32, " ", w.Waited))
	}
	if fmt.Sprint(queue) != "[2 8s 3 7s]" {
		t.Errorf("the first two of the queue: %q", queue)
	}
	for _, none := range []string{"seat", "", string(make([]byte, 300))} {
		if _, ok := table.ViewKey(0, []byte(none)); ok {
			t.Errorf("key %q is shown, and nobody asked for it", none)
		}
	}
}
