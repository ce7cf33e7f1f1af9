package main

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/faults/history"
	"github.com/ticketing-go/ticketing/internal/testkit/slow"
)

// memoryDir is a folder in memory where the machine has one. The fake writes all it knows before each answer, and a disk that
// others use as well keeps such a write for hundreds of milliseconds.
func memoryDir(t *testing.T) string {
	t.Helper()
	dir, err := os.MkdirTemp("/dev/shm", "drill")
	if err != nil {
		return t.TempDir()
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	return dir
}

// tryOut runs a drill on the fake.
func tryOut(t *testing.T, name string, count int, fault string, change func(*settings)) (ok bool, out string) {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	s := &settings{name: name, count: count, bin: self, nodes: 3, seed: 1,
		election: 200 * time.Millisecond, limit: time.Minute, keep: t.TempDir()}
	if name == "single" {
		s.nodes = 1
	} else {
		s.env = append(s.env, "FAKE_DIR="+memoryDir(t))
	}
	s.env = append(s.env, "DRILL_PART=node", "FAKE_FAULT="+fault)
	if change != nil {
		change(s)
	}
	var text strings.Builder
	ok, err = run(s, &text)
	if err != nil {
		t.Error(err)
	}
	return ok, text.String()
}

// Every drill that the fake can stand passes on it.
func TestDrillsPass(t *testing.T) {
	for name, count := range map[string]int{"calm": 3, "single": 3, "kill-leader": 3, "kill-follower": 2, "pause": 2,
		"replace": 3, "churn": 2} { // order does not matter: each is a test of its own
		t.Run(name, func(t *testing.T) {
			if name != "replace" {
				slow.Test(t)
			}
			ok, out := tryOut(t, name, count, "", nil)
			if !ok {
				t.Errorf("failed:\n%s", out)
			}
			t.Log(out)
		})
	}
}

// Faults of the service are caught, with and without that being expected. Two drills at a time: what they do is mostly to
// wait.
func TestDrillsCatch(t *testing.T) {
	for fault, rule := range map[string]history.Rule{ // order does not matter: each is a test of its own
		"double-grant": history.DoubleHolder, "lost-release": history.Idle, "stale-release": history.StaleReleased,
		"fifo": history.OutOfOrder, "silent": history.Silent,
	} {
		t.Run(fault, func(t *testing.T) {
			slow.Test(t)
			t.Parallel()
			ok, out := tryOut(t, "calm", 100, fault, func(s *settings) { s.expected = rule })
			if !ok {
				t.Errorf("not caught:\n%s", out)
			}
			t.Log(out)
			if ok, out = tryOut(t, "calm", 8, fault, nil); ok {
				t.Errorf("passed with the fault:\n%s", out)
			}
		})
	}
	// Answers that come before what they say is kept are lost with the leader.
	t.Run("hasty", func(t *testing.T) {
		slow.Test(t)
		t.Parallel()
		ok, out := tryOut(t, "kill-leader", 30, "hasty", func(s *settings) { s.expected = history.TokenReused })
		if !ok {
			t.Errorf("not caught:\n%s", out)
		}
		t.Log(out)
	})
	// A node that ends by itself fails the drill, though the rest goes on, and its last words are told.
	t.Run("crash", func(t *testing.T) {
		slow.Test(t)
		t.Parallel()
		ok, out := tryOut(t, "replace", 3, "crash", nil)
		if ok || !strings.Contains(out, "ended by itself: exit status 2: the fake has no more room\n") {
			t.Errorf("passed, or failed for another reason:\n%s", out)
		}
	})
	t.Run("none", func(t *testing.T) {
		t.Parallel()
		if ok, out := tryOut(t, "calm", 1, "", func(s *settings) { s.expected = history.DoubleHolder }); ok {
			t.Errorf("a fault was caught where there is none:\n%s", out)
		}
	})
}

// A drill without load proves nothing, and says so.
func TestThin(t *testing.T) {
	for grants, want := range map[int]int{19: 1, 20: 0} { // order does not matter: each is a test of its own
		r := &result{done: 2}
		r.outcomes[history.Granted] = grants
		if r.thin(); len(r.failures) != want {
			t.Errorf("%d grants in 2 rounds: got %v, want %d failures", grants, r.failures, want)
		}
	}
}
