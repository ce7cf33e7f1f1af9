package main

import (
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/faults/history"
)

// The stretch in which nobody was granted the hot key is found where it reaches into the part, and the time without a leader is
// left out of a ghost.
func TestStood(t *testing.T) {
	const ms = time.Millisecond
	grant := func(key string, at time.Duration) *history.Op { return &history.Op{Key: key, Return: at} }
	grants := []*history.Op{grant("hot", 0), grant("hot", 100*ms), grant("other", 110*ms), // and then nobody leads
		grant("other", 500*ms), grant("other", 600*ms), grant("hot", 700*ms), grant("hot", 701*ms), grant("hot", 5000*ms)}
	for _, c := range []struct{ from, to, longest, ghost time.Duration }{
		{200 * ms, 600 * ms, 600 * ms, 210 * ms},
		{0, 50 * ms, 100 * ms, 0},
		{700 * ms, 700 * ms, 1 * ms, 0},
		{6000 * ms, 7000 * ms, 0, 0},
	} {
		longest, ghost := stood(grants, "hot", history.Window{From: c.from, To: c.to})
		if longest != c.longest || ghost != c.ghost {
			t.Errorf("from %v to %v: got %v and %v, want %v and %v", c.from, c.to, longest, ghost, c.longest, c.ghost)
		}
	}
}

// More than one overtaking in a hundred grants is a failure, unless the machine was busy or there were few grants.
func TestOvertaking(t *testing.T) {
	for _, c := range []struct {
		joins, overtook int
		bad             bool
	}{{50_000, 500, false}, {50_000, 501, true}, {500, 20, false}} {
		r := result{joins: c.joins, overtook: c.overtook}
		r.overtaking()
		if bad := len(r.failures)+len(r.notes) > 0; bad != c.bad {
			t.Errorf("%d of %d: got %q and %q", c.overtook, c.joins, r.failures, r.notes)
		}
	}
}
