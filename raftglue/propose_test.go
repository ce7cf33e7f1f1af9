package raftglue

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// Propose copies the record and never waits; what is too much is refused at once, and what was on its way when leadership
// was lost is not: it may yet be committed.
func TestPropose(t *testing.T) {
	t.Parallel()
	virtual(t, func(t *testing.T) {
		w := formedWorld(t, 3)
		defer w.stopAll()
		l := w.led()
		record := []byte("the first")
		l.Propose(record, func() { t.Error("the first was refused") })
		copy(record, "another!!")
		w.within(time.Second, "it is applied", func() bool { return len(l.reg.all()) == 1 })
		if got := l.reg.all()[0]; got != "the first" {
			t.Errorf("applied %q, want what it was when it was proposed", got)
		}
		w.isolate(l.slotNow())
		const records = 3 * maxAppendEntries
		var refused atomic.Int32
		start := time.Now()
		for range records {
			l.Propose(record, func() { refused.Add(1) })
		}
		if took := time.Since(start); took > 0 {
			t.Errorf("Propose waited for %v", took)
		}
		synctest.Wait()
		if got := refused.Load(); got != records-maxUnresolved {
			t.Errorf("%d of %d were refused, want %d", got, records, records-maxUnresolved)
		}
		w.within(time.Second, "it leads no longer", func() bool { return !l.reg.now().Leading && l.Status().RecordsInFlight == 0 })
		synctest.Wait()
		if got := refused.Load(); got != records-maxUnresolved {
			t.Errorf("%d of %d were refused when leadership was lost, want %d", got, records, records-maxUnresolved)
		}
	})
}

// While leadership is handed over Raft takes no record: whoever proposes one is told at once. A former leader has heard from
// nobody.
func TestProposeDuringATransfer(t *testing.T) {
	t.Parallel()
	virtual(t, func(t *testing.T) {
		w := formedWorld(t, 3)
		defer w.stopAll()
		l := w.led()
		w.isolate((l.slotNow() + 1) % 3)
		done := make(chan error, 1)
		go func() { done <- w.transfer((l.slotNow() + 1) % 3) }() // ends with Raft's time limit
		synctest.Wait()
		if err := l.propose("meanwhile", 10*time.Millisecond); err != errRefused {
			t.Errorf("proposing during a transfer: %v, want %v", err, errRefused)
		}
		<-done
		w.net.HealAll()
		w.within(3*time.Second, "all ready again", w.allReady)
		w.within(3*time.Second, "leadership is handed over", func() bool { // once the first attempt is quite over
			l = w.leader()
			return l != nil && w.transfer((l.slotNow()+1)%3) == nil
		})
		w.within(testElection/2, "it leads no longer", func() bool { return !l.reg.now().Leading })
		if l.HeardMajority() {
			t.Error("a node that leads no longer says that it has heard from a majority")
		}
	})
}

// A leader has heard from a peer when it sent what the peer acknowledged, not when the answer came.
func TestHeardWhenItWasSent(t *testing.T) {
	t.Parallel()
	virtual(t, func(t *testing.T) {
		w := formedWorld(t, 3)
		defer w.stopAll()
		l := w.led()
		for slot := range w.procs {
			if slot != l.slotNow() {
				w.net.Cut(hostOf(slot), hostOf(l.slotNow()))
			}
		}
		wait(90 * time.Millisecond) // less than the lease, and more than the time between two heartbeats
		w.net.HealAll()
		synctest.Wait() // the answers have come
		if ago := l.Status().SinceContact; ago < 40*time.Millisecond {
			t.Errorf("heard from a majority %v ago, though the answers were held up for 90 ms", ago)
		}
	})
}
