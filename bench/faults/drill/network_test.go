package main

import (
	"io"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon/fleet"
	"github.com/ticketing-go/ticketing/bench/faults/history"
)

// Every shape cuts what its name says, and nobody who is called alone can have a majority.
func TestCuts(t *testing.T) {
	for _, n := range []int{3, 5} {
		f, err := fleet.New(fleet.Options{Nodes: n, Dir: t.TempDir()})
		if err != nil {
			t.Fatal(err)
		}
		for seed := range uint64(40) {
			d := &drill{settings: &settings{nodes: n}, fleet: f, rnd: rand.New(rand.NewPCG(seed, 0))}
			for _, shape := range shapes {
				pairs, alone, err := d.cuts(shape, int(seed)%n)
				if err != nil || len(pairs) == 0 {
					t.Fatalf("%s of %d: %v, %v", shape, n, pairs, err)
				}
				cut := map[[2]int]bool{}
				for _, p := range pairs {
					if p[0] == p[1] || cut[p] {
						t.Errorf("%s of %d: %v is cut twice, or from itself", shape, n, p)
					}
					cut[p] = true
				}
				for a := range n {
					both := 1 // itself, and those with whom it can talk both ways
					for b := range n {
						if b != a && !cut[[2]int{a, b}] && !cut[[2]int{b, a}] {
							both++
						}
					}
					if got, want := slices.Contains(alone, a), both <= n/2; got != want {
						t.Errorf("%s of %d, leader %d: slot %d talks to %d of %d, without a majority: got %v, want %v",
							shape, n, int(seed)%n, a, both, n, got, want)
					}
				}
			}
		}
	}
	if _, _, err := (&drill{settings: &settings{nodes: 3}, rnd: rand.New(rand.NewPCG(1, 1)),
		fleet: &fleet.Fleet{Nodes: []*fleet.Node{{}, {}, {}}}}).cuts("star", 0); err == nil {
		t.Error("shape star was taken")
	}
}

// What a node without a majority decides is found, whether it was asked for before the cut or after it; what was agreed on
// before the cut and what others decide is not.
func TestMinority(t *testing.T) {
	const cut, healed = 10 * time.Second, 15 * time.Second
	f, err := fleet.New(fleet.Options{Nodes: 3, Dir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		what      string
		slot      int
		o         history.Outcome
		call, ret time.Duration
		want      int
	}{
		{"granted, asked for after the cut", 1, history.Granted, cut + 1, cut + 2, 1},
		{"granted to a waiter", 1, history.Granted, cut - time.Second, cut + time.Second, 1},
		{"released", 1, history.Released, cut + 1, cut + 2, 1},
		{"under way at the cut", 1, history.Granted, cut - time.Second, cut + 100*time.Millisecond, 0},
		{"by the majority", 0, history.Granted, cut + 1, cut + 2, 0},
		{"timed out", 1, history.TimedOut, cut + 1, cut + 2, 0},
		{"healed", 1, history.Granted, cut + 1, healed + 1, 0},
	} {
		d := &drill{settings: &settings{nodes: 3, election: 200 * time.Millisecond}, out: io.Discard, fleet: f,
			rec: history.NewRecorder(0)}
		d.rec.Add(history.Op{Outcome: c.o, Node: f.Nodes[c.slot].Number(), Call: c.call, Return: c.ret})
		d.minority([]int{1}, cut, healed)
		if d.result.violations != c.want {
			t.Errorf("%s: got %d violations, want %d", c.what, d.result.violations, c.want)
		}
	}
}
