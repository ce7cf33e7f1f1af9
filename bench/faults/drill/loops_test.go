package main

import (
	"maps"
	"slices"
	"testing"
)

func TestEventLoopsFollowFromTheSeed(t *testing.T) {
	bySeed, byName := map[string]bool{}, map[string]bool{}
	for seed := range uint64(30) {
		bySeed[(&settings{name: "calm", seed: seed}).eventLoops()] = true
		if got := (&settings{seed: seed, env: list{"EVENT_LOOPS=3"}}).eventLoops(); got != "3" {
			t.Errorf("seed %d overrides -env with %s loops", seed, got)
		}
	}
	for name := range drills { // order does not matter: the results form a set
		byName[(&settings{name: name, seed: 1}).eventLoops()] = true
	}
	for _, seen := range []map[string]bool{bySeed, byName} {
		if got := slices.Sorted(maps.Keys(seen)); !slices.Equal(got, []string{"1", "2", "8"}) {
			t.Errorf("the drills have %q loops, want 1, 2 and 8", got)
		}
	}
}
