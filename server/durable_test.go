package server

import (
	"fmt"
	"log/slog"
	"os"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/locktable"
	"github.com/ticketing-go/ticketing/internal/settings"
	"github.com/ticketing-go/ticketing/internal/store"
)

// asksFor is a record of grants of fresh keys, a lease each.
func asksFor(by locktable.Proposer, leases ...time.Duration) *locktable.Record {
	r := &locktable.Record{By: by, Seq: 1, Entries: []locktable.Entry{{Kind: locktable.Step, Asks: len(leases)}}}
	for i, lease := range leases {
		key := fmt.Sprint("k", i)
		r.Asks = append(r.Asks, locktable.Ask{Keys: append(locktable.KeySet{byte(len(key))}, key...), Lease: lease})
	}
	return r
}

// armLeases starts the leases of grants made with asksFor, which the table did not propose itself.
func armLeases(d *decider) {
	d.table.Commit(d.now(), d.table.Begin(d.now(), locktable.Proposer{Stint: 2}, locktable.StartTerms{}))
}

// newKeeping is a table in single mode whose grants a data directory keeps, from that token on. settle runs what the writer has
// to say until ok holds.
func newKeeping(t *testing.T, f *store.TokenFile, next uint64, fail func(error)) (k *kept, settle func(ok func() bool)) {
	t.Helper()
	d := newDesk(t, deskSizes{loops: 1, requests: 4, replies: 64})
	limits := locktable.Limits{MaxKeys: 10, MaxWaiters: 1, MaxTotalWaiters: 1, MaxRecords: 1, MaxEntries: 1}
	d.decider.table = locktable.New(limits, locktable.Token(next), d.decider)
	d.decider.table.Commit(0, d.decider.table.Begin(0, locktable.Proposer{Stint: 1}, locktable.StartTerms{}))
	k = newKept(d.decider, slog.New(slog.DiscardHandler), fail, f)
	return k, func(ok func() bool) {
		t.Helper()
		await(t, "the disk", func() bool { d.decider.runJobs(); return ok() })
	}
}

// What a restart must not forget is on disk before a grant: the last token of the record, and its longest lease. If it
// cannot be, nothing is granted.
func TestASingleNodeKeepsWhatItGrants(t *testing.T) {
	dir := t.TempDir()
	open := func() *store.TokenFile {
		t.Helper()
		f, err := store.OpenTokenFile(dir, 1)
		if err != nil {
			t.Fatal(err)
		}
		return f
	}
	f := open()
	reserved, _ := f.Kept()
	failed := make(chan error, 1)
	k, settle := newKeeping(t, f, reserved-1, func(err error) { failed <- err })
	go k.write() // ends with stop
	by := locktable.Proposer{Stint: 1}
	held := func() int { return k.decider.table.Counts().Held }
	k.propose(0, asksFor(by, time.Second, 200*time.Second, 2*time.Second))
	if held() > 0 {
		t.Error("granted before the disk keeps it")
	}
	settle(func() bool { return held() == 3 })
	last := uint64(k.decider.table.NextToken()) - 1
	if last != reserved+1 {
		t.Fatalf("the last token is %d, want %d, the first behind what was kept ahead", last, reserved+1)
	}
	armLeases(k.decider)
	k.stop()
	<-k.ended // stop does not wait for a slow disk
	f = open()
	if f.First() <= last || f.Grace() < 200*time.Second {
		t.Errorf("after a restart the first token is %d and the grace %v; %d was issued, and a lease of 200 s runs", f.First(), f.Grace(), last)
	}
	if err := os.RemoveAll(dir); err != nil {
		t.Fatal(err)
	}
	k, _ = newKeeping(t, f, f.First(), func(err error) { failed <- err })
	go k.write() // ends with stop
	k.propose(0, asksFor(by, 900*time.Second))
	if err := <-failed; err == nil || held() > 0 {
		t.Errorf("the disk has failed (%v): %d keys are held, want none", err, held())
	}
	k.stop()
	<-k.ended
}

