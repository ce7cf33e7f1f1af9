package nodejs

import (
	"cmp"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/internal/testkit/slow"
)

var rewrite = flag.Bool("rewrite", false, "generate the declarations from the comments of the source")

const needsPackages = "needs the npm packages that `scripts/test node-php` installs"

// npmModules returns the node_modules that scripts/test installs into a folder of its tools.
func npmModules(folder string) string {
	tools := cmp.Or(os.Getenv("TICKETING_TOOLS"), filepath.Join(os.TempDir(), "ticketing-tools"))
	return filepath.Join(tools, folder, "node_modules")
}

// npmTool returns the path of a program that scripts/test installs into a folder of its tools, and that of its node_modules.
func npmTool(t *testing.T, folder, name string) (program, modules string) {
	modules = npmModules(folder)
	program, err := exec.LookPath(filepath.Join(modules, ".bin", name))
	if err != nil {
		t.Skip(needsPackages)
	}
	return program, modules
}

// tsc runs the TypeScript compiler in a directory.
func tsc(t *testing.T, dir string, args ...string) { tscOf(t, "recipe-types", dir, args...) }

func tscOf(t *testing.T, folder, dir string, args ...string) {
	compiler, modules := npmTool(t, folder, "tsc")
	cmd := exec.CommandContext(t.Context(), compiler, "--strict", "--target", "es2022", "--lib", "es2022", "--typeRoots", filepath.Join(modules, "@types"))
	cmd.Args = append(cmd.Args, "--types", "node")
	cmd.Args = append(cmd.Args, args...)
	cmd.Dir = dir
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
}

func TestDeclarationsMatchTheSource(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	dir := t.TempDir()
	for _, folder := range []string{"nodejs", "deploy/gate/verify"} {
		must(t, os.CopyFS(filepath.Join(dir, folder), os.DirFS(filepath.Join("..", folder))))
	}
	public := []string{"nodejs/hold.mjs", "nodejs/fence.mjs", "nodejs/testing.mjs", "nodejs/lib/errors.mjs", "deploy/gate/verify/ticketing-signature.cjs"}
	declarationOf := strings.NewReplacer(".mjs", ".d.mts", ".cjs", ".d.cts").Replace
	for _, source := range public {
		// The compiler would prefer a declaration to its source.
		must(t, os.RemoveAll(filepath.Join(dir, declarationOf(source))))
	}
	flags := []string{"--lib", "esnext", "--module", "nodenext", "--allowJs", "--checkJs", "--skipLibCheck", "--declaration", "--emitDeclarationOnly"}
	tscOf(t, "older-types", dir, append(flags, public...)...) // TypeScript 7 writes an invalid declaration for the verifier
	for _, source := range public {
		name := declarationOf(source)
		generated, err := os.ReadFile(filepath.Join(dir, name))
		must(t, err)
		want := "// Generated from the comments of " + filepath.Base(source) + ".\n" + string(generated)
		if *rewrite {
			must(t, os.WriteFile(filepath.Join("..", name), []byte(want), 0o600))
		}
		got, err := os.ReadFile(filepath.Join("..", name))
		must(t, err)
		if string(got) != want {
			t.Errorf("%s is outdated; run TICKETING_SLOW_TESTS=1 go test ./nodejs -run Declarations -rewrite", name)
		}
	}
}

// The second form resolves modules as older CommonJS projects do, without the manifest's exports. TypeScript 7 cannot.
func TestTypeScriptNeedsNoAllowJs(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	program, err := os.ReadFile("testdata/user.mts")
	must(t, err)
	dir := newProject(t)
	must(t, os.WriteFile(filepath.Join(dir, "user.mts"), program, 0o600))
	tsc(t, dir, "--noEmit", "--module", "nodenext", "user.mts")
	tscOf(t, "older-types", dir, "--noEmit", "--skipLibCheck", "--module", "es2022", "--moduleResolution", "node10", "--esModuleInterop", "user.mts")
}
