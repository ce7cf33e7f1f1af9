package pauses

import (
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestProbeKeepsAskingDuringAStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stall := time.Now().Add(margin + 100*time.Millisecond)
		var keys sync.Map
		acquire := func(key string) error {
			if _, used := keys.LoadOrStore(key, true); used {
				t.Errorf("%s is not fresh", key)
			}
			if left := time.Until(stall); left <= 100*time.Millisecond {
				time.Sleep(left)
			}
			return nil
		}
		got, err := Probe(acquire, func() error {
			time.Sleep(time.Second)
			return nil
		})
		// Of 2,000 calls, 100 wait for 1 to 100 ms.
		want := Result{P99: 81 * time.Millisecond, P999: 99 * time.Millisecond, Longest: 100 * time.Millisecond, Took: time.Second}
		if err != nil || got.Longest != want.Longest || got.Took != want.Took ||
			(got.P99-want.P99).Abs() > time.Millisecond || (got.P999-want.P999).Abs() > time.Millisecond {
			t.Errorf("got %+v, %v; want %+v", got, err, want)
		}
	})
}

func TestProbeFailsIfACallDoes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		refused := errors.New("refused")
		_, err := Probe(func(string) error { return refused }, func() error { return nil })
		if !errors.Is(err, refused) {
			t.Errorf("got %v, want %v", err, refused)
		}
	})
}

func TestTableHasMediansAndMarksMissingCells(t *testing.T) {
	var table Table
	for _, ms := range []time.Duration{30, 10, 20} {
		table.Add("snapshot", "1 node", Result{P999: ms * time.Millisecond, Longest: 2 * ms * time.Millisecond})
	}
	table.Add("catch-up", "3 nodes", Result{P999: time.Millisecond, Longest: time.Millisecond})
	want := "| wait for a grant, ms: p99.9 / longest | 1 node | 3 nodes |\n| --- | --- | --- |\n" +
		"| snapshot | 20 / 40 (20–60) | – |\n| catch-up | – | 1 / 1 (1–1) |\n"
	if got := table.Markdown(); got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}
