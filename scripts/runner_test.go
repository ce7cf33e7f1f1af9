package scripts_test

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
)

// runner loads the runner. Only the tools whose names start with "have" can be provided.
// `is LANE NAME COMMAND TOOL...` defines a step.
const runner = `. scripts/checks.sh; . scripts/runner.sh
provide() { for tool; do [[ $tool == have* || $tool == true ]] || { echo "cannot install $tool" >&2; return 1; }; done; }
is() { step landing "$1" "$2" "${@:4}"; eval "step_$2() { $3; }"; }
`

// runSteps runs a script that defines steps, and then the steps.
func runSteps(t *testing.T, script string, env ...string) (string, error) {
	cmd := exec.CommandContext(t.Context(), "bash", "-uc", runner+script+"\nrun_steps")
	cmd.Env = append(cmd.Environ(), env...)
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// expectTotals checks the last line of a run, and that the run succeeds only if that line has no failure.
func expectTotals(t *testing.T, out string, err error, totals string) {
	t.Helper()
	wantSuccess := strings.Contains(totals, " 0 failed")
	if !strings.HasSuffix(out, "\n"+totals+"\n") || (err == nil) != wantSuccess {
		t.Errorf("%v, want the last line %q\n%s", err, totals, out)
	}
}

func TestEveryStepCounts(t *testing.T) {
	for _, c := range []struct{ name, steps, want string }{
		{"in any lane", `is first a true; is shared b true; is alone c true`, "3 passed, 0 failed, 0 skipped"},
		{"a failure beside others", `is shared a false; is shared b true; is alone c true`, "2 passed, 1 failed, 0 skipped"},
		{"its own totals", `is alone a 'echo 5 passed, 0 failed, 2 skipped'`, "5 passed, 0 failed, 2 skipped"},
		{"an exit code against its totals", `is alone a 'echo 5 passed, 0 failed, 0 skipped; exit 1'`, "5 passed, 1 failed, 0 skipped"},
		{"no test at all", `is alone a 'echo 0 passed, 0 failed, 0 skipped'`, "0 passed, 1 failed, 0 skipped"},
		{"only skipped tests", `is alone a 'echo 0 passed, 0 failed, 2 skipped'`, "0 passed, 1 failed, 2 skipped"},
		{"a skipped step", `is shared a 'exit 77'; is shared b true`, "1 passed, 1 failed, 1 skipped"},
		{"go test without a match", `is alone a 'printf "ok  \tp\t0.1s [no tests to run]\n"'`, "0 passed, 1 failed, 0 skipped"},
		{"an unknown lane", `is typo a true`, "0 passed, 1 failed, 0 skipped"},
		{"a step without a function", `step landing shared a`, "0 passed, 1 failed, 0 skipped"},
		{"the lanes in order", `is alone c 'ls $run/b/result'; is shared b 'ls $run/a/result'; is first a true`, "3 passed, 0 failed, 0 skipped"},
		{"once with three workers", `is shared a 'mkdir $run/1'; is shared b 'mkdir $run/2'`, "2 passed, 0 failed, 0 skipped"},
		{"chosen, with the first lane", `is first a true; is shared b false; is shared c true; choose c`, "2 passed, 0 failed, 0 skipped"},
		{"with its tools", `is shared a true "have it:x" have`, "1 passed, 0 failed, 0 skipped"},
		{"without a tool", `is shared a true have gone`, "0 passed, 1 failed, 0 skipped"},
		{"without a tool that it may lack", `is shared a true gone; may_lack=yes`, "1 passed, 0 failed, 0 skipped"},
		{"only the chosen tools", `is first a install_tools; is shared b true have; is shared c true gone; choose b`, "2 passed, 0 failed, 0 skipped"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			out, err := runSteps(t, c.steps)
			expectTotals(t, out, err, c.want)
		})
	}
}

func TestMistakesInStepsEndTheRun(t *testing.T) {
	for _, steps := range []string{`is shared a true; is alone a true`, `is shared a true; choose typo || exit`} {
		out, err := runSteps(t, steps)
		if err == nil || strings.Contains(out, "passed") {
			t.Errorf("%s: %v, want an error before any step\n%s", steps, err, out)
		}
	}
}

func TestTheSummaryAddsUpCPUTime(t *testing.T) {
	out, err := runSteps(t, `is shared a true; is shared b true; run_lane() { :; }
		echo 1 0 0 50 7 >$run/a/result; echo 1 0 0 20 30 >$run/b/result`)
	if err != nil || !regexp.MustCompile(`\ntotal +\d+ +37 `).MatchString(out) {
		t.Errorf("%v, want 37 CPU seconds\n%s", err, out)
	}
}

