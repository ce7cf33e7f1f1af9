package main

import (
	"os"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/client"
	"github.com/ticketing-go/ticketing/codec"
	"github.com/ticketing-go/ticketing/internal/testkit/slow"
)

// The drill in short: a leader dies under callers, with places and without.
func TestHolders(t *testing.T) {
	slow.Test(t)           // runs two clusters through faults
	runtime.LockOSThread() // a node dies with the thread that started it
	bin := t.TempDir()
	for _, program := range []string{daemon.Product, daemon.CLI} {
		if _, err := daemon.Build(t.Context(), program, bin); err != nil {
			t.Fatal(err)
		}
	}
	// Nodes keep their state in memory where the machine has such a folder: a disk that others use as well would let callers wait in vain.
	if dir, err := os.MkdirTemp("/dev/shm", "holders"); err == nil {
		t.Cleanup(func() { os.RemoveAll(dir) })
		t.Setenv("TMPDIR", dir)
	}
	// Who can ask nobody at the end of his wait is in doubt, which only strict servers may leave. An election may take its time.
	for name, wait := range map[string]time.Duration{"places": 15 * time.Second, "strict": 4 * time.Second} {
		t.Run(name, func(t *testing.T) {
			runtime.LockOSThread() // likewise
			s := settings{bin: bin + "/ticketingd", cli: bin + "/ticketing", strict: name == "strict", callers: 16, keys: 8,
				wait: wait, lasts: 5 * time.Second, every: 3 * time.Second}
			if err := run(&s); err != nil {
				t.Error(err)
			}
		})
	}
}

// A run in which nobody got a key, or no leader died, has shown nothing. The time without a grant goes on until the last call ends.
func TestVerdictOnNothing(t *testing.T) {
	began := time.Now().Add(-10 * time.Second)
	for _, c := range []struct {
		name            string
		granted, deaths int
		every           time.Duration
		fault           string
	}{
		{"all is well", 1, 1, time.Second, ""},
		{"no grant", 0, 1, time.Second, "nobody ever got a key"},
		{"no death", 1, 0, time.Second, "no leader was killed"},
		{"no death was asked for", 1, 0, time.Minute, ""},
	} {
		all := &crowd{settings: &settings{lasts: 10 * time.Second, every: c.every}, wire: newWire(), holds: map[string]*client.Ticket{},
			outcomes: map[string]int{}, when: map[string][]time.Duration{}, began: began, last: began, granted: c.granted, sent: c.granted}
		for owner := range c.granted {
			all.wire.joins[uint64(owner)] = 1
		}
		all.note("seat", nil, client.ErrTimeout, 0)
		if all.gap < 10*time.Second {
			t.Errorf("%s: nobody got a key for %v, want 10 s", c.name, all.gap)
		}
		if err := all.verdict(c.deaths); (err == nil) != (c.fault == "") || err != nil && err.Error() != c.fault {
			t.Errorf("%s: %v, want %q", c.name, err, c.fault)
		}
	}
}

// What is sent twice is found wherever writes begin and end, and what the system did not take was not sent.
func TestWire(t *testing.T) {
	acquire := func(owner uint64) []byte { return codec.ClientV1.AppendAcquire(nil, owner, 10, 30, []byte("seat")) }
	answer := []byte("W1ULBrARNihWHH7K8ZpRenLbk3ubZEWMhIP6LPxRDqQ\n")
	type write struct {
		p     []byte
		taken int // -1: all
	}
	for _, c := range []struct {
		name           string
		conns          [][]write
		calls, granted int
		faults         []string
	}{
		{"each once", [][]write{{{answer, -1}, {slices.Concat(acquire(10), acquire(11)), -1}}}, 2, 2, nil},
		{"twice on one connection", [][]write{{{answer, -1}, {acquire(7), -1}, {acquire(7), -1}}}, 1, 1,
			[]string{"1 acquires were sent more than once"}},
		{"again after a byte of it", [][]write{{{answer, -1}, {slices.Concat(acquire(1), acquire(2)), len(acquire(1)) + 1}}, {{answer, -1}, {acquire(2), -1}}}, 2, 2,
			[]string{"1 acquires were sent more than once"}},
		{"again after none of it", [][]write{{{answer, -1}, {slices.Concat(acquire(1), acquire(2)), len(acquire(1))}}, {{answer, -1}, {acquire(2), -1}}}, 2, 2, nil},
		{"again as another", [][]write{{{answer, -1}, {acquire(1), -1}, {acquire(2), -1}}}, 1, 1,
			[]string{"1 calls, 1 of them with a grant, were sent under 2 owners"}},
		{"a frame in two writes", [][]write{{{answer[:5], -1}, {answer[5:], -1}, {acquire(1)[:6], -1}, {acquire(1)[6:], -1}}}, 1, 1, nil},
	} {
		w := newWire()
		for _, conn := range c.conns {
			along := tap{wire: w}
			for _, one := range conn {
				if one.taken < 0 {
					one.taken = len(one.p)
				}
				along.read(one.p, one.taken)
			}
		}
		if said, faults := w.verdict(c.calls, c.granted); !slices.Equal(faults, c.faults) {
			t.Errorf("%s: got %q, want %q (%s)", c.name, faults, c.faults, said)
		}
	}
}
