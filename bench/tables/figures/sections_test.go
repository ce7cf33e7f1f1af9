package main

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ticketing-go/ticketing/bench/tables/internal/paper"
)

func TestSectionRowsNameTheirSides(t *testing.T) {
	r := newReport(false)
	r.sides = [2]string{"batches", "single requests"}
	compared := &definition{load: "polls", figure: "µs"}
	sameLoad := &definition{load: "polls", figure: "polls/s", absolute: true}
	otherLoad := &definition{load: "filling", figure: "MiB", absolute: true, digits: 1}
	r.add(compared, 10, 100)
	r.add(compared, 30, 100)
	r.add(sameLoad, 1234567, 0)
	r.add(&definition{load: "not shown", absolute: true}, 1, 0)
	r.add(otherLoad, 150.25, 0)
	want := "| 3 nodes, batches, polls | µs | 20 (10–30)<br>0.20 (0.10–0.30) relative to single requests |\n" +
		"|  | polls/s | 1,234,567 (once) |\n" +
		"| 3 nodes, batches, filling | MiB | 150.2 (once) |\n"
	if got := r.sectionRows(sectionPart{setup: "3 nodes", shown: []*definition{compared, sameLoad, otherLoad}}); got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}

func TestSectionsConsistOfKnownParts(t *testing.T) {
	for name, section := range sections {
		for _, part := range section {
			if !slices.Contains(parts, part.name) {
				t.Errorf("%s: unknown part %q", name, part.name)
			}
		}
	}
}

// The server does not exist, so a measurement would fail in another way.
func TestMistakesAreFoundBeforeMeasuring(t *testing.T) {
	c := command{runs: 1, server: "missing", only: "capacity,failover", write: filepath.Join(t.TempDir(), "figures.md")}
	document := "<!-- " + placeOf("capacity") + " -->\n<!-- end of " + placeOf("capacity") + " -->\n"
	if err := os.WriteFile(c.write, []byte(document), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := c.run(t.Context()); !errors.Is(err, paper.ErrNoMarks) || !strings.Contains(err.Error(), placeOf("failover")) {
		t.Errorf("without the marks of failover: %v", err)
	}
	c.only = "capacity,fallover"
	if err := c.run(t.Context()); err == nil || !strings.Contains(err.Error(), `unknown part "fallover"`) {
		t.Errorf("with an unknown part: %v", err)
	}
}

func TestALongStepShowsItsProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var shown strings.Builder
		err := withProgress(&shown, "crowd", func() error {
			time.Sleep(15 * time.Second) // virtual
			filled.Store(700)
			time.Sleep(10 * time.Second) // virtual
			return io.EOF
		})
		if want := "crowd\ncrowd: 10s\ncrowd: 20s, 700 reservations created\n"; shown.String() != want || !errors.Is(err, io.EOF) {
			t.Errorf("got %q, %v; want %q and the step's error", shown.String(), err, want)
		}
	})
}

func TestTheDefaultIsThePublishedTables(t *testing.T) {
	page, err := os.ReadFile("../../../BENCHMARKS.md")
	if err != nil {
		t.Fatal(err)
	}
	var marked []string
	for _, mark := range regexp.MustCompile(`<!-- end of `+placeOf(`(\S+)`)+` -->`).FindAllStringSubmatch(string(page), -1) {
		marked = append(marked, mark[1])
	}
	if got := strings.Join(marked, ","); got != published {
		t.Errorf("BENCHMARKS.md has the tables %s, and the default of --only is %s", got, published)
	}
}
