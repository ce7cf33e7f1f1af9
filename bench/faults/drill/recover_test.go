package main

import (
	"strings"
	"testing"
)

func TestCheckSurvivors(t *testing.T) {
	const known, above = 2, 10
	for want, tokens := range map[string][]uint64{
		"":                       {11, 12, 15, 0, 0},
		"waiter 1 is lost":       {11, 0, 0},
		"cluster had issued 10":  {10, 11, 12},
		"not the one before":     {11, 12, 0, 13},
		"the one before got 13":  {11, 13, 12},
		"the one before got 100": {100, 100},
	} {
		err := checkSurvivors(tokens, known, above)
		if (err == nil) != (want == "") || (err != nil && !strings.Contains(err.Error(), want)) {
			t.Errorf("%v: got %v, want %q", tokens, err, want)
		}
	}
}
