package house_test

import (
	"go/ast"
	"go/token"
	"go/types"
	"regexp"
	"slices"
	"strings"
)

// foldersWithBounds are the folders whose tests only the long steps run, and raftglue, whose bounds are on virtual time.
var foldersWithBounds = []string{
	"server/internal/dashboard/browser", "bench/tables/checkout", "bench/internal/disk/simdisk", "bench/tables/peers", "client/fence/databases",
	"deploy/e2e", "deploy/gate/e2e", "examples/django", "examples/recipes/hotrow", "examples/shop",
	"gate/internal/browser", "tests/compat", "tests/shop", "raftglue",
}

// permittedBounds names the test functions that may have an upper bound on time, each with its reason.
var permittedBounds = map[string]string{
	"deploy.lock":                      "only a slow test calls it",
	"tests/clientsuite.leaveALongPoll": "only a slow test calls it",
	"internal/locktable.shrinkTrace":   "it limits the search for a shorter trace of a failure",
}

var (
	shortTime     = regexp.MustCompile(`time\.(Second|Millisecond)\b`)
	setsLimit     = regexp.MustCompile(`\.Set(Read|Write)?Deadline$`)
	failsATest    = regexp.MustCompile(`\.(Error|Fatal)f?$`)
	marksSlowTest = regexp.MustCompile(`^slow\.Test(OrRace)?$`)
)

// boundsInShortTests reports the usual upper bounds on real time that do not come from package
// realtime: a stopwatch that fails a test, and a timeout, deadline or polling loop of some seconds.
// It cannot see a lease or a wait that is too short.
func boundsInShortTests(s *source) (bad []string) {
	if !s.isTest() || s.usesVirtualTime() || slices.ContainsFunc(foldersWithBounds, s.in) {
		return nil
	}
	for _, decl := range s.tree.Decls {
		name := s.nameOf(decl)
		if permittedBounds[name] != "" || calls(decl, marksSlowTest) {
			continue
		}
		ast.Inspect(decl, func(n ast.Node) bool {
			bound := upperBound(n)
			if bound != nil && !strings.Contains(types.ExprString(bound), "realtime.") {
				bad = append(bad, s.at(n.Pos(), "%s has an upper bound on real time: use realtime.Hang, realtime.Limit or virtual time, "+
					"or add it to permittedBounds", name))
			}
			return true
		})
	}
	return bad
}

// upperBound returns the expression with which a node limits time, or nil.
func upperBound(n ast.Node) ast.Expr {
	switch n := n.(type) {
	case *ast.IfStmt:
		if calls(n.Body, failsATest) {
			return stopwatchLimit(n)
		}
	case *ast.CommClause:
		receive, ok := n.Comm.(*ast.ExprStmt)
		if ok && awaitsTimer(receive.X) && calls(n, failsATest) && shortTime.MatchString(types.ExprString(receive.X)) {
			return receive.X
		}
	case *ast.ForStmt:
		start, ok := n.Init.(*ast.AssignStmt)
		if ok && isSecondsAhead(start.Rhs[0]) {
			return start.Rhs[0]
		}
	case *ast.CallExpr:
		if setsLimit.MatchString(types.ExprString(n.Fun)) && isSecondsAhead(n.Args[0]) {
			return n.Args[0]
		}
	}
	return nil
}

func isSecondsAhead(e ast.Expr) bool {
	text := types.ExprString(e)
	return strings.HasPrefix(text, "time.Now().Add(") && strings.Contains(text, "time.Second")
}

// stopwatchLimit returns the limit in "if time.Since(x) > limit" or "if took := time.Since(x); took > limit", or nil.
func stopwatchLimit(n *ast.IfStmt) (limit ast.Expr) {
	isStopwatch := func(e ast.Expr) bool { return strings.HasPrefix(types.ExprString(e), "time.Since(") }
	took := ""
	if start, ok := n.Init.(*ast.AssignStmt); ok && isStopwatch(start.Rhs[0]) {
		took = types.ExprString(start.Lhs[0])
	}
	ast.Inspect(n.Cond, func(n ast.Node) bool {
		comparison, ok := n.(*ast.BinaryExpr)
		if !ok || (comparison.Op != token.GTR && comparison.Op != token.GEQ) {
			return true
		}
		if isStopwatch(comparison.X) || types.ExprString(comparison.X) == took {
			limit = comparison.Y
		}
		return true
	})
	return limit
}

// calls reports whether a node contains a call of a function whose name matches.
func calls(n ast.Node, function *regexp.Regexp) (found bool) {
	ast.Inspect(n, func(n ast.Node) bool {
		if call, ok := n.(*ast.CallExpr); ok && function.MatchString(types.ExprString(call.Fun)) {
			found = true
		}
		return !found
	})
	return found
}