// While the disk hangs, what it keeps already is granted, and what it does not keep waits in order, with whoever has the turn
// free for others.
func TestAHungDiskHoldsOnlyWhatNeedsIt(t *testing.T) {
	f, err := store.OpenTokenFile(t.TempDir(), 1)
	if err != nil {
		t.Fatal(err)
	}
	k, settle := newKeeping(t, f, 1, func(err error) { t.Error(err) })
	hung, keep := make(chan struct{}), k.keep
	k.keep = func(p promise) (promise, error) { <-hung; return keep(p) }
	k.known.lease = time.Minute
	go k.write() // ends with stop
	by := locktable.Proposer{Stint: 1}
	ask := func(key string, lease time.Duration) {
		r := asksFor(by, lease)
		r.Asks[0].Keys = append(locktable.KeySet{byte(len(key))}, key...)
		k.propose(0, r)
	}
	held := func() int { return k.decider.table.Counts().Held }
	ask("a", time.Second)
	if held() != 1 {
		t.Fatal("a grant that the disk keeps already waits for it")
	}
	ask("b", time.Hour)
	ask("c", time.Second)
	if held() != 1 || k.stalled(2*time.Second) != 2*time.Second {
		t.Errorf("%d keys are held while the disk hangs, want 1; stalled for %v", held(), k.stalled(2*time.Second))
	}
	close(hung)
	settle(func() bool { return held() == 3 })
	if _, lease := f.Kept(); lease < time.Hour || k.stalled(time.Hour) != 0 {
		t.Errorf("a lease of an hour is granted, and %v kept; stalled for %v", lease, k.stalled(time.Hour))
	}
	k.stop()
	<-k.ended
}

// An admin page that outlives the server may still take the turn: what it leads to is not granted, and the process ends in peace.
func TestNothingIsKeptAfterTheStop(t *testing.T) {
	f, err := store.OpenTokenFile(t.TempDir(), 1)
	if err != nil {
		t.Fatal(err)
	}
	k, _ := newKeeping(t, f, 1, func(err error) { t.Error(err) })
	k.decider.commitBy(k)
	go k.write() // ends with stop
	k.stop()
	<-k.ended
	k.decider.call(func() { k.propose(0, asksFor(locktable.Proposer{Stint: 1}, time.Hour)) })
	if held := k.decider.table.Counts().Held; held != 0 {
		t.Errorf("%d keys are held that no disk keeps", held)
	}
}

// The next block of tokens is on its way long before it is needed.
func TestTokensAreKeptAhead(t *testing.T) {
	f, err := store.OpenTokenFile(t.TempDir(), 1)
	if err != nil {
		t.Fatal(err)
	}
	before, _ := f.Kept()
	k, settle := newKeeping(t, f, before-tokensAhead, func(err error) { t.Error(err) })
	k.known.lease = time.Minute
	go k.write() // ends with stop
	k.propose(0, asksFor(locktable.Proposer{Stint: 1}, time.Second))
	if k.decider.table.Counts().Held != 1 {
		t.Error("the grant waits for a block that it does not need")
	}
	settle(func() bool { return k.known.token > before })
	k.stop()
	<-k.ended
}

// A single node with a data directory goes on above the tokens that it has issued, and after the longest lease.
func TestASingleNodeStartsAgain(t *testing.T) {
	dir := t.TempDir()
	start := func() *Server {
		t.Helper()
		cfg, _, err := settings.Load(nil, []string{"BIND=127.0.0.1:0", "ADMIN_BIND=127.0.0.1:0", "EVENT_LOOPS=1", "DATA_DIR=" + dir})
		if err != nil {
			t.Fatal(err)
		}
		s, err := Start(cfg, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	var issued locktable.Token
	begun := time.Now()
	s := start()
	next := func() (next locktable.Token) {
		s.decider.call(func() { next = s.decider.table.NextToken() })
		return next
	}
	s.decider.call(func() {
		if left := s.decider.table.GraceLeft(s.decider.now()); left != 0 {
			t.Errorf("a first start waits for %v", left)
		}
		s.decider.commit.propose(s.decider.now(), asksFor(locktable.Proposer{Stint: 1}, 100*time.Second))
	})
	await(t, "the grant", func() bool { issued = next() - 1; return issued > 0 })
	s.decider.call(func() { armLeases(s.decider) })
	stopAndUnlock(s)
	s = start()
	defer stopAndUnlock(s)
	s.decider.call(func() {
		next, left := s.decider.table.NextToken(), s.decider.table.GraceLeft(s.decider.now())
		if next <= issued || left < min(99*time.Second, 100*time.Second-time.Since(begun)) {
			t.Errorf("after a restart the next token is %d and %v are left of the grace; %d was issued, and a lease of 100 s runs", next, left, issued)
		}
	})
}
