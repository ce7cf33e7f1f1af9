package main

import (
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/load"
)

// formRates has a rate for the awaited form at 0, and for each depth of the pipelined one.
type formRates struct {
	syncLimit
	t       *testing.T
	callers int
	rates   map[int]float64
}

func (f *formRates) pairs(int, int, time.Duration) (load.Result, error) {
	return load.Result{GrantsPerSecond: f.rates[0]}, nil
}

func (f *formRates) pipelinedPairs(conns, depth int, _ time.Duration) (load.Result, error) {
	if conns*depth != f.callers {
		f.t.Errorf("%d × %d for %d callers", conns, depth, f.callers)
	}
	return load.Result{GrantsPerSecond: f.rates[depth]}, nil
}

func TestAPeerCountsInItsFastestForm(t *testing.T) {
	for _, c := range []struct {
		callers int
		rates   map[int]float64
		want    float64
	}{
		{64, map[int]float64{0: 9, 1: 2, 16: 3, 64: 4}, 9},
		{64, map[int]float64{0: 1, 1: 2, 16: 8, 64: 4}, 8},
		{1, map[int]float64{0: 1, 1: 2, 16: 8, 64: 4}, 2},
	} {
		r, err := fastestForm{&formRates{t: t, callers: c.callers, rates: c.rates}}.pairs(c.callers, 1, time.Second)
		if err != nil || r.GrantsPerSecond != c.want {
			t.Errorf("%d callers, %v: got %v and %v, want %v", c.callers, c.rates, r.GrantsPerSecond, err, c.want)
		}
	}
}
