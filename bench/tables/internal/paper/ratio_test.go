package paper

import "testing"

func TestARangeThatIncludesOneIsLevel(t *testing.T) {
	for want, ratios := range map[string][]float64{
		"–":                 nil,
		"1.00 (1.00–1.00)":  {1},
		"level (0.71–1.50)": {0.84, 1.5, 0.71},
		"level (0.90–1.00)": {0.9, 0.996},
		"level (1.00–1.20)": {1.004, 1.2},
		"0.95 (0.90–0.99)":  {0.9, 0.95, 0.99},
		"1.10 (1.01–1.20)":  {1.01, 1.1, 1.2},
	} {
		if got := Ratio(ratios, 2); got != want {
			t.Errorf("%v: got %q, want %q", ratios, got, want)
		}
	}
}
