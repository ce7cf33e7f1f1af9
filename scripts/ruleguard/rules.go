//go:build ruleguard

// Package gorules holds the project's own rules for golangci-lint's gocritic linter. It is a separate module, so that users do not
// inherit its dependency.
package gorules

import "github.com/quasilyte/go-ruleguard/dsl"

// hiddenStep reports a state change in the header of an if or switch. Declarations and assignments to err are the usual Go idiom.
func hiddenStep(m dsl.Matcher) {
	m.Match(
		`if $step; $_ { $*_ }`,
		`if $step; $_ { $*_ } else { $*_ }`,
		`if $step; $_ { $*_ } else if $*_ { $*_ }`,
		`if $step; $_ { $*_ } else if $*_ { $*_ } else { $*_ }`,
		`switch $step; $_ { $*_ }`,
		`switch $step; { $*_ }`,
	).
		Where(!m["step"].Text.Matches(`^(\w+, )*(\w+ :=|\w*[eE]rr =) `)).
		At(m["step"]).
		Report("give this step its own line")
}

// mixedOperators reports conditions that depend on the precedence of && over ||.
func mixedOperators(m dsl.Matcher) {
	m.Match(`$_ || $_ && $_`, `$_ && $_ || $_`).
		Report("name the parts of this condition, or parenthesize them")
}
