package seeds

import (
	"slices"
	"strings"
	"testing"
)

func TestNearExposesEachLooseComparison(t *testing.T) {
	const valid = "https://shop.example"
	near := Near(valid)
	if slices.Contains(near, valid) {
		t.Error("the valid text is among its near misses")
	}
	for name, matches := range map[string]func(string) bool{
		"a prefix":       func(text string) bool { return strings.HasPrefix(valid, text) },
		"a suffix":       func(text string) bool { return strings.HasSuffix(valid, text) },
		"a longer end":   func(text string) bool { return strings.HasPrefix(text, valid) },
		"a longer start": func(text string) bool { return strings.HasSuffix(text, valid) },
		"any case":       func(text string) bool { return strings.EqualFold(text, valid) },
		"a final dot":    func(text string) bool { return text == valid+"." },
		"a port":         func(text string) bool { return strings.HasPrefix(text, valid+":") },
		"another scheme": func(text string) bool { return text == "http://shop.example" },
		"a subdomain":    func(text string) bool { return strings.HasSuffix(text, ".shop.example") },
		"a wildcard dot": func(text string) bool { return text == "https://shopxexample" },
	} {
		if !slices.ContainsFunc(near, matches) {
			t.Errorf("no near miss has %s", name)
		}
	}
}
