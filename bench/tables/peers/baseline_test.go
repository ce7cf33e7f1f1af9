package main

import (
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/bench/load"
)

// A baseline that granted a hot key to all waiters at once would be no limit for handoffs.
func TestTheBaselineHandsOffAKeyToOneHolderAtATime(t *testing.T) {
	own := &ours{bin: builtServer(t), nodes: 1}
	mustStart(t, own)
	bin, err := daemon.Build(t.Context(), daemon.Ceiling, t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	baseline := &baseline{bin: bin, beside: own}
	mustStart(t, baseline)
	deadline := time.Now().Add(time.Minute)
	for handoffs := uint64(0); handoffs < 1000; {
		if _, err := baseline.pairs(4, 16, 50*time.Millisecond); err != nil {
			t.Fatal(err)
		}
		r, err := baseline.handOvers(8, 100*time.Millisecond)
		if err != nil || len(r.Violations) > 0 || time.Now().After(deadline) {
			t.Fatalf("after %d handoffs: %v, violations %q", handoffs, err, r.Violations)
		}
		handoffs += r.HandOvers
	}
}

func TestTheBaselineHasARatioWhenTheGeneratorLimitsIt(t *testing.T) {
	own, baseline := &ours{nodes: 1}, &baseline{}
	m := measure{name: "pairs/s"}
	all := table{peers: []peer{own, baseline}, results: map[string]map[string][]load.Result{
		own.name():      {m.name: {{Grants: 90, GrantsPerSecond: 90, GeneratorCores: 1}}},
		baseline.name(): {m.name: {{Grants: 100, GrantsPerSecond: 100, GeneratorCores: 1}}},
	}}
	if got, want := all.ratio(baseline, m), "0.90 (0.90–0.90)"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
