package settings

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/ticketing-go/ticketing/internal/input"
)

// prefixSeparator is a comma that clearly ends a key prefix. Other commas may be part of a key.
var prefixSeparator = regexp.MustCompile(`([/:*"']),`)

// retiredComment, in the comment of a client's line, marks its token as retired. It is a comment so that every release accepts the line.
var retiredComment = regexp.MustCompile(`(?i)\s#\s*retired\b`)

// readClients reads CLIENT_TOKENS_FILE. A file without tokens is an error, so that it cannot turn authentication off.
func readClients(path string) (clients []Client, warnings []string, err error) {
	lines, err := input.ReadSecretLines(path)
	if err != nil {
		return nil, nil, err
	}
	firstSeen := make(map[string]int)
	for _, line := range lines {
		if input.IsTokenComment(line.Text) {
			continue
		}
		c, err := parseClient(line.Text)
		if err != nil && line.Text[0] == '#' {
			continue // prose that starts with a long word
		}
		if err != nil {
			return nil, nil, line.Errorf("%v", err)
		}
		token := string(c.Token.Bytes())
		if n := firstSeen[token]; n > 0 {
			return nil, nil, line.Errorf("duplicate of the token on line %d", n)
		}
		firstSeen[token] = line.Number
		clients = append(clients, c)
		if warning := clientWarning(c); warning != "" {
			warnings = append(warnings, "CLIENT_TOKENS_FILE: "+line.Errorf("%s", warning).Error())
		}
	}
	if len(clients) == 0 {
		return nil, nil, &input.Error{Path: path, Cause: "no token found: the file is empty or contains only comments"}
	}
	return clients, warnings, nil
}

// parseClient parses TOKEN [NAME [PREFIX...]] [# comment]. Errors quote nothing, because any field may be a misplaced token.
func parseClient(line string) (Client, error) {
	fields := strings.FieldsFunc(line, func(r rune) bool { return r == ' ' || r == '\t' })
	retired := false
	for i := 1; i < len(fields); i++ {
		f := fields[i]
		loneMarker := strings.Trim(f, "#") == "" || f == ";" || f == "//"
		// After the name, #word is a prefix: dropping it as a comment could grant access to all keys.
		inPlaceOfName := i == 1 && f[0] == '#'
		if loneMarker || inPlaceOfName {
			retired = retiredComment.MatchString(line)
			fields = fields[:i]
		}
	}
	c := Client{Token: NewSecret(fields[0]), Name: nameless, Retired: retired}
	if err := checkToken(c.Token.Bytes()); err != nil || len(fields) == 1 {
		return c, err
	}
	if fields[0] == "-" || fields[0] == "*" {
		return Client{}, errors.New("the line starts with a list marker; write TOKEN [NAME [PREFIX...]]")
	}
	c.Name, _ = input.Unquote(fields[1])
	if c.Name == "" || len(c.Name) > maxClientNameBytes || strings.Trim(c.Name, "abcdefghijklmnopqrstuvwxyz0123456789._-") != "" {
		return Client{}, fmt.Errorf("invalid client name after the token; use 1..%d characters from a-z, 0-9, '.', '_' and '-'", maxClientNameBytes)
	}
	var err error
	c.Prefixes, err = parsePrefixes(fields[2:])
	return c, err
}

// parsePrefixes accepts separating commas, quotes and a trailing *. It returns nil for all keys.
func parsePrefixes(fields []string) (prefixes []string, err error) {
	for field := range strings.SplitSeq(prefixSeparator.ReplaceAllString(strings.Join(fields, " "), "$1 "), " ") {
		if field != "" && field != "," {
			prefixes = append(prefixes, field)
		}
	}
	for i, p := range prefixes {
		if i < len(prefixes)-1 {
			p = strings.TrimSuffix(p, ",")
		}
		p, _ = input.Unquote(p)
		if p == "" || len(p) > maxPrefixBytes || !utf8.ValidString(p) {
			return nil, fmt.Errorf("invalid key prefix; use 1..%d bytes of UTF-8", maxPrefixBytes)
		}
		prefixes[i] = strings.TrimRight(p, "*")
	}
	if len(prefixes) == 0 && len(fields) > 0 {
		return nil, errors.New("expected a key prefix, found only a comma")
	}
	if slices.Contains(prefixes, "") {
		return nil, nil
	}
	return prefixes, nil
}

// clientWarning explains a valid line that may not mean what its author intended.
func clientWarning(c Client) string {
	token := string(c.Token.Bytes())
	switch warning := input.TokenWarning(token); {
	case warning != "":
		return warning
	case strings.ContainsAny(token, ",;"):
		return "the comma or semicolon is part of the token; write one token per line and separate fields with spaces"
	case slices.ContainsFunc(c.Prefixes, func(p string) bool { return strings.ContainsAny(p, ",;*") || p[0] == '#' || p[0] == '[' }):
		return `punctuation in a key prefix is matched literally; separate prefixes with spaces and start a comment with "# "`
	}
	return ""
}

// readOneToken reads a file such as ADMIN_TOKEN_FILE.
func readOneToken(setting, path string) (_ Secret, warnings []string, err error) {
	token, warning, err := input.ReadToken(path)
	if err != nil {
		return Secret{}, nil, readError(setting, err)
	}
	if err := checkToken([]byte(token)); err != nil {
		return Secret{}, nil, readError(setting, &input.Error{Path: path, Cause: err.Error()})
	}
	if warning != "" {
		warnings = []string{setting + ": " + warning}
	}
	return NewSecret(token), warnings, nil
}
