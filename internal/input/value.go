package input

import (
	"errors"
	"net"
	"net/netip"
	"os"
	"regexp"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// closingQuote maps opening to closing quotes, including the typographic ones that word processors substitute.
var closingQuote = map[rune]string{'"': `"`, '\'': "'", '“': "”", '‘': "’"}

// cutQuoted splits a string that starts with a quoted part into the content of that part and the rest.
func cutQuoted(s string) (content, rest string, ok bool) {
	first, size := utf8.DecodeRuneInString(s)
	if closing, quoted := closingQuote[first]; quoted {
		return strings.Cut(s[size:], closing)
	}
	return "", "", false
}

// Unquote removes one pair of quotes that encloses all of s, and reports whether it did. There are no escape sequences.
func Unquote(s string) (string, bool) {
	if content, rest, ok := cutQuoted(s); ok && rest == "" {
		return content, true
	}
	return s, false
}

var plainWord = regexp.MustCompile(`^[\w./:-]+$`)

// ShellWord quotes s, if necessary, for a command that the operator may paste.
func ShellWord(s string) string {
	if plainWord.MatchString(s) {
		return s
	}
	return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
}

// isCommentStart reports whether s starts with #, or with ; or // as a word of its own.
func isCommentStart(s string) bool {
	for _, marker := range []string{";", "//"} {
		if rest, ok := strings.CutPrefix(s, marker); ok {
			return rest == "" || rest[0] == ' ' || rest[0] == '\t'
		}
	}
	return strings.HasPrefix(s, "#")
}

// StripComment removes a trailing comment: white space followed by #, "; " or "// ", outside an initial quoted part.
func StripComment(s string) string {
	start := 0
	if _, rest, ok := cutQuoted(s); ok {
		start = len(s) - len(rest)
	}
	for i, r := range s[start:] {
		if unicode.IsSpace(r) && isCommentStart(s[start+i+utf8.RuneLen(r):]) {
			return Trim(s[:start+i])
		}
	}
	return s
}

// Value removes the white space, trailing comment and quotes around a value. It must not be applied to secrets, whose quotes
// are significant.
func Value(s string) string {
	s, _ = Unquote(StripComment(Trim(s)))
	return s
}

// List splits a list of addresses or words at commas, semicolons and white space. The list may be in brackets, and the list
// or its items may be quoted.
func List(s string) []string {
	s, _ = Unquote(Trim(s))
	if len(s) >= 2 && s[0] == '[' && s[len(s)-1] == ']' {
		first, _, _ := strings.Cut(s[1:], "]")
		if ip, err := netip.ParseAddr(first); err != nil || ip.Is4() { // otherwise the bracket opens an IPv6 address
			s = s[1 : len(s)-1]
		}
	}
	items := strings.FieldsFunc(s, func(r rune) bool { return r == ',' || r == ';' || unicode.IsSpace(r) })
	for i := range items {
		items[i], _ = Unquote(items[i])
	}
	return items
}

// Address normalizes a TCP address to host:port. It removes tcp:// and a trailing slash, reads a lone port as that port on
// 127.0.0.1, and adds defaultPort to a lone host unless defaultPort is negative. It does not validate: anything else is
// returned for the caller to reject.
func Address(s string, defaultPort int) string {
	s, _ = Unquote(Trim(s))
	if scheme, rest, ok := strings.Cut(s, "://"); ok {
		if !strings.EqualFold(scheme, "tcp") {
			return s
		}
		s = rest
	}
	s = strings.TrimSuffix(s, "/")
	if s != "" && strings.Trim(s, "0123456789") == "" {
		return net.JoinHostPort("127.0.0.1", s)
	}
	host := strings.TrimSuffix(strings.TrimPrefix(s, "["), "]")
	if _, err := netip.ParseAddr(host); defaultPort >= 0 && (err == nil || isHostName(s)) {
		return net.JoinHostPort(host, strconv.Itoa(defaultPort))
	}
	return s
}

// DefaultPort is the client port of a server address that has none.
const DefaultPort = 5225

// Servers parses a List of client addresses.
func Servers(s string) []string {
	servers := List(s)
	for i := range servers {
		servers[i] = Address(servers[i], DefaultPort)
	}
	return servers
}

// isHostName requires a letter, so that a mistyped address such as 10.0.0.1.5225 is not taken for a name.
func isHostName(s string) bool {
	return strings.ContainsFunc(s, unicode.IsLetter) && strings.Trim(strings.ToLower(s), "abcdefghijklmnopqrstuvwxyz0123456789-_.") == ""
}

// IsOff reports whether s is a word that people use to disable a setting.
func IsOff(s string) bool {
	switch strings.ToLower(s) {
	case "off", "no", "false", "none", "null", "disable", "disabled":
		return true
	}
	return false
}

// Bool parses true or false, or a synonym such as on or no.
func Bool(s string) (bool, error) {
	switch strings.ToLower(s) {
	case "true", "1", "yes", "y", "on", "enable", "enabled":
		return true, nil
	case "false", "0", "no", "n", "off", "disable", "disabled":
		return false, nil
	}
	return false, errors.New("must be true or false (or on, off, yes, no)")
}

// ExpandHome replaces a leading ~, $HOME or ${HOME} with home. It leaves the path unchanged if home is empty.
func ExpandHome(path, home string) string {
	for _, prefix := range []string{"~", "$HOME", "${HOME}"} {
		if rest, ok := strings.CutPrefix(path, prefix); ok && home != "" && (rest == "" || rest[0] == '/') {
			return home + rest
		}
	}
	return path
}

// Path resolves the name of a file to read. A file that exists under the literal name wins; otherwise Value and ExpandHome
// apply.
func Path(s string) string {
	if _, err := os.Stat(s); err == nil {
		return s
	}
	return ExpandHome(Value(s), os.Getenv("HOME"))
}
