// Package urlpath tells the paths that all web servers read alike from those on which they disagree.
package urlpath

import (
	"net/url"
	"path"
	"regexp"
	"strings"
	"unicode"
)

var percentEscape = regexp.MustCompile(`%[[:xdigit:]]{2}`)

// IsClean reports whether every server takes a decoded path for what it seems. Besides what
// path.Clean removes, some treat a backslash as a slash, cut a segment at a semicolon, or decode
// twice.
func IsClean(decoded string) bool {
	cleaned := path.Clean(decoded)
	onlyTrailingSlash := cleaned != "/" && cleaned == strings.TrimSuffix(decoded, "/")
	if cleaned != decoded && !onlyTrailingSlash {
		return false
	}
	if HasEscape(decoded) {
		return false
	}
	return !strings.ContainsAny(decoded, `\;`) && !strings.ContainsFunc(decoded, unicode.IsControl)
}

// HasEscape reports whether Unescape would change text.
func HasEscape(text string) bool {
	return strings.Contains(text, "%") && percentEscape.MatchString(text)
}

// Unescape decodes the valid percent escapes of text and keeps the others, as lenient servers do.
func Unescape(text string) string {
	return percentEscape.ReplaceAllStringFunc(text, func(escape string) string {
		decoded, _ := url.PathUnescape(escape) // cannot fail
		return decoded
	})
}
