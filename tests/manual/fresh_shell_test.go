package manual_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/internal/testkit/markdown"
)

// sessions are the tutorials, which a reader follows in one shell and on no real data.
var sessions = []string{"GETTING-STARTED.md", "SALES.md", "SELLING.md"}

var (
	singleQuoted = regexp.MustCompile(`'[^'\n]*'`)
	variableUse  = regexp.MustCompile(`\$\{?([A-Za-z_]\w*)(:[?-])?`)
	// A substitution's failure is noticed only if it is a command's whole assignment.
	wholeAssignment = regexp.MustCompile(`(?m)^\s*\w+=\$\(.*\)( &&)?$`)
	substitution    = regexp.MustCompile(`[$<]\((\w+)`)
	secretsFunction = regexp.MustCompile(`\b(get_secret|set_secret|deliver|restart_gates)\b`)
)

// missingValue returns the first part of a block that can be missing in a fresh shell without
// stopping it, or "".
func missingValue(code string) string {
	code = singleQuoted.ReplaceAllString(code, "''")
	for _, at := range variableUse.FindAllStringSubmatchIndex(code, -1) {
		name, isGuarded := code[at[2]:at[3]], at[4] >= 0
		defined := regexp.MustCompile(`\b` + name + `(=| in |:\?)`)
		if !isGuarded && !defined.MatchString("PWD= PATH= HOME= "+code[:at[0]]) {
			return "$" + name
		}
	}
	for _, found := range substitution.FindAllStringSubmatch(wholeAssignment.ReplaceAllString(code, ""), -1) {
		if !slices.Contains([]string{"date", "echo", "mktemp"}, found[1]) {
			return found[0]
		}
	}
	if !strings.HasPrefix(code, ". deploy/secrets.sh") {
		return secretsFunction.FindString(code)
	}
	return ""
}

func TestProceduresStopWhenAValueIsMissing(t *testing.T) {
	for path, procedures := range allProcedures(t) {
		for _, code := range procedures {
			if value := missingValue(code); value != "" && !slices.Contains(sessions, path) {
				t.Errorf("%s: this goes on without the value of %s:\n%s", path, value, code)
			}
		}
	}
}

func TestMissingValue(t *testing.T) {
	for code, want := range map[string]string{
		"recover - $new":                  "$new",
		`store "$(fetch)"`:                "$(fetch",
		"TOKEN=$(fetch) backup":           "$(fetch",
		"export TOKEN=$(fetch)":           "$(fetch",
		"create <(openssl rand)":          "<(openssl",
		"set_secret a b c":                "set_secret",
		"a=$(fetch) &&\n  store $a '$b'":  "",
		`check "${file:?}" && send $file`: "",
	} {
		if got := missingValue(code); got != want {
			t.Errorf("%q: got %q, want %q", code, got, want)
		}
	}
}

// fakeKubectl records each change in $changes. It fails for the verb in $fails, and `get` prints $got.
const fakeKubectl = `sleep() { :; }
kubectl() {
  case $1 in
  "$fails") return 1 ;;
  "$fails_next") fails_next= && return 1 ;;
  get) printf %s "$got" ;;
  patch) cat >>"$changes" ;;
  esac
}
`

// The blocks that can destroy something run here with the faults that a real cluster does not have on demand.
func TestKubernetesBlocksChangeNothingAfterAFault(t *testing.T) {
	page, err := markdown.Read("KUBERNETES.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		block, setting string
		succeeds       bool
	}{
		{"remove-client-token", "got=token", true},
		{"remove-client-token", "got=' '", false},
		{"remove-client-token", "fails=get", false},
		{"add-client-token", "fails=get", false},
		{"rotate-gate-secret", "got=", false},
		{"rotate-gate-secret", "got=old", true},
		{"rotate-gate-secret", "got=old fails_next=annotate", true}, // a pod of the last restart has just gone
		{"rotate-gate-secret", "got=new,old", false},
		{"drop-gate-secret", "got=new,old; ticketing() { echo 'ok    signature'; }", true},
		{"drop-gate-secret", "got=new,old; ticketing() { echo 'warn  signature'; }", false},
		{"drop-gate-secret", "fails=get; ticketing() { echo 'ok    signature'; }", false},
		{"rotate-tokens", "openssl() { false; }", false},
		{"restore-gate-secret", "echo secret >gate-secret", true},
		{"restore-gate-secret", "echo >gate-secret", false},
		{"restore-gate-secret", "", false},
	} {
		i := slices.IndexFunc(page.Blocks, func(b markdown.Block) bool {
			_, found := b.Options[c.block]
			return found
		})
		dir := t.TempDir()
		script := `ln -s "$PWD/../deploy" "$0" && cd "$0" && changes=changes` + "\n" + fakeKubectl + c.setting + "\n" + page.Blocks[i].Code
		out, err := exec.CommandContext(t.Context(), "bash", "-c", script, dir).CombinedOutput()
		changes, _ := os.ReadFile(filepath.Join(dir, "changes"))
		if (err == nil) != c.succeeds || (len(changes) > 0) != c.succeeds {
			t.Errorf("%s with %s: got %v and the changes %q: %s", c.block, c.setting, err, changes, out)
		}
	}
}

// The fake prints what kubectl does if a template fails.
func TestAMistypedKeyPrintsNoSecret(t *testing.T) {
	const script = `. ../deploy/secrets.sh
kubectl() { echo 'raw data was: {"data":{"admin-token":"c2VjcmV0"}}'; return 1; }
get_secret ticketing admin_token`
	out, err := exec.CommandContext(t.Context(), "bash", "-c", script).CombinedOutput()
	if err == nil || strings.Contains(string(out), "c2VjcmV0") || !strings.Contains(string(out), "admin_token") {
		t.Errorf("got %v: %s; want a failure that names the key and shows no value", err, out)
	}
}
