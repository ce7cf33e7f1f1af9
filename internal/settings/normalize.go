package settings

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/ticketing-go/ticketing/internal/input"
)

// normalize removes the quotes, comments and white space around values. The environment needs it as much as the file:
// docker --env-file keeps quotes, and systemd's EnvironmentFile keeps trailing comments.
func (src *sources) normalize(values map[string]given) error {
	for _, name := range slices.Sorted(maps.Keys(values)) {
		g := values[name]
		var err error
		switch r := rowByName(name); {
		case r != nil && r.secret:
			g.value = src.normalizeSecret(r, g)
		case r != nil && r.path:
			g.value, err = src.resolvePath(r, g)
		default:
			g.value = plainValue(g.value)
		}
		if err != nil {
			return err
		}
		values[name] = g
	}
	return nil
}

// normalizeVariable is normalize for a variable that the CLI reads.
func normalizeVariable(name, value string) string {
	switch r := rowByName(name); {
	case strings.HasSuffix(name, "_TOKEN"), r != nil && r.secret:
		return input.StripComment(input.Trim(value))
	case r == nil || r.path: // the CLI's own variables include paths
		return input.Path(value)
	}
	return plainValue(value)
}

func plainValue(v string) string {
	if strings.HasPrefix(input.Trim(v)+" ", "# ") {
		return ""
	}
	return input.Value(v)
}

// normalizeSecret keeps quotes, because clients may already send them. A blank secret stays as it is and is rejected later: it
// must not turn authentication off.
func (src *sources) normalizeSecret(r *row, g given) string {
	value := input.Trim(g.value)
	if !strings.ContainsAny(value, "\r\n") { // a comment would swallow the following lines
		value = input.StripComment(value)
	}
	tokens := []string{value}
	if r.list && !strings.ContainsAny(value, " \t") {
		tokens = append(tokens, tokenList(value)...)
	} else if r.list {
		tokens = tokenList(value)
	}
	for _, token := range tokens {
		if warning := input.TokenWarning(token); warning != "" {
			src.warnings = append(src.warnings, g.from+": "+warning)
			break
		}
	}
	return cmp.Or(value, g.value)
}

// pathMistakes are forms that would silently create a directory other than the intended one.
var pathMistakes = []struct {
	pattern *regexp.Regexp
	cause   string
}{
	{regexp.MustCompile("^[\"'“‘`]|[\"”]$"), "has an unmatched quote, or text after the closing quote"},
	{regexp.MustCompile(`^~`), "~ cannot be expanded; use an absolute path"},
	{regexp.MustCompile(`(^|/)\$[A-Za-z_]|\$[{(]|^%\w+%`), "variables are not expanded; write out the path"},
	{regexp.MustCompile(`^[#;=]|[,;]$`), "starts or ends with a stray character; remove it"},
	{regexp.MustCompile(`^\w+://`), "must be a path, not a URL"},
}

// resolvePath returns the path that a value names. Existing data under the literal name wins: starting in another directory
// would reissue fencing tokens.
func (src *sources) resolvePath(r *row, g given) (string, error) {
	path := plainValue(g.value)
	if strings.HasPrefix(g.from, "--") { // the shell has removed any comment
		path, _ = input.Unquote(input.Trim(g.value))
	}
	path = input.ExpandHome(path, src.home)
	if path != g.value && literalWins(g.value, path) {
		src.warnings = append(src.warnings, fmt.Sprintf(
			"%s: using the literal path %q because it already exists; to use %q, stop the node and move it there", g.from, g.value, path))
		return g.value, nil
	}
	if input.Exists(path) {
		return path, nil
	}
	if input.IsOff(path) && r.name == "DATA_DIR" {
		return "", nil
	}
	if input.IsOff(path) {
		return "", &Error{Setting: g.from, Value: g.value, Allowed: "is ambiguous; leave the value empty to disable the setting, or write ./" + path}
	}
	for _, mistake := range pathMistakes {
		if mistake.pattern.MatchString(path) {
			cause := mistake.cause + " (or create the path first if the name is intended)"
			return "", &Error{Setting: g.from, Value: g.value, Secret: r.hides(path), Allowed: cause}
		}
	}
	return path, nil
}

// hides reports whether messages must omit a value of this setting. Every file that a setting names
// may hold a token or a key.
func (r *row) hides(value string) bool {
	namesFile := r.path && !strings.HasSuffix(r.name, "_DIR")
	return r.secret || (namesFile && input.MayBeSecret(value))
}

func literalWins(literal, interpreted string) bool {
	onlyLiteralExists := input.Exists(literal) && !input.Exists(interpreted)
	return onlyLiteralExists || holdsData(literal)
}

// holdsData reports whether path is anything but absent or an empty directory.
func holdsData(path string) bool {
	entries, err := os.ReadDir(path)
	if err != nil {
		return input.Exists(path)
	}
	return len(entries) > 0
}
