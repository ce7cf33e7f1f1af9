package settings

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/ticketing-go/ticketing/internal/input"
)

var (
	// ignoredLine matches comments, YAML document markers, and INI sections that cannot qualify a key as [admin] would.
	ignoredLine = regexp.MustCompile(`(?i)^([#;]|//|(---|\.\.\.|\[(ticketingd?|default|global|general|main|server|settings)\])$)`)
	assignment  = regexp.MustCompile(`^(?:(?i:export|set)\s+)?([^=:]*)[=:](.*)$`)
)

// readConfig parses the configuration file (docs/CONFIGURATION.md). Values keep their quotes and trailing comments, whose
// meaning depends on the setting; see sources.normalize. Errors never quote a line, which may hold a secret.
func readConfig(path string) (values, upstream map[string]given, err error) {
	lines, err := input.ReadLines(path)
	if err != nil {
		return nil, nil, readError("--config", err)
	}
	values, upstream, err = parseConfig(lines)
	return values, upstream, readError("--config", err)
}

func parseConfig(lines []input.Line) (values, upstream map[string]given, err error) {
	lines = slices.DeleteFunc(lines, func(l input.Line) bool { return ignoredLine.MatchString(input.StripComment(l.Text)) })
	values, upstream = make(map[string]given), make(map[string]given)
	firstSeen := make(map[string]int)
	for len(lines) > 0 {
		line := lines[0]
		parts := assignment.FindStringSubmatch(line.Text)
		if parts == nil {
			return nil, nil, line.Errorf("expected key = value, key: value, or a # comment")
		}
		key, value := input.Value(parts[1]), input.Trim(parts[2])
		into, name := values, strings.TrimPrefix(canonicalName(key), namePrefix)
		r := rowByName(name)
		switch {
		case slices.Contains(upstreamNames, strings.ToLower(name)):
			into, name = upstream, strings.ToLower(name)
		case r == nil:
			return nil, nil, line.Errorf("%s", unknownKey(key, name))
		}
		if n := firstSeen[name]; n > 0 {
			return nil, nil, line.Errorf("%s is set twice; remove this line or line %d", key, n)
		}
		firstSeen[name] = line.Number
		lines = lines[1:]
		if r == nil || r.list {
			if value, lines, err = joinList(value, lines); err != nil {
				return nil, nil, line.Errorf("%s: %v", key, err)
			}
		}
		if r != nil && r.secret && strings.HasPrefix(value, "#") && input.IsTokenComment(value) {
			return nil, nil, line.Errorf("%s has a comment in place of a token; add the token or remove the line", key)
		}
		into[name] = given{value, fmt.Sprintf("%s in %s line %d", key, line.Path, line.Number)}
	}
	return values, upstream, nil
}

// joinList completes a list that continues on the following lines, as a YAML sequence, in brackets or after a backslash. It
// returns the list on one line, and the remaining lines.
func joinList(value string, lines []input.Line) (string, []input.Line, error) {
	next := func() string {
		text := input.StripComment(lines[0].Text)
		lines = lines[1:]
		return text
	}
	isItem := func() bool { return len(lines) > 0 && strings.HasPrefix(lines[0].Text, "- ") }
	switch head := input.Trim(input.StripComment(" " + value)); {
	case head == "" && isItem():
		var items []string
		for isItem() {
			items = append(items, input.Trim(next()[1:]))
		}
		value = "[" + strings.Join(items, ",") + "]"
	case head == "[", strings.Count(head, "[") > strings.Count(head, "]") && head[0] == '[' && strings.HasSuffix(head, ","):
		parts := []string{head}
		for !strings.HasSuffix(parts[len(parts)-1], "]") {
			if len(lines) == 0 {
				return "", nil, errors.New("the list has no closing ]")
			}
			parts = append(parts, next())
		}
		value = strings.Join(parts, " ")
	default:
		for len(lines) > 0 && (value == `\` || strings.HasSuffix(value, `,\`) || strings.HasSuffix(value, ` \`)) {
			value = strings.TrimSuffix(value, `\`) + next()
		}
	}
	return value, lines, nil
}

// canonicalName turns max-keys, --max-keys and Max_Keys into MAX_KEYS.
func canonicalName(key string) string {
	return strings.ToUpper(strings.ReplaceAll(strings.TrimLeft(key, "-"), "-", "_"))
}

func settingNames() []string {
	names := make([]string, len(table))
	for i := range table {
		names[i] = table[i].name
	}
	return names
}

// unknownKey quotes the key only if it looks like a name: a token file passed by mistake must not be echoed.
func unknownKey(key, name string) string {
	if r := meantSetting(name); r != nil {
		return fmt.Sprintf("unknown setting %q; did you mean %s? It takes %s", key, r.key(), plain(r.allowed))
	}
	if similar := input.Suggest(name, append(settingNames(), upstreamNames...)); similar != "" {
		return fmt.Sprintf("unknown setting %q; did you mean %s?", key, strings.ToLower(similar))
	}
	if looksLikeName(key) {
		return fmt.Sprintf("unknown setting %q; ticketingd --help lists the settings", key)
	}
	return "unknown setting; ticketingd --help lists the settings"
}

// readError attributes an error to the setting that names the file. Invalid content is an *Error, an unreadable file is not.
func readError(setting string, err error) error {
	invalid, isInvalid := errors.AsType[*input.Error](err)
	switch {
	case err == nil:
		return nil
	case isInvalid:
		return &Error{Setting: setting, Secret: true, Allowed: invalid.Error()}
	}
	return &fileError{setting, err}
}
