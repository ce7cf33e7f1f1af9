package input

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode"
)

// StrongTokenBytes is the length from which a token is considered unguessable, and from which a word that starts with # is a
// token rather than a comment. Even 16 random hexadecimal digits hold 64 bits, which outlast a million guesses a second for
// 500,000 years, so listeners need not slow down the guessing of such a token.
const StrongTokenBytes = 16

var (
	commentMarker = regexp.MustCompile("^(#|;|//|```|\\[.*\\]$)")                                          // includes code fences and section headings
	decoration    = regexp.MustCompile(`(?i)^(#[^\pL\pN\s]*|[-=;/*_~+#─]{3,}|token\s+name)(\s|$)`)         // rulers and column headings
	wordHeading   = regexp.MustCompile(`^\[([A-Z]?[a-z]+|[A-Z]+)([-_.]([A-Z]?[a-z]+|[A-Z]+|\d{1,4}))*\]$`) // of any length
)

// IsTokenComment reports whether a line of a token file is a comment or decoration. A generated token can start with a comment
// marker, so a first word of StrongTokenBytes or more is a token, unless it is a ruler or a section heading made of words.
func IsTokenComment(text string) bool {
	if decoration.MatchString(text) || wordHeading.MatchString(text) {
		return true
	}
	return commentMarker.MatchString(text) && len(strings.Fields(text)[0]) < StrongTokenBytes
}

// TokenWarning explains how a token that looks quoted, commented out or assigned is read. It returns "" for other tokens.
func TokenWarning(token string) string {
	name, _, assigned := strings.Cut(token, "=")
	switch _, quoted := Unquote(token); {
	case quoted:
		return "the quotes are part of the token; remove them unless clients send them too"
	case strings.HasPrefix(token, "#"):
		return fmt.Sprintf("a word of %d bytes or more that starts with # is a valid token; to make it a comment, put a space after the #", StrongTokenBytes)
	case strings.HasPrefix(token, ";"), strings.HasPrefix(token, "//"):
		return `the leading ; or // is part of the token; start a comment with "# "`
	case assigned && strings.Contains(strings.ToUpper(name), "TOKEN"):
		return "the NAME= prefix is part of the token; remove it unless clients send it too"
	}
	return ""
}

// ReadToken reads a file that holds one token, ignoring blank lines and comments. The warning, if not empty, names the file
// and line and should be shown to the user. A file with no token or several is an *Error.
func ReadToken(path string) (token, warning string, err error) {
	return readSecret(path, func(r rune) bool { return unicode.IsSpace(r) || unicode.IsControl(r) })
}

// ReadPassphrase is ReadToken for a secret that may contain spaces.
func ReadPassphrase(path string) (secret, warning string, err error) {
	return readSecret(path, unicode.IsControl)
}

func readSecret(path string, forbidden func(rune) bool) (token, warning string, err error) {
	lines, err := ReadSecretLines(path)
	if err != nil {
		return "", "", err
	}
	lines = slices.DeleteFunc(lines, func(l Line) bool { return IsTokenComment(l.Text) })
	if active := slices.DeleteFunc(slices.Clone(lines), func(l Line) bool { return l.Text[0] == '#' }); len(active) > 0 {
		lines = active // a commented-out token next to its replacement
	}
	if len(lines) == 0 {
		return "", "", &Error{Path: path, Cause: "no token found: the file is empty or contains only comments"}
	}
	if len(lines) > 1 {
		return "", "", lines[1].Errorf("second token found; the file must contain one token and nothing else")
	}
	token = StripComment(lines[0].Text)
	if strings.ContainsFunc(token, forbidden) {
		return "", "", lines[0].Errorf("token contains white space or a control character; the file must contain one token and nothing else")
	}
	if cause := TokenWarning(token); cause != "" {
		warning = lines[0].Errorf("%s", cause).Error()
	}
	return token, warning, nil
}
