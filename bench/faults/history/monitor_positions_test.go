package history

import (
	"testing"
	"time"
)

// Three waiters queued under one leader. The next leader grants the third before the second.
func TestMonitorChecksPositionsAcrossFailover(t *testing.T) {
	for _, c := range []struct {
		name      string
		back      time.Duration // when the second was queued again; the first releases at 12 s
		violation bool
	}{{"still reconnecting", 13 * time.Second, false}, {"back in time", 11 * time.Second, true}} {
		m := NewMonitor(0, DefaultLimits())
		for i, place := range []uint64{1, 3, 2} {
			at, token := time.Duration(10+4*i)*time.Second, uint64(i+1)
			m.Add(Op{Key: "k", Kind: Acquire, Outcome: Granted, Token: token, Lease: time.Minute, Return: at, Queued: min(at, c.back), Stood: []Stand{{Place: place}}})
			m.Add(Op{Key: "k", Kind: Release, Outcome: Released, Token: token, Call: at + 2*time.Second, Return: at + 3*time.Second})
		}
		if r := m.End(); r.Has(OutOfOrder) != c.violation || r.Overtook != 1 || r.Joins != 3 {
			t.Errorf("%s: %+v", c.name, r)
		}
	}
}
