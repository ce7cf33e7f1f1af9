package nodejs

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/internal/testkit/markdown"
)

func TestServersForTests(t *testing.T) {
	t.Parallel()
	server := buildServer(t)
	name := func(s *shop) { s.Env = append(s.Env, "TICKETINGD="+server) }
	runCases(t, "testdata/servers.mjs", []programCase{
		{name: "servers of their own", prepare: name, want: "true false true"},
		{name: "semaphores", prepare: name, want: "unavailable invalid"},
		{name: "expiry", prepare: name, want: "expired free held not_found\nnot_found seat-12"},
		{name: "wrong programs", want: "invalid true invalid true"},
		{name: "killed test", prepare: name, want: "127.0.0.1"},
	})
}

// TestVitest runs the manual's tests, with the server on PATH.
func TestVitest(t *testing.T) {
	t.Parallel()
	server := buildServer(t)
	vitest, modules := npmTool(t, "vitest", "vitest")
	page, err := markdown.Read("README.md")
	must(t, err)
	code, err := page.Named("vitest")
	must(t, err)
	dir := newProject(t)
	must(t, os.Symlink(filepath.Join(modules, "vitest"), filepath.Join(dir, "node_modules", "vitest")))
	must(t, os.WriteFile(filepath.Join(dir, "shop.test.ts"), []byte(code), 0o600))

	s := newShop(t)
	s.Env = []string{"PATH=" + filepath.Dir(server) + ":" + os.Getenv("PATH"), "HOME=" + dir, "NO_COLOR=1"}
	out, log := s.Run(vitest, "run", "--root", dir, "--testTimeout=60000", "--hookTimeout=60000")
	if !strings.Contains(out, "2 passed (2)") {
		t.Errorf("Vitest printed\n%s%s", out, log)
	}
}
