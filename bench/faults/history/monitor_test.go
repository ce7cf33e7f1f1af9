package history

import (
	"slices"
	"testing"
	"time"
)

// monitored gives a history to a Monitor as it happened.
func monitored(h *History) *Report {
	m := NewMonitor(h.Above, DefaultLimits())
	ended := func(op Op) int64 {
		if op.Return == Never {
			return int64(op.Gone)
		}
		return int64(op.Return)
	}
	ops := slices.Clone(h.Ops)
	slices.SortStableFunc(ops, func(a, b Op) int { return int(ended(a) - ended(b)) })
	for _, op := range ops {
		m.Add(op)
	}
	for _, s := range h.Strays {
		m.Stray(s)
	}
	return m.End()
}

// A Monitor raises no alarm at what Check finds nothing in, and sees what it is for in nearly every run.
func TestMonitor(t *testing.T) {
	for seed := range uint64(atMost(100)) {
		h, _ := simulate(seed, correct, 0)
		if r := monitored(h); !r.OK() || r.Ops != len(h.Ops) || r.Pairs == 0 {
			t.Fatalf("seed %d: %d false alarms in %d operations, %d pairs, first %v", seed, len(r.Violations), r.Ops, r.Pairs, r.Violations)
		}
	}
	runs := atMost(20)
	for f, rate := range map[fault]float64{doubleGrant: 0.003, earlyExpiry: 0.08, tokenReuse: 0.002, tokenRegression: 0.01,
		staleRelease: 0.05, forgottenWaiter: 0.015, overtaking: 0.01, answerAfterNo: 0.02, hastyTimeout: 0.04} { // order does not matter
		t.Run(faultText[f], func(t *testing.T) {
			caught := 0
			for seed := range uint64(runs) {
				h, _ := simulate(seed, f, rate)
				if r := monitored(h); !r.OK() {
					caught++
				}
			}
			if want := runs - runs/10; caught < want {
				t.Errorf("caught in %d of %d runs, want %d", caught, runs, want)
			}
		})
	}
}

// Only a T can come before its time: not one for who does not queue, and not the end of a connection.
func TestMonitorOfTimeouts(t *testing.T) {
	const called = time.Second
	for name, c := range map[string]struct {
		op   Op
		want int
	}{ // order does not matter
		"early":             {Op{Wait: 5 * time.Second, Return: called + 4*time.Second, Outcome: TimedOut}, 1},
		"in time":           {Op{Wait: 5 * time.Second, Return: called + 4900*time.Millisecond, Outcome: TimedOut}, 0},
		"does not queue":    {Op{Return: called, Outcome: TimedOut}, 0},
		"lost":              {Op{Wait: 5 * time.Second, Return: Never, Gone: called + time.Second, Outcome: Unknown}, 0},
		"busy":              {Op{Wait: 5 * time.Second, Return: called, Outcome: Busy}, 0},
		"queued, and early": {Op{Wait: 5 * time.Second, Queued: called, Return: called, Outcome: TimedOut}, 1},
	} {
		m := NewMonitor(0, DefaultLimits())
		c.op.Kind, c.op.Key, c.op.Call = Acquire, "k", called
		m.Add(c.op)
		if r := m.End(); len(r.Violations) != c.want || c.want > 0 && r.Violations[0].Rule != TooEarly {
			t.Errorf("%s: %v, want %d", name, r.Violations, c.want)
		}
	}
}

// The clients pause after the first holder has sent its release. The second holder's lease ends meanwhile.
func TestMonitorAfterAPauseOfTheClients(t *testing.T) {
	const lease, pause = 5 * time.Second, 8 * time.Second
	for released, want := range map[time.Duration]bool{time.Millisecond: true, 4 * time.Second: false} { // order does not matter
		m := NewMonitor(0, DefaultLimits())
		m.Add(Op{Kind: Acquire, Key: "k", Token: 1, Lease: lease, Outcome: Granted})
		m.Add(Op{Kind: Acquire, Key: "k", Token: 2, Lease: lease, Return: pause, Outcome: Granted})
		m.Add(Op{Kind: Release, Key: "k", Token: 1, Call: released, Return: pause, Outcome: Released})
		m.Add(Op{Kind: Release, Key: "k", Token: 2, Call: pause, Return: pause, Outcome: NotHeld})
		if r := m.End(); r.OK() != want {
			t.Errorf("first release after %v: violations %v", released, r.Violations)
		}
	}
}

// Each holder dies, so every grant follows a gap.
func TestMonitorKeepsUpThroughGaps(t *testing.T) {
	const lease = 2 * time.Second
	m := NewMonitor(0, DefaultLimits())
	for i := range 100 {
		m.Add(Op{Kind: Acquire, Key: "k", Token: uint64(i + 1), Lease: lease, Return: time.Duration(i) * lease, Outcome: Granted})
	}
	if open := len(m.keys["k"].open); open > 3 {
		t.Errorf("%d holds are not judged yet", open)
	}
}
