package house_test

import (
	"go/ast"
	"go/types"
	"slices"
)

// permittedSleeps names the test functions that may sleep, each with its reason.
var permittedSleeps = map[string]string{
	"server/internal/dashboard/browser.TestARefusedCrowd":           "a buyer works while it holds a permit",
	"server/internal/dashboard/browser.serve":                       "a buyer works while it holds a seat",
	"bench/faults/drill.TestSlowDisk":                               "the injected fault is a slow write",
	"bench/faults/drill.campaign":                                   "the fake server's clock ticks",
	"bench/faults/drill.request":                                    "the injected fault is silence",
	"bench/daemon/late.TestWhoSleepsWaitsForNoCore":                 "it samples the kernel's counters",
	"cmd/internal/cli.TestTerminalWithinAnotherLockInTheBackground": "a real lease must pass",
	"cmd/internal/supervisor.TestPostponingAMissedOpening":          "a real opening must pass",
	"deploy/gate/e2e.TestNginxKeepsHTTP2BetweenPolls":               "a real proxy's connection must be idle",
	"deploy/gate/e2e.TestProxiesKeepAConnectionBetweenPolls":        "a real proxy's connection must be idle",
	"eventloop.TestAHeldUpLoopClosesNobody":                         "the injected fault is a stalled loop",
	"eventloop.TestAHeldUpLoopReadsBeforeItJudges":                  "the injected fault is a stalled loop",
	"gate.TestAnOrderThatTheServerDelaysIsNotSent":                  "the injected fault is a slow server",
	"gate/internal/browser.shortenLongPolls":                        "a browser pauses between two polls",
	"tests/compat.silenceFollowers":                                 "a real election timeout must pass",
	"raftglue.wait":                                                 "the simulations call it in virtual time",
}

// sleepsInTests reports time.Sleep and a bare <-time.After, except in files that use virtual time,
// between two rounds of a polling loop, and in the functions of permittedSleeps.
func sleepsInTests(s *source) (bad []string) {
	if !s.isTest() || s.usesVirtualTime() {
		return nil
	}
	for _, decl := range s.tree.Decls {
		name := s.nameOf(decl)
		if permittedSleeps[name] != "" {
			continue
		}
		for _, sleep := range sleepsIn(decl) {
			bad = append(bad, s.at(sleep.Pos(), "%s sleeps: wait for a condition, use testing/synctest, or add it to permittedSleeps", name))
		}
	}
	return bad
}

func (s *source) usesVirtualTime() bool {
	return slices.ContainsFunc(s.tree.Imports, func(i *ast.ImportSpec) bool { return i.Path.Value == `"testing/synctest"` })
}

// nameOf returns the name under which the lists of exceptions know a declaration.
func (s *source) nameOf(decl ast.Decl) string {
	if f, ok := decl.(*ast.FuncDecl); ok {
		return s.dir() + "." + f.Name.Name
	}
	return s.dir()
}

func sleepsIn(decl ast.Decl) (sleeps []ast.Node) {
	allowed := map[ast.Stmt]bool{} // Inspect visits a statement after the one that contains it
	ast.Inspect(decl, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.CommClause:
			allowed[n.Comm] = true
		case *ast.ForStmt:
			allowed[n.Post] = true
			if body := n.Body.List; len(body) > 0 {
				allowed[body[len(body)-1]] = true
			}
		case *ast.ExprStmt:
			if awaitsTimer(n.X) && !allowed[n] {
				sleeps = append(sleeps, n)
			}
		case *ast.SelectorExpr:
			if types.ExprString(n) == "time.Sleep" {
				sleeps = append(sleeps, n)
			}
		}
		return true
	})
	return sleeps
}

func awaitsTimer(e ast.Expr) bool {
	receive, ok := e.(*ast.UnaryExpr)
	if !ok {
		return false
	}
	call, ok := receive.X.(*ast.CallExpr)
	return ok && types.ExprString(call.Fun) == "time.After"
}
