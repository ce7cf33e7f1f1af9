package paths

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"regexp"
	"slices"
	"strings"
)

var (
	// unescapedQuery finds a ? that was meant to start a query, but is a quantifier.
	unescapedQuery = regexp.MustCompile(`[^\\(\[]\?[\w-]+=`)
	// wildQuery finds .* or .+ after a literal ?.
	wildQuery = regexp.MustCompile(`(\\\?|\[&?\?&?\]).*[^\\]\.[*+]`)
	// wildcardForQuery finds a wildcard before a parameter, as in /event.*id=7 or /event.id=7.
	wildcardForQuery = regexp.MustCompile(`(^|[^\\])\.[^/]*=`)
	// laterMethod finds a method in a later alternative, as in "GET /a|POST /b".
	laterMethod = regexp.MustCompile(`[|(][A-Z]+ +/`)
	// characterClass finds a class such as [^,/].
	characterClass = regexp.MustCompile(`\[[^\]]*\]`)
)

// refuseMistakes returns an error for each valid pattern that would leave open what its author meant to protect.
func refuseMistakes(opts Options) error {
	var errs []error
	for _, source := range opts.Open {
		if matchesEveryPath(source) {
			errs = append(errs, fmt.Errorf("--open %q matches every path, so nobody would wait: write /$ for the home page alone, or use --off", source))
		}
	}
	for _, source := range opts.Protect {
		if mistake := cmp.Or(narrowingMistake(source), wildcardMistake(source)); mistake != "" {
			errs = append(errs, fmt.Errorf("--protect %q would leave its paths open: %s", source, mistake))
		}
	}
	return errors.Join(errs...)
}

func matchesEveryPath(source string) bool {
	return slices.Contains([]string{"/", "/.*", "/*", ".*"}, strings.TrimPrefix(source, "^"))
}

// narrowingMistake explains why a pattern matches less than it seems to, or returns "".
func narrowingMistake(source string) string {
	plain := characterClass.ReplaceAllString(source, "x")
	switch {
	case strings.Contains(plain, ",/") || strings.Contains(plain, `\|`):
		return `a comma or \| in a pattern matches that character; repeat the flag, or write [,] or [|] for the character`
	case !namesQuery(source) && unescapedQuery.MatchString(plain):
		return "? makes the character before it optional; name only the path, or write [?] to match a query"
	}
	return ""
}

// wildcardMistake is narrowingMistake for --protect alone: --done does match a query with a wildcard.
func wildcardMistake(source string) string {
	if namesQuery(source) || !wildcardForQuery.MatchString(characterClass.ReplaceAllString(source, "x")) {
		return ""
	}
	return "a wildcard does not reach into the query; name only the path, or write [=] for that character in a path"
}

// Warn logs the patterns that Compile accepts, but that match more or less than they seem to.
func Warn(log *slog.Logger, opts Options) {
	opts = opts.asWritten()
	if warning := presets[opts.Preset].warning; warning != "" {
		log.Warn(warning)
	}
	for _, source := range opts.Open {
		_, rest := cutMethods(source)
		if matchesEveryPath(rest) {
			log.Warn("--open matches every path, so no request with these methods waits; write /$ for the home page alone", "pattern", source)
		}
		if namesQuery(rest) && (!namesWholeQuery(rest) || wildQuery.MatchString(rest)) {
			log.Warn("--open matches a query; further parameters pass too, and the shop may act on them; "+
				"match each value with [^&]*, and end the pattern with $", "pattern", source)
		}
		if laterMethod.MatchString(rest) {
			log.Warn("a method counts only at the start of a pattern; repeat --open for another", "pattern", source)
		}
	}
	for _, source := range opts.Protect {
		if namesQuery(source) {
			log.Warn("--protect names a query, but protects its paths with every query, because a client can disguise one", "pattern", source)
		}
	}
	for _, source := range slices.Concat(opts.Open, []string{opts.Done}) {
		if mistake := narrowingMistake(source); mistake != "" {
			log.Warn(mistake, "pattern", source)
		}
	}
}