func TestAStepThatPassesShowsItsRetries(t *testing.T) {
	const retry = "retrying a wall-clock test: TestExits"
	out, err := runSteps(t, "is shared a 'echo "+retry+"'; is shared b true")
	if err != nil || !strings.Contains(out, retry) {
		t.Errorf("%v, want a pass with its retry\n%s", err, out)
	}
}

func TestTheSummaryRepeatsWhatFailed(t *testing.T) {
	for _, cause := range []string{"FAIL the cause", "a cause without a keyword"} {
		out, err := runSteps(t, "is alone a 'echo "+cause+"; false'")
		_, summary, _ := strings.Cut(out, "\ntotal ")
		if err == nil || !strings.Contains(summary, cause) {
			t.Errorf("%v, want a failure with its cause\n%s", err, out)
		}
	}
}

func TestANodeInTheHomeFailsTheRun(t *testing.T) {
	home := t.TempDir()
	for _, c := range []struct {
		step  string
		fails bool
	}{
		{`mkdir -p ~/.local/state/ticketing/node-1`, true},
		{`echo '{"starts":1}' >~/.local/state/ticketing/node-1/single.json`, true},
		{`echo '{"starts":1,"reserved":9}' >~/.local/state/ticketing/node-1/single.json`, false}, // the caller's own node runs
		{`echo '{"starts":2}' >~/.local/state/ticketing/node-1/single.json`, true},
	} {
		out, err := runSteps(t, `is alone a "$STEP"`, "HOME="+home, "STEP="+c.step)
		if (err != nil) != c.fails || strings.Contains(out, "ticketing/node-1") != c.fails {
			t.Errorf("%s: %v\n%s", c.step, err, out)
		}
	}
}

func TestAReleaseRunContinuesOnItsCommit(t *testing.T) {
	if _, err := exec.LookPath("git"); err != nil {
		t.Skip("needs Git")
	}
	const steps = `cd "$CLONE"; top=$$; commit() { git -c user.name=t -c user.email=t@example.com commit -q --allow-empty -m "$1"; }
		is first setup 'echo ran:setup'; is alone a 'echo ran:a'; is alone b "echo ran:b; $B"; is alone c 'echo ran:c'
		eval "$BEFORE"; start_record default || exit; drop_passed`
	env := []string{"CLONE=" + t.TempDir(), "GIT_CONFIG_GLOBAL=" + os.DevNull}
	for _, c := range []struct {
		name, before, b, ran string
		passes               bool
	}{
		{"interrupted", "git init -q; commit one", "kill -TERM $top; tail -f /dev/null", "setup a b", false},
		{"a step fails", "", "false", "setup b c", false},
		{"a step skips", "", "exit 77", "setup b", false},
		{"the tree changes under a step", "", "touch file", "setup b", false},
		{"a changed tree", "", "true", "", false},
		{"the last step passes", "rm file", "true", "setup b", true},
		{"nothing is left", "", "false", "setup", true},
		{"a step fails after it has passed", "drop_passed() { choose b; }", "false", "setup b", false},
		{"that step runs again", "", "true", "setup b", true},
		{"another commit", "commit two", "true", "setup a b c", true},
	} {
		out, err := runSteps(t, steps, append(env, "BEFORE="+c.before, "B="+c.b)...)
		var ran []string
		for _, match := range regexp.MustCompile(`(?m)^ran:(\w+)`).FindAllStringSubmatch(out, -1) {
			ran = append(ran, match[1])
		}
		// An interrupt may end the copy of a step's output before that has shown the step's line.
		got := strings.Join(ran, " ")
		if c.name == "interrupted" && got == "setup a" {
			got += " b"
		}
		if got != c.ran || (err == nil) != c.passes {
			t.Fatalf("%s: %v; ran %q, want %q\n%s", c.name, err, got, c.ran, out)
		}
	}
}

// A step with a mistyped tier would land untested, and one without a function would fail only before a release.
func TestEveryStepIsWellFormed(t *testing.T) {
	list, err := exec.CommandContext(t.Context(), "scripts/test", "--list").Output()
	if err != nil {
		t.Fatalf("%v\n%s", err, list)
	}
	definitions := readText(t, "scripts/steps.sh")
	form := regexp.MustCompile(`^(\S+) +(short|landing|release) +(first|shared|alone)\n`)
	for line := range strings.Lines(string(list)) {
		match := form.FindStringSubmatch(line)
		if match == nil || !strings.Contains(definitions, "\nstep_"+match[1]+"() ") {
			t.Errorf("this step lacks a tier, a lane or a function: %s", line)
		}
	}
}
