package history

import (
	"testing"
	"time"
)

// reconnects has a join lose its session from 50 to 105 ms.
func reconnects(op *Op) {
	back := op.Stood[0]
	back.From = 105 * ms
	op.Stood[0].To = 50 * ms
	op.Stood = append(op.Stood, back)
}

func TestALeaderThatStaysMustKeepItsWaiters(t *testing.T) {
	for name, c := range map[string]struct {
		change                func(first, second *Op)
		displaced, outOfOrder bool
	}{
		"served in order": {},
		"reconnected":     {change: func(_, second *Op) { reconnects(second) }, displaced: true},
		"overtaken while disconnected": {change: func(first, second *Op) {
			swapped(first, second)
			reconnects(first)
		}, displaced: true, outOfOrder: true},
		"base acquire disconnected": {change: func(_, second *Op) {
			*second = Op{Kind: Acquire, Key: "k", Call: 20 * ms, Queued: 21 * ms, Gone: 50 * ms, Return: Never, Outcome: Unknown}
		}, displaced: true},
		"base acquire turned away": {change: func(_, second *Op) {
			*second = Op{Kind: Acquire, Key: "k", Call: 20 * ms, Queued: 21 * ms, Return: 50 * ms, Outcome: Busy}
		}, displaced: true},
		"never queued, as at a follower": {change: func(_, second *Op) {
			*second = Op{Kind: Acquire, Key: "k", Call: 20 * ms, Gone: 50 * ms, Return: Never, Outcome: Unknown}
		}},
	} {
		t.Run(name, func(t *testing.T) {
			h := line(c.change)
			var r Report
			r.CheckTenure(h, Window{0, time.Second})
			if r.Has(Displaced) != c.displaced || r.Has(OutOfOrder) != c.outOfOrder {
				t.Errorf("violations: %v", r.Violations)
			}
			var outside Report
			outside.CheckTenure(h, Window{0, 40 * ms})
			outside.CheckTenure(h, Window{40 * ms, time.Second})
			if !outside.OK() {
				t.Errorf("violations across two tenures: %v", outside.Violations)
			}
		})
	}
}
