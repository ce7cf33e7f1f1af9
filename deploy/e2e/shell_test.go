package e2e

import (
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/testkit/markdown"
)

const (
	repository = "../.."

	commandTimeout = 15 * time.Minute
	awaitTimeout   = 5 * time.Minute
)

// shell runs an operator's commands in a directory of its own, which has a copy of deploy/.
type shell struct {
	t       *testing.T
	dir     string
	id      string // a unique name for what the test creates, also in $id
	prelude string // precedes each script
	token   uint64 // the last fencing token that checkGrant saw
}

// named returns a variable that names an engine, and skips the test if it is not set.
func named(t *testing.T, variable string) string {
	t.Helper()
	value := os.Getenv(variable)
	if value == "" {
		t.Skipf("needs %s; run deploy/e2e/run", variable)
	}
	return value
}

func newShell(t *testing.T) *shell {
	t.Helper()
	host := named(t, "TICKETING_TEST_DOCKER_HOST")
	root, err := filepath.Abs(repository)
	if err != nil {
		t.Fatal(err)
	}
	s := &shell{t: t, dir: t.TempDir(), id: "test-" + strings.ToLower(rand.Text()[:8])}
	s.prelude = fmt.Sprintf(`unset DOCKER_CONTEXT "${!HELM_@}"
		export DOCKER_HOST=%q DOCKER_CONFIG=$PWD/docker KUBECONFIG=$PWD/kubeconfig KUBECACHEDIR=$PWD/cache
		repository=%q id=%s image=%s PATH=$PWD:$PATH
		`, host, root, s.id, imageName())
	s.run(`cp -R "$repository/deploy" .`)
	return s
}

func (s *shell) command(ctx context.Context, script string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "bash", "-e", "-o", "pipefail", "-c", s.prelude+script)
	cmd.Dir = s.dir
	cmd.WaitDelay = 10 * time.Second
	return cmd
}

// try returns a script's standard output. Its error includes standard error. It also works in a
// cleanup, when the test's context has ended.
func (s *shell) try(script string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), commandTimeout)
	defer cancel()
	var stderr strings.Builder
	cmd := s.command(ctx, script)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%s\n%w\n%s%s", script, err, out, &stderr)
	}
	return strings.TrimSpace(string(out)), err
}

// run runs scripts in one shell, and ends the test at the first that fails.
func (s *shell) run(scripts ...string) string {
	s.t.Helper()
	out, err := s.try(strings.Join(scripts, "\ntest $? = 0\n")) // -e ignores a failure before &&
	if err != nil {
		s.t.Fatal(err)
	}
	return out
}

// await repeats a script until it succeeds.
func (s *shell) await(script string) string {
	s.t.Helper()
	deadline := time.Now().Add(awaitTimeout)
	for {
		out, err := s.try(script)
		if err == nil {
			return out
		}
		if time.Now().After(deadline) {
			s.t.Fatal(err)
		}
		<-time.After(time.Second)
	}
}

// refuses checks that a script fails for a reason.
func (s *shell) refuses(script, reason string) {
	s.t.Helper()
	if _, err := s.try(script); err == nil || !strings.Contains(strings.TrimPrefix(err.Error(), script), reason) {
		s.t.Fatalf("%s: got %v, want a failure with %q", script, err, reason)
	}
}

// atEnd runs the script remove when the test ends. After a failure, it first logs the output of explain.
func (s *shell) atEnd(explain, remove string) {
	s.t.Cleanup(func() {
		if s.t.Failed() {
			out, _ := s.try("set +e; exec 2>&1\n" + explain)
			s.t.Log(out)
		}
		s.run(remove)
	})
}

func (s *shell) write(name, content string) {
	s.t.Helper()
	if err := os.WriteFile(filepath.Join(s.dir, name), []byte(content), 0o600); err != nil {
		s.t.Fatal(err)
	}
}

// find returns the group of a pattern's first match.
func (s *shell) find(text, pattern string) string {
	s.t.Helper()
	match := regexp.MustCompile("(?m)" + pattern).FindStringSubmatch(text)
	if match == nil {
		s.t.Fatalf("no match of %s in:\n%s", pattern, text)
	}
	return match[1]
}

// checkGrant completes a `ticketing lock` command, and checks that its token exceeds the last one.
func (s *shell) checkGrant(lock string) {
	s.t.Helper()
	out := s.await(lock + " seat-$RANDOM --json -- /ticketing --version 2>&1")
	token, err := strconv.ParseUint(s.find(out, `token": ?"?(\d+)`), 10, 64)
	if err != nil || token <= s.token {
		s.t.Fatalf("the token %d follows %d: %v", token, s.token, err)
	}
	s.token = token
}

func manualBlocks(t *testing.T) (blocks []markdown.Block) {
	t.Helper()
	for _, name := range []string{"KUBERNETES.md", "RECOVERY.md"} {
		page, err := markdown.Read(filepath.Join(repository, "docs", name))
		if err != nil {
			t.Fatal(err)
		}
		blocks = append(blocks, page.Blocks...)
	}
	return blocks
}

// printed returns the manual's code block of that name.
func (s *shell) printed(name string) string {
	s.t.Helper()
	for _, block := range manualBlocks(s.t) {
		if _, ok := block.Options[name]; ok {
			return block.Code
		}
	}
	s.t.Fatalf("the manual has no block %s", name)
	return ""
}

func TestEveryBlockOfTheManualIsUsed(t *testing.T) {
	sources, err := exec.Command("sh", "-c", "cat *_test.go ../../tests/manual/*_test.go").Output()
	if err != nil {
		t.Fatal(err)
	}
	for _, block := range manualBlocks(t) {
		if len(block.Options) == 0 && block.Language != "text" {
			t.Errorf("this block has no name:\n%s", block.Code)
		}
		for name := range block.Options {
			use := regexp.MustCompile(`(printed\(|namedBlock\(t, "[\w./-]+\.md", )"` + regexp.QuoteMeta(name) + `"\)`)
			if !use.Match(sources) {
				t.Errorf("no test uses the block %s", name)
			}
		}
	}
}
