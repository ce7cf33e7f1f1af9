package router

import (
	"strings"
	"unicode"

	"github.com/ticketing-go/ticketing/gate/internal/urlpath"
)

// separators are the characters at which some server ends a segment.
const separators = `/\;?#`

func isSeparator(c rune) bool { return strings.ContainsRune(separators, c) }

// withoutSession removes a parameter from the end of a path, as in /cart;jsessionid=1A2B. A server
// either removes it too, or finds a last segment that no room has.
func withoutSession(path string) string {
	before, parameter, _ := strings.Cut(path, ";")
	if strings.ContainsAny(parameter, `/\%`) {
		return path
	}
	return before
}

// mayClimb reports whether a server could find a .. in an unclean path. Only that leads out of the
// segments with which the path begins.
func mayClimb(path string) bool {
	path = strings.ToLower(withoutControls(path))
	if strings.Contains(path, "%2e") || strings.Contains(path, "%25") {
		return true
	}
	again := withoutControls(urlpath.Unescape(path))
	return urlpath.HasEscape(again) || strings.Contains(again, "..")
}

// withoutControls imitates the URL parsers that skip tabs and line breaks.
func withoutControls(path string) string {
	return strings.Join(strings.FieldsFunc(path, unicode.IsControl), "")
}

// mayLeadToRoom reports whether a server could get from n to a room by the rest of a path that
// cannot climb, and whose first segment is no child of n as it stands.
//
// Such a server decodes, splits or drops parts of the path, but it never reorders them. So the
// remaining segments of the room must occur among the parts, in their order.
func (n *node) mayLeadToRoom(rest string) bool {
	first, _, _ := strings.Cut(rest, "/")
	if rest == "" || isPlain(first) {
		return false
	}
	rest = urlpath.Unescape(rest)
	if strings.ContainsFunc(rest, unicode.IsControl) { // it may split a segment, or vanish from it
		return true
	}

	awaited := map[string][]*node{} // by the segment that would reach them
	awaitChildren := func(parent *node) {
		for segment, child := range parent.children {
			awaited[segment] = append(awaited[segment], child)
		}
	}
	awaitChildren(n)
	for part := range strings.FieldsFuncSeq(fold(rest), isSeparator) {
		reached := awaited[part]
		delete(awaited, part)
		for _, child := range reached {
			if child.room != NoRoom {
				return true
			}
			awaitChildren(child)
		}
	}
	return false
}

// isPlain reports whether every server leaves a segment as it is.
func isPlain(segment string) bool {
	if segment == "" || segment == "." {
		return false
	}
	return !strings.ContainsAny(segment, separators+"%") && !strings.ContainsFunc(segment, unicode.IsControl)
}
