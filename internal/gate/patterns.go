package gate

import (
	"fmt"
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"
)

// pattern is a regular expression that is anchored at the start.
type pattern struct {
	*regexp.Regexp
	seesQuery bool // it has a literal ?
}

type patterns []pattern

func compilePatterns(flag string, sources ...string) (patterns, error) {
	var list patterns
	for _, source := range sources {
		if source == "" {
			return nil, fmt.Errorf("%s is empty, which would match every path", flag)
		}
		// Compiling the source alone first rejects a)|(b, which would escape the anchor.
		alone, err := regexp.Compile(source)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", flag, err)
		}
		anchored, err := regexp.Compile(`^(?:` + source + `)`)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", flag, err)
		}
		// A pattern that can never match would silently block a webhook, or leave a sale unprotected.
		if prefix, _ := alone.LiteralPrefix(); prefix != "" && prefix[0] != '/' {
			return nil, fmt.Errorf("%s %q can never match: patterns match a path from its leading /", flag, source)
		}
		list = append(list, pattern{anchored, namesQuery(source)})
	}
	return list, nil
}

// compileProtect matches each pattern in any letter case too, because Express, ASP.NET and others route /Tickets like /tickets. The
// pattern as written stays in the list, since ignoring case narrows a class such as [^a-z].
func compileProtect(sources []string) (patterns, error) {
	list, err := compilePatterns("--protect", sources...)
	if err != nil {
		return nil, err
	}
	for _, source := range sources {
		anyCase, err := compilePatterns("--protect", "(?i)"+source)
		if err != nil {
			return nil, err
		}
		list = append(list, anyCase...)
	}
	return list, nil
}

// namesQuery reports whether a valid pattern has a literal ?, alone or listed in a class such as [?&].
func namesQuery(source string) bool {
	tree, err := syntax.Parse(source, syntax.Perl)
	return err == nil && hasQuestionMark(tree)
}

func hasQuestionMark(node *syntax.Regexp) bool {
	switch node.Op {
	case syntax.OpLiteral:
		return slices.Contains(node.Rune, '?')
	case syntax.OpCharClass:
		for bounds := range slices.Chunk(node.Rune, 2) {
			if bounds[0] == '?' && bounds[1] == '?' {
				return true
			}
		}
	}
	return slices.ContainsFunc(node.Sub, hasQuestionMark)
}

// match takes a decoded path and a raw query.
func (p pattern) match(decoded, query string) bool {
	if !p.seesQuery {
		return p.MatchString(decoded)
	}
	// An encoded ? in the path must not pass for the start of a query, and no wildcard may reach into the query.
	const notSeparator = "\x00"
	decoded = strings.ReplaceAll(decoded, "?", notSeparator)
	if p.MatchString(decoded) {
		return true
	}
	return query != "" && p.MatchString(decoded+"?"+query) && !p.MatchString(decoded+notSeparator+query)
}

// index returns the index of the first pattern that matches, or -1.
func (list patterns) index(decoded, query string) int {
	return slices.IndexFunc(list, func(p pattern) bool { return p.match(decoded, query) })
}

func (list patterns) match(decoded, query string) bool { return list.index(decoded, query) >= 0 }

// unescapedQuery finds a ? that was meant to start a query, but is a quantifier.
var unescapedQuery = regexp.MustCompile(`[^\\(\[]\?[\w-]+=`)

// warnOfPatterns logs the valid patterns that match more or less than they seem to.
func warnOfPatterns(cfg *Config) {
	for _, source := range cfg.Open {
		if source == "/" || source == "/.*" || source == ".*" {
			cfg.Log.Warn("--open matches every path, so nobody waits; write /$ for the home page alone", "pattern", source)
		}
		if namesQuery(source) {
			cfg.Log.Warn("--open matches a query; further parameters pass too, and the shop may act on them", "pattern", source)
		}
	}
	for _, source := range cfg.Protect {
		if namesQuery(source) {
			cfg.Log.Warn("--protect matches a query, which a client can reorder or encode to get around it", "pattern", source)
		}
	}
	for _, source := range slices.Concat(cfg.Open, cfg.Protect, []string{cfg.Done}) {
		if strings.Contains(source, ",/") || strings.Contains(source, `\|`) {
			cfg.Log.Warn(`a comma or \| in a pattern matches that character; repeat the flag, or write |`, "pattern", source)
		}
		if !namesQuery(source) && unescapedQuery.MatchString(source) {
			cfg.Log.Warn(`in --open, --protect and --done, ? makes the character before it optional; write \? to match a query`, "pattern", source)
		}
	}
}
