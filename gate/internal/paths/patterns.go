package paths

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
	// seesScript makes it match /shop.php/x as it does /shop.php, because both run that script.
	seesScript bool
}

type patterns []pattern

func compileAll[P any](compile func(flag, source string) (P, error), flag string, sources ...string) ([]P, error) {
	var list []P
	for _, source := range sources {
		p, err := compile(flag, source)
		if err != nil {
			return nil, err
		}
		list = append(list, p)
	}
	return list, nil
}

func compilePattern(flag, source string) (pattern, error) {
	if source == "" {
		return pattern{}, fmt.Errorf("%s is empty, which would match every path", flag)
	}
	// Compiling the source alone first rejects a)|(b, which would escape the anchor.
	alone, err := regexp.Compile(source)
	if err != nil {
		return pattern{}, fmt.Errorf("%s: %w", flag, err)
	}
	anchored, err := regexp.Compile(`^(?:` + source + `)`)
	if err != nil {
		return pattern{}, fmt.Errorf("%s: %w", flag, err)
	}
	// A pattern that can never match would silently block a webhook, or leave a sale unprotected.
	if prefix, _ := alone.LiteralPrefix(); prefix != "" && prefix[0] != '/' {
		advice := "patterns match a path from its leading /"
		if methodPrefix.MatchString(strings.ToUpper(source)) {
			advice += ", and only --open takes a method, in upper case"
		}
		return pattern{}, fmt.Errorf("%s %q can never match: %s", flag, source, advice)
	}
	return pattern{Regexp: anchored, seesQuery: namesQuery(source)}, nil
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
	if p.seesScript && p.MatchString(scriptOf(decoded)) {
		return true
	}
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

func (list patterns) match(decoded, query string) bool {
	return slices.ContainsFunc(list, func(p pattern) bool { return p.match(decoded, query) })
}
