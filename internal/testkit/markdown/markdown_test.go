package markdown

import "testing"

func TestAWholeTokenMatchesOnlyAnother(t *testing.T) {
	block := Block{Code: "seat-12 has token 1799187843210567\n"}
	for output, want := range map[string]bool{
		"seat-12 has token 1799187843210567":  true,
		"seat-12 has token 2000000000000000":  true,
		"seat-12 has token 1":                 false,
		"seat-12 has token 179918784321056":   false,
		"seat-12 has token 17991878432105670": false,
		"seat-13 has token 1799187843210567":  false,
	} {
		if got := block.Matches(output); got != want {
			t.Errorf("%q: got %t, want %t", output, got, want)
		}
	}
}
