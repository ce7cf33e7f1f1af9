package main

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/bench/faults/history"
)

func TestOnlyTheExpectedRuleCatchesABug(t *testing.T) {
	for violated, want := range map[history.Rule]bool{history.DoubleHolder: true, history.TooLate: false} {
		var out strings.Builder
		d := &drill{settings: &settings{name: "calm", expected: history.DoubleHolder}, out: &out}
		d.result.violated(violated)
		if got := d.verdict(); got != want {
			t.Errorf("%q: passed = %v, want %v\n%s", violated, got, want, &out)
		}
	}
}

func TestBugWithoutARuleIsRejected(t *testing.T) {
	for _, env := range [][]string{nil, {"TICKETING_PLANTED=typo"}} {
		if rule, err := expectedRule(env); err == nil {
			t.Errorf("%q: got the rule %q, want an error", env, rule)
		}
	}
}

func TestRotationInjectsEveryBug(t *testing.T) {
	rotation, err := os.ReadFile("rotation.txt")
	if err != nil {
		t.Fatal(err)
	}
	for bug := range expectedRules {
		if !regexp.MustCompile(`(?m)^[a-z-]+@` + bug + ` `).Match(rotation) {
			t.Errorf("no drill injects %s", bug)
		}
	}
}
