package history

import (
	"sync"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/testkit/slow"
)

// atMost is how many of n runs there is time for. The race detector makes the search ten times as slow; what it looks for are
// races, and few runs show those.
func atMost(n int) int {
	if !slow.Enabled() {
		return (n + 19) / 20
	}
	if raced {
		return (n + 7) / 8
	}
	return n
}

// Runs of a correct server raise no alarm. What the issue asks for: 100 of them.
func TestCleanRuns(t *testing.T) {
	runs, ops, began := atMost(100), 0, time.Now()
	var outcomes [Unanswered + 1]int
	for seed := uint64(1); seed <= uint64(runs); seed++ {
		h, _ := simulate(seed, correct, 0)
		r := Check(h, DefaultLimits())
		ops += r.Ops
		for i, n := range r.Outcomes {
			outcomes[i] += n
		}
		if !r.OK() {
			t.Fatalf("seed %d, %d operations: %d false alarms, first %v", seed, r.Ops, len(r.Violations), r.Violations[0])
		}
	}
	t.Logf("%d runs, %d operations in %v; outcomes %v", runs, ops, time.Since(began).Round(time.Millisecond), outcomes)
	for _, o := range []Outcome{Granted, TimedOut, Busy, Released, NotHeld, Unknown} {
		if outcomes[o] < runs {
			t.Errorf("outcome %v was seen %d times in %d runs: the generator hardly makes it", o, outcomes[o], runs)
		}
	}
}

// Whoever stands still at whatever moment, of a correct server no alarm is raised.
func TestStandstills(t *testing.T) {
	limits := DefaultLimits()
	limits.Silence = Never // how long the machine may stand still is no matter of ours
	for who := range standstills {
		for seed := uint64(1); seed <= uint64(atMost(24)); seed++ {
			h, _ := simulateStandstills(who, seed, correct, 0)
			if r := Check(h, limits); !r.OK() {
				t.Errorf("%s, seed %d: %d false alarms, first %v", standstillText[who], seed, len(r.Violations), r.Violations[0])
			}
			if r := monitored(h); !r.OK() {
				t.Errorf("%s, seed %d: %d false alarms of a Monitor, first %v", standstillText[who], seed, len(r.Violations), r.Violations[0])
			}
		}
	}
}

// Every planted fault is caught in at least 19 of 20 runs, and happens in all of them.
func TestPlantedFaults(t *testing.T) {
	rates := map[fault]float64{doubleGrant: 0.003, earlyExpiry: 0.08, lateExpiry: 0.25, tokenReuse: 0.002,
		tokenRegression: 0.01, staleRelease: 0.05, releaseOther: 0.1, lostRelease: 0.015, lostWaiter: 0.015,
		forgottenWaiter: 0.015, overtaking: 0.01, grantAfterNo: 0.005, answerAfterNo: 0.02, amnesia: 0.5,
		hastyTimeout: 0.04}
	runs := atMost(20)
	for f := correct + 1; f < faults; f++ {
		t.Run(faultText[f], func(t *testing.T) {
			caught, rules, fired := 0, map[Rule]int{}, 0
			for seed := uint64(1); seed <= uint64(runs); seed++ {
				h, n := simulate(seed, f, rates[f])
				if n == 0 {
					t.Fatalf("seed %d: the fault never happened", seed)
				}
				fired += n
				r := Check(h, DefaultLimits())
				if r.OK() {
					t.Logf("seed %d: not caught, though it happened %d times", seed, n)
					continue
				}
				caught++
				seen := map[Rule]bool{}
				for _, v := range r.Violations {
					seen[v.Rule] = true
				}
				for rule := range seen { // order does not matter: counted
					rules[rule]++
				}
			}
			t.Logf("caught in %d of %d runs (happened %d times): %v", caught, runs, fired, rules)
			if want := runs - runs/20; caught < want {
				t.Errorf("caught in %d of %d runs, want %d", caught, runs, want)
			}
		})
	}
}

// A history as long as that of all short runs of CI together, on six busy keys, is checked well within a minute.
func TestCostOfALongHistory(t *testing.T) {
	const seed = 7
	h, _ := simulateFor(time.Duration(atMost(25))*time.Minute, 40, seed, correct, 0)
	r := Check(h, DefaultLimits())
	t.Logf("%d operations on %d keys: %v", r.Ops, r.Keys, r.Took.Round(time.Millisecond))
	if !r.OK() {
		t.Errorf("seed %d: %d violations, first %v", seed, len(r.Violations), r.Violations[0])
	}
	if r.Took > time.Minute {
		t.Errorf("checked in %v, want a minute at most", r.Took)
	}
}

// The recorder is used by many goroutines, and stalls of the process are seen by those who watch for them.
func TestRecorder(t *testing.T) {
	rec := NewRecorder(5)
	stop, watched := make(chan struct{}), make(chan struct{})
	// Ends when stop is closed, below.
	go func() { rec.Watch(stop); close(watched) }()
	const writers, each = 8, 500
	var writing sync.WaitGroup
	for w := range writers {
		writing.Add(1)
		// Ends after its operations.
		go func() {
			defer writing.Done()
			for i := range each {
				at := rec.Now()
				rec.Add(Op{Key: "k", Kind: Release, Outcome: NotHeld, Token: uint64(w*each + i), Call: at, Return: rec.Now()})
			}
		}()
	}
	writing.Wait()
	close(stop)
	<-watched
	h := rec.History()
	if len(h.Ops) != writers*each || rec.Len() != writers*each || h.Above != 5 {
		t.Errorf("got %d operations above %d, want %d above 5", len(h.Ops), h.Above, writers*each)
	}
	if r := Check(h, DefaultLimits()); !r.OK() {
		t.Errorf("got %v, want nothing", r.Violations[0])
	}
}
