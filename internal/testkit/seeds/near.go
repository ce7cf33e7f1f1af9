package seeds

import (
	"slices"
	"strings"
	"testing"
)

// affixes are what Near adds at either end of a text.
var affixes = []string{"x", "0", ".", "/", "-", "_", "#", ".x", "x.", "/x", "x/", "/x/", ":1"}

// Near returns the texts that a loose comparison would take for valid: each of its prefixes and
// suffixes, valid with one character removed, replaced or in the other case, and valid with an affix.
// For an origin, it adds other schemes and hosts. valid must be ASCII, and is not in the result.
func Near(valid string) []string {
	near := []string{strings.ToUpper(valid), strings.ToLower(valid), "x" + valid + "x", valid + valid}
	for i := range len(valid) {
		before, character, after := valid[:i], valid[i:i+1], valid[i+1:]
		near = append(near, before, after)
		for _, replacement := range []string{"", "x", strings.ToUpper(character), strings.ToLower(character)} {
			near = append(near, before+replacement+after)
		}
	}
	for _, affix := range affixes {
		near = append(near, valid+affix, affix+valid)
	}
	near = append(near, nearOrigins(valid)...)
	slices.Sort(near)
	return slices.DeleteFunc(slices.Compact(near), func(text string) bool { return text == valid })
}

func nearOrigins(origin string) []string {
	scheme, host, isOrigin := strings.Cut(origin, "://")
	if !isOrigin {
		return nil
	}
	near := []string{"null", "http://" + host, "https://" + host, "ftp://" + host}
	for _, other := range append(Near(host), host+"@other.example", "other.example/"+origin) {
		near = append(near, scheme+"://"+other)
	}
	return near
}

// Agree fails the test unless accepts and want agree on valid, and on each text that is Near it.
func Agree(t testing.TB, what, valid string, accepts, want func(string) bool) {
	t.Helper()
	for _, text := range append(Near(valid), valid) {
		if got := accepts(text); got != want(text) {
			t.Errorf("%s: got %t for %q, beside %q", what, got, text, valid)
		}
	}
}

// Only fails the test unless accepts holds for valid, and of the texts Near it for those in also alone.
func Only(t testing.TB, what, valid string, accepts func(string) bool, also ...string) {
	t.Helper()
	Agree(t, what, valid, accepts, func(text string) bool { return text == valid || slices.Contains(also, text) })
}

// OnlyInAnyCase is Only for a comparison that must ignore letter case.
func OnlyInAnyCase(t testing.TB, what, valid string, accepts func(string) bool, also ...string) {
	t.Helper()
	Agree(t, what, valid, accepts, func(text string) bool {
		matches := func(other string) bool { return strings.EqualFold(text, other) }
		return matches(valid) || slices.ContainsFunc(also, matches)
	})
}

// OnlyWithPrefix fails the test unless accepts holds for exactly those texts Near prefix that begin with it.
func OnlyWithPrefix(t testing.TB, what, prefix string, accepts func(string) bool) {
	t.Helper()
	Agree(t, what, prefix, accepts, func(text string) bool { return strings.HasPrefix(text, prefix) })
}
