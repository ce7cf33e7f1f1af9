package main

import (
	"errors"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/faults/history"
)

// A write that the disk lets wait is recorded, until one fails.
func TestSlowDisk(t *testing.T) {
	const long = 4 * slowDisk
	rec, writes := history.NewRecorder(0), 0
	watchDisk(rec, make(chan struct{}), func() error {
		if writes++; writes == 1 {
			<-time.After(long)
			return nil
		}
		return errors.New("no room")
	})
	if stalls := rec.History().Stalls; writes != 2 || len(stalls) != 1 || stalls[0].To-stalls[0].From < long {
		t.Errorf("stalls %v after %d writes, want one of %v after two", stalls, writes, long)
	}
}

// A change of leader that nobody asked for, and an error at the leader, count only where the machine ran all the time.
func TestStandstillsExplain(t *testing.T) {
	const ms = time.Millisecond
	grant := func(node int32, at time.Duration) history.Op {
		return history.Op{Kind: history.Acquire, Outcome: history.Granted, Node: node, Call: at - ms, Return: at}
	}
	h := &history.History{Ops: []history.Op{grant(1, 1000*ms), grant(1, 1010*ms), grant(2, 1500*ms), grant(2, 1510*ms), grant(2, 5000*ms),
		{Kind: history.Release, Outcome: history.Unknown, Node: 2, Call: 3000 * ms, Return: history.Never, Gone: 3200 * ms}}}
	for _, c := range []struct {
		stalls           []history.Window
		unasked, refused int
	}{
		{nil, 1, 1},
		{[]history.Window{{From: 1020 * ms, To: 1060 * ms}, {From: 3000 * ms, To: 3050 * ms}}, 1, 1}, // too short
		{[]history.Window{{From: 1020 * ms, To: 1200 * ms}}, 0, 1},
		{[]history.Window{{From: 1020 * ms, To: 1200 * ms}, {From: 3000 * ms, To: 3150 * ms}}, 0, 0},
		{[]history.Window{{From: 4000 * ms, To: 4900 * ms}}, 1, 1},
	} {
		h.Stalls = c.stalls
		d := &drill{settings: &settings{election: 200 * ms}, steady: true}
		d.result.add(d, h, &history.Report{}, history.Never)
		if found := len(d.result.failures) + len(d.result.notes); d.result.unasked != c.unasked || found != c.refused {
			t.Errorf("stalls %v: got %d changes and %d errors, want %d and %d", c.stalls, d.result.unasked, found, c.unasked, c.refused)
		}
	}
}

// What was read late is not taken for what was decided late.
func TestPutOff(t *testing.T) {
	stalls := []history.Window{{From: 0, To: 5}, {From: 12, To: 15}, {From: 21, To: 24}, {From: 40, To: 50}}
	if got := putOff(stalls, 10, 10); got != 26 {
		t.Errorf("got %d, want 26", got)
	}
}
