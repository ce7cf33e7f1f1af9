package main

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ticketing-go/ticketing/bench/load"
)

// watchedPeer records which peers are running while it is measured.
type watchedPeer struct {
	peer
	label   string
	running map[string]bool
	beside  []string
}

func (w *watchedPeer) name() string { return w.label }
func (w *watchedPeer) stop()        { delete(w.running, w.label) }

func (w *watchedPeer) start(context.Context, string) error {
	w.running[w.label] = true
	return nil
}

func (w *watchedPeer) pairs(_, _ int, d time.Duration) (load.Result, error) {
	w.beside = slices.Sorted(maps.Keys(w.running))
	time.Sleep(d) // virtual
	return load.Result{Grants: 1, GrantsPerSecond: 1}, nil
}

func TestEachGroupHasOneTicketing(t *testing.T) {
	var got []string
	for _, group := range groups(all("", "")) {
		got = append(got, group[0].name()+" … "+group[len(group)-1].name())
	}
	want := []string{
		"Ticketing … etcd",
		"Ticketing, 3 nodes … etcd, 3 nodes",
		"Ticketing, HTTP … Ticketing, HTTP",
		"Ticketing, 3 nodes, HTTP … Ticketing, 3 nodes, HTTP",
	}
	if !slices.Equal(got, want) {
		t.Errorf("groups:\n%s", strings.Join(got, "\n"))
	}
}

func TestAGroupRunsAloneAndCompletesEveryRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		running := map[string]bool{}
		results := &table{measures: measures("64 × 16"), results: map[string]map[string][]load.Result{}}
		for _, labels := range [][]string{{"a", "b"}, {"c", "d"}, {"e"}} {
			var group []peer
			for _, label := range labels {
				group = append(group, &watchedPeer{label: label, running: running})
			}
			if err := results.compareGroup(t.Context(), group, defaultRuns, time.Hour); err != nil {
				t.Fatal(err)
			}
			for _, p := range group {
				if beside := p.(*watchedPeer).beside; !slices.Equal(beside, labels) {
					t.Errorf("%s was measured while %v ran", p.name(), beside)
				}
				if kept := len(results.results[p.name()][results.measures[0].name]); kept != defaultRuns {
					t.Errorf("%s has %d results, want %d without the warm-up", p.name(), kept, defaultRuns)
				}
			}
		}
	})
}

func TestSidesAlternateAndNeighborsStayTogether(t *testing.T) {
	var order string
	record := measure{run: func(p peer, _ time.Duration) (load.Result, error) {
		order += p.name()
		return load.Result{Grants: 1}, nil
	}}
	results := &table{measures: []measure{record}, results: map[string]map[string][]load.Result{}}
	group := []peer{&watchedPeer{label: "a"}, &watchedPeer{label: "b"}, &watchedPeer{label: "c"}}
	for number := range 3 {
		if err := results.run(t.Context(), group, number, 0); err != nil {
			t.Fatal(err)
		}
	}
	if want := "abc" + "cba" + "abc"; order != want {
		t.Errorf("measured %s, want %s", order, want)
	}
}

func TestAFailedMeasurementIsReported(t *testing.T) {
	failing := measure{queue: true, run: func(peer, time.Duration) (load.Result, error) {
		return load.Result{}, context.DeadlineExceeded
	}}
	results := &table{peers: all("", "")[:1], measures: []measure{failing}, results: map[string]map[string][]load.Result{}}
	if _, err := results.take(t.Context(), results.peers[0], failing, 0); err != nil {
		t.Fatal(err)
	}
	if got := results.waits(); got != "" {
		t.Errorf("fairness without a grant: %s", got)
	}
	if got := results.markdown(); !strings.Contains(got, "failed and are left out: 1.") {
		t.Errorf("the table hides the failure:\n%s", got)
	}
}

func TestAMistypedSelectionWritesNoTable(t *testing.T) {
	for _, c := range []struct {
		only, figures string
		want          error
	}{
		{"", "", nil},
		{"Redis,etcd", "pairs", nil},
		{"etcd,rediss", "", errNoMatch},
		{"", "pears", errNoMatch},
	} {
		results := &table{peers: chosen(all("", ""), c.only), measures: measures(c.figures)}
		if err := results.checkSelection(c.only); !errors.Is(err, c.want) {
			t.Errorf("--only %q --figures %q: got %v, want %v", c.only, c.figures, err, c.want)
		}
	}
}

type violatingLoad struct{}

func (violatingLoad) Run(load.Target) (load.Result, error) {
	return load.Result{Grants: 1, Violations: []string{"two holders"}}, nil
}

func TestAViolationEndsTheComparison(t *testing.T) {
	for violating := range 3 { // run 0 is the warm-up
		next := 0
		once := measure{run: func(peer, time.Duration) (load.Result, error) {
			current := next
			next++
			if current == violating {
				return run(violatingLoad{}, load.Target{})
			}
			return load.Result{Grants: 1}, nil
		}}
		results := &table{measures: []measure{once}, results: map[string]map[string][]load.Result{}}
		group := []peer{&watchedPeer{label: "a", running: map[string]bool{}}}
		if err := results.compareGroup(t.Context(), group, 2, 0); !errors.Is(err, errViolation) {
			t.Errorf("violation in run %d: got %v, want %v", violating, err, errViolation)
		}
	}
}
