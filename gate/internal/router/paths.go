package router

import (
	"fmt"
	"slices"
	"strings"
	"unicode"

	"github.com/ticketing-go/ticketing/gate/internal/urlpath"
)

const (
	// foreignCharacters belong to patterns, queries, escapes and lists. A path with one of them would
	// match nothing, and so leave its sale unprotected.
	foreignCharacters = `*?#%^$|,"()[]{}<>`
	// gateSegment begins the gate's own routes.
	gateSegment = ".gate"
)

// CheckPath says why a path cannot be a room's, or returns nil.
func CheckPath(path string) error {
	isInvisible := func(c rune) bool { return !unicode.IsPrint(c) || c == ' ' }
	isPattern := strings.ContainsAny(path, foreignCharacters) || strings.Contains(path, ".+")
	switch {
	case !strings.HasPrefix(path, "/"), !urlpath.IsClean(path), isPattern, strings.ContainsFunc(path, isInvisible):
		return fmt.Errorf("%.60q must be a plain path such as /club/rock/, without a host, a query, a pattern or %% escapes; "+
			"separate paths by spaces", path)
	case path != "/" && segments(path)[0] == gateSegment:
		return fmt.Errorf("%.60q is a route of the gate; give a path of the shop", path)
	}
	return nil
}

// Overlap reports whether a request could lie within one of the paths a and one of the paths b.
func Overlap(a, b []string) bool {
	for _, pathA := range a {
		segmentsA := segments(pathA)
		for _, pathB := range b {
			segmentsB := segments(pathB)
			common := min(len(segmentsA), len(segmentsB))
			if slices.Equal(segmentsA[:common], segmentsB[:common]) {
				return true
			}
		}
	}
	return false
}

// segments returns the folded segments of a room's path. The path / has none.
func segments(path string) []string {
	return strings.FieldsFunc(fold(path), func(c rune) bool { return c == '/' })
}
