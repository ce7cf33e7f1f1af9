package paths

import (
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"
	"unicode"

	"github.com/ticketing-go/ticketing/gate/internal/urlpath"
)

// openPattern is a pattern of the open list. Unlike others, it can be limited to some methods and to whole queries.
type openPattern struct {
	pattern
	methods []string       // empty for any method
	whole   *regexp.Regexp // replaces pattern if that has a literal ? and a final $; see compileWhole
}

type openList []openPattern

var (
	methodPrefix = regexp.MustCompile(`^([A-Z]+(?:\|[A-Z]+)*) +`)
	knownMethods = []string{
		http.MethodGet, http.MethodHead, http.MethodPost, http.MethodPut, http.MethodPatch, http.MethodDelete, http.MethodOptions,
	}
)

// cutMethods splits a pattern such as "POST /hook" or "GET|POST /return".
func cutMethods(source string) (methods []string, rest string) {
	prefix := methodPrefix.FindStringSubmatch(source)
	if prefix == nil {
		return nil, source
	}
	return strings.Split(prefix[1], "|"), source[len(prefix[0]):]
}

func compileOpenPattern(flag, source string) (p openPattern, err error) {
	methods, rest := cutMethods(source)
	for _, method := range methods {
		if !slices.Contains(knownMethods, method) {
			return p, fmt.Errorf("%s %q: unknown method %s: use %s", flag, source, method, strings.Join(knownMethods, ", "))
		}
	}
	if slices.Contains(methods, http.MethodGet) {
		methods = append(methods, http.MethodHead)
	}
	p.methods = methods
	p.pattern, err = compilePattern(flag, rest)
	if err != nil || !namesWholeQuery(rest) {
		return p, err
	}
	p.whole, err = compileWhole(p.String())
	if err != nil {
		return p, fmt.Errorf("%s: %w", flag, err)
	}
	return p, nil
}

// namesWholeQuery reports whether a valid pattern has a literal ? and a final $ that is not escaped.
func namesWholeQuery(source string) bool {
	body, hasDollar := strings.CutSuffix(source, "$")
	backslashes := len(body) - len(strings.TrimRight(body, `\`))
	return hasDollar && backslashes%2 == 0 && namesQuery(source)
}

// In the text that a whole pattern matches, two control characters tell the start of the query from an encoded ? in the path. Neither
// occurs in a clean path or in a query.
const (
	queryStart          = '\x00'
	encodedQuestionMark = '\x01'
)

// compileWhole rewrites a pattern so that only a literal ? matches queryStart, and no wildcard can reach from the path into the query.
func compileWhole(source string) (*regexp.Regexp, error) {
	tree, err := syntax.Parse(source, syntax.Perl)
	if err != nil {
		return nil, err
	}
	return regexp.Compile(confine(tree).String())
}

func confine(node *syntax.Regexp) *syntax.Regexp {
	switch node.Op {
	case syntax.OpLiteral:
		characters := &syntax.Regexp{Op: syntax.OpConcat}
		for _, c := range node.Rune {
			character := &syntax.Regexp{Op: syntax.OpLiteral, Flags: node.Flags, Rune: []rune{c}}
			if c == '?' {
				character = class(queryStart, queryStart, '?', '?')
			}
			characters.Sub = append(characters.Sub, character)
		}
		return characters
	case syntax.OpAnyChar, syntax.OpAnyCharNotNL:
		return class(queryStart+1, unicode.MaxRune)
	case syntax.OpCharClass:
		var confined []rune
		if hasQuestionMark(node) {
			confined = []rune{queryStart, queryStart}
		}
		for bounds := range slices.Chunk(node.Rune, 2) {
			if bounds[1] > queryStart {
				confined = append(confined, max(bounds[0], queryStart+1), bounds[1])
			}
		}
		return class(confined...)
	}
	for i, sub := range node.Sub {
		node.Sub[i] = confine(sub)
	}
	return node
}

// class takes the first and the last character of each range.
func class(bounds ...rune) *syntax.Regexp {
	return &syntax.Regexp{Op: syntax.OpCharClass, Rune: bounds}
}

// match takes a decoded path and a raw query.
func (p openPattern) match(method, decoded, query string) bool {
	if len(p.methods) > 0 && (!slices.Contains(p.methods, method) || overridesMethod(query)) {
		return false
	}
	if p.whole == nil {
		return p.pattern.match(decoded, query)
	}
	subject := strings.ReplaceAll(decoded, "?", string(encodedQuestionMark))
	if query != "" {
		subject += string(queryStart) + query
	}
	return p.whole.MatchString(subject)
}

// index returns the index of the first pattern that matches, or -1.
func (list openList) index(method, decoded, query string) int {
	return slices.IndexFunc(list, func(p openPattern) bool { return p.match(method, decoded, query) })
}

// methodParameter matches the decoded names that PHP reads as _method.
var methodParameter = regexp.MustCompile(`(?i)^ *[_.\[]method\b`)

// overridesMethod reports whether a query has the parameter by which WordPress and others take even a GET for another method.
func overridesMethod(query string) bool {
	for parameter := range strings.SplitSeq(query, "&") {
		name, _, _ := strings.Cut(parameter, "=")
		if methodParameter.MatchString(unescapeLikePHP(name)) {
			return true
		}
	}
	return false
}

// unescapeLikePHP decodes the valid escapes of a name, even if it also has an invalid one.
func unescapeLikePHP(name string) string {
	if decoded, err := url.QueryUnescape(name); err == nil {
		return decoded
	}
	return urlpath.Unescape(strings.ReplaceAll(name, "+", " "))
}

// unknownMethod matches only the patterns that name no method.
const unknownMethod = ""

// overridingHeader returns the name of a header that asks the shop to assume another method, or "".
func overridingHeader(method string, header http.Header) string {
	for name, values := range header {
		if name == "" || name[0] != 'X' { // saves normalizing most names; net/http has capitalized them
			continue
		}
		switch CGIName(name) {
		case "x-http-method-override", "x-http-method", "x-method-override":
			if len(values) != 1 || values[0] != method {
				return name
			}
		}
	}
	return ""
}
