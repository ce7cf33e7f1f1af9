package scripts_test

import (
	"fmt"
	"os/exec"
	"testing"
)

func TestOnlyListedTestsAreRetried(t *testing.T) {
	const module = "github.com/ticketing-go/ticketing/"
	test := func(name string) string {
		return fmt.Sprintf(`{"Action":"fail","Package":"%sp","Test":%q}`+"\n", module, name)
	}
	pkg := func(name string) string { return fmt.Sprintf(`{"Action":"fail","Package":%q}`+"\n", module+name) }
	listed := test("TestListed/case") + test("TestListed") + pkg("p")
	for _, c := range []struct {
		name, output, events, retry string
		pass                        bool
	}{
		{"listed", "", listed, "true", true},
		{"fails again", "", listed, "false", false},
		{"not listed", "", test("TestOther") + listed, "true", false},
		{"package without a failed test", "", listed + pkg("q"), "true", false},
		{"no failure recorded", "", "", "true", false},
		{"data race", "WARNING: DATA RACE", listed, "true", false},
		{"broken invariant", "locktable: invariant broken: two holders", listed, "true", false},
		{"crash", "fatal error: concurrent map writes", listed, "true", false},
	} {
		const script = `. scripts/retry.sh; wall_clock_tests=("p TestListed"); go() { "$0"; }
			echo "$1" >"$3/output"; echo "$2" >"$3/events"; retry_wall_clock "$3/output" "$3/events"`
		out, err := exec.Command("bash", "-c", script, c.retry, c.output, c.events, t.TempDir()).CombinedOutput()
		if pass := err == nil; pass != c.pass {
			t.Errorf("%s: passed = %v, want %v\n%s", c.name, pass, c.pass, out)
		}
	}
}

func TestAtMostTenTestsAreRetried(t *testing.T) {
	if err := exec.Command("bash", "-c", `. scripts/retry.sh; [ ${#wall_clock_tests[@]} -le 8 ]`).Run(); err != nil {
		t.Errorf("scripts/retry.sh and the Ruby suite's two make more than ten tests: %v", err)
	}
}
