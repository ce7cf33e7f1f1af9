package settings

import (
	"slices"
	"testing"
)

func TestRetiredComment(t *testing.T) {
	for line, want := range map[string]Client{
		"token # retired":             {Name: nameless, Retired: true},
		"token #retired":              {Name: nameless, Retired: true},
		"token shop sale/\t# Retired": {Name: "shop", Prefixes: []string{"sale/"}, Retired: true},
		"token shop # 2026 # retired": {Name: "shop", Retired: true},
		"token shop # retired 2027":   {Name: "shop", Retired: true},
		"token shop # not retired":    {Name: "shop"},
		"token retired":               {Name: "retired"},
		`token shop "#retired"`:       {Name: "shop", Prefixes: []string{"#retired"}},
	} {
		got, err := parseClient(line)
		if err != nil || got.Name != want.Name || got.Retired != want.Retired || !slices.Equal(got.Prefixes, want.Prefixes) {
			t.Errorf("%s: %+v, %v", line, got, err)
		}
	}
}

func TestRetiredWithoutASpaceStaysAPrefixAndWarns(t *testing.T) {
	got, err := parseClient("token shop #retired")
	if err != nil || got.Retired || !slices.Equal(got.Prefixes, []string{"#retired"}) || clientWarning(got) == "" {
		t.Errorf("%+v, %v, and the warning %q", got, err, clientWarning(got))
	}
}
