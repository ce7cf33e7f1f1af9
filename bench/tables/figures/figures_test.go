package main

import (
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/bench/tables/internal/paper"
)

func TestBaselineColumnsAppearOnlyWhenFilled(t *testing.T) {
	r := newReport(false)
	r.add(&definition{load: "a", figure: "MiB", absolute: true}, 150, 0)
	if got, want := r.markdown(), "| workload | metric | Ticketing |\n| --- | --- | --- |\n| a | MiB | 150 (150–150) |\n"; got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
	compared := &definition{load: "b", figure: "µs"}
	r.add(compared, 16, 10)
	r.add(compared, 20, 20)
	if got, want := r.markdown(), "| 150 (150–150) | – | – |\n| b | µs | 18 (16–20) | 15 (10–20) | level (1.00–1.60) |\n"; !strings.HasSuffix(got, want) {
		t.Errorf("got\n%swant it to end in\n%s", got, want)
	}
}

// Of a run that is made of rounds the one in the middle counts, with what both sides had in it.
func TestMiddle(t *testing.T) {
	d := &definition{load: "a"}
	rounds := [][2]float64{{90, 100}, {10, 100}, {40, 50}, {99, 100}, {70, 100}}
	r := newReport(false)
	for range 2 {
		err := r.middle(len(rounds), func(r *report, n int) error {
			r.add(d, rounds[n][0], rounds[n][1])
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	if got, want := paper.Spread(r.rows[0].products, 0)+" "+paper.Spread(r.rows[0].references, 0), "40 (40–40) 50 (50–50)"; got != want || r.runs() != 2 {
		t.Errorf("got %s of %d runs, want %s of 2 from %v", got, r.runs(), want, rounds)
	}
}
