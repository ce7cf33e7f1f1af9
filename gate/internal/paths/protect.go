package paths

import (
	"cmp"
	"fmt"
	"regexp"
	"regexp/syntax"
	"slices"
)

// anyPath stands for a path that no pattern names.
const anyPath = "/a/path/of/no/shop"

// compileProtect matches each pattern in any letter case too, because Express, ASP.NET and others route /Tickets like /tickets. The
// pattern as written stays in the list, since ignoring case narrows a class such as [^a-z].
//
// A pattern that names a query protects its paths with every query. A client can reorder and encode
// parameters, and many shops take them from a form's body or a cookie as well.
func compileProtect(sources []string) (patterns, error) {
	var list patterns
	for _, source := range sources {
		for _, variant := range []string{source, "(?i)" + source} {
			p, err := compilePattern("--protect", variant)
			if err != nil {
				return nil, err
			}
			list = append(list, p)
			if !p.seesQuery {
				continue
			}
			p, err = compilePaths(variant)
			if err != nil {
				return nil, fmt.Errorf("--protect: %w", err)
			}
			if p.MatchString(anyPath) { // the shop's webhooks would wait too
				return nil, fmt.Errorf("--protect %q names a query on any path, and so would protect them all: "+
					"name the paths, or remove --protect and list the exceptions with --open", source)
			}
			list = append(list, p)
		}
	}
	return list, nil
}

// compilePaths returns a pattern for the whole paths that can precede a literal ? in source.
func compilePaths(source string) (pattern, error) {
	tree, err := syntax.Parse(source, syntax.Perl)
	if err != nil {
		return pattern{}, err
	}
	paths, err := regexp.Compile(`^(?:` + beforeQuery(tree).String() + `)/?$`)
	return pattern{Regexp: paths, seesScript: true}, err
}

var scriptWithPathInfo = regexp.MustCompile(`(?i)^.*?\.(php|aspx?|cgi)/`)

// scriptOf returns a path without what follows the name of a script.
func scriptOf(decoded string) string { return cmp.Or(scriptWithPathInfo.FindString(decoded), decoded) }

// beforeQuery returns an expression for what node matches up to a literal ?.
func beforeQuery(node *syntax.Regexp) *syntax.Regexp {
	if !hasQuestionMark(node) {
		return &syntax.Regexp{Op: syntax.OpNoMatch}
	}
	switch node.Op {
	case syntax.OpLiteral:
		path := node.Rune[:slices.Index(node.Rune, '?')]
		if len(path) > 0 {
			return &syntax.Regexp{Op: syntax.OpLiteral, Flags: node.Flags, Rune: path}
		}
	case syntax.OpConcat, syntax.OpAlternate:
		choices := &syntax.Regexp{Op: syntax.OpAlternate}
		for i, sub := range node.Sub {
			choice := beforeQuery(sub)
			if node.Op == syntax.OpConcat {
				choice = &syntax.Regexp{Op: syntax.OpConcat, Sub: append(slices.Clone(node.Sub[:i]), choice)}
			}
			choices.Sub = append(choices.Sub, choice)
		}
		return choices
	case syntax.OpStar, syntax.OpPlus, syntax.OpRepeat:
		earlierRounds := &syntax.Regexp{Op: syntax.OpStar, Sub: node.Sub}
		return &syntax.Regexp{Op: syntax.OpConcat, Sub: []*syntax.Regexp{earlierRounds, beforeQuery(node.Sub[0])}}
	case syntax.OpQuest, syntax.OpCapture:
		return beforeQuery(node.Sub[0])
	}
	return &syntax.Regexp{Op: syntax.OpEmptyMatch}
}
