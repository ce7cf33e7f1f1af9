package databases

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/client/fence"
	"github.com/ticketing-go/ticketing/internal/testkit/markdown"
)

// nodeBlock returns a named code block of the Node.js manual.
func nodeBlock(t *testing.T, name string) string {
	page, err := markdown.Read(filepath.Join(repositoryRoot, "nodejs/README.md"))
	must(t, err)
	code, err := page.Named(name)
	must(t, err)
	return code
}

// installWithNpm returns a project that has installed the package by the manual's commands, "git" or "archive".
// The clone has the working tree's files, so that the test needs no commit.
func installWithNpm(t *testing.T, method string) project {
	p := newNodeProject(t)
	skipWithout(t, "sh", "-c", "command -v npm && command -v git")
	clone := project(t.TempDir())
	for _, folder := range []string{"nodejs", "deploy/gate/verify"} {
		must(t, os.CopyFS(clone.path(folder), os.DirFS(filepath.Join(repositoryRoot, folder))))
	}
	for _, name := range []string{"package.json", "LICENSE", "README.md", "go.mod", ".gitignore", ".gitattributes"} {
		clone.save(t, name, readFile(t, filepath.Join(repositoryRoot, name)))
	}
	clone.run(t, nil, "sh", "-c", "git init -q && git add . && git -c user.name=test -c user.email=test@example.com commit -qm test")
	env := []string{"CLONE=" + string(clone), "npm_config_offline=true", "npm_config_audit=false", "npm_config_cache=" + t.TempDir()}
	p.run(t, env, "sh", "-c", nodeBlock(t, method))
	must(t, os.RemoveAll(string(clone)))
	return p
}

// TestNodeManual follows the manual in a reader's order: it installs the package, creates the tables, and sells a seat.
func TestNodeManual(t *testing.T) {
	t.Parallel()
	source := postgres("postgresql")(t)
	node, err := daemon.StartProduct(daemon.Options{Bin: buildServer(t), HTTP: true})
	must(t, err)
	t.Cleanup(node.Kill)
	r := recipe{db: open(t, "pgx", source), fence: fence.PostgreSQL}
	r.env = []string{"DATABASE_URL=" + source, "TICKETING_URL=http://" + node.HTTP}

	for _, method := range []string{"git", "archive"} {
		t.Run(method, func(t *testing.T) {
			p := installWithNpm(t, method)
			expectOnlyTheNodePackage(t, p.path("node_modules/@ticketing-go/ticketing"))
			p.run(t, nil, "node", "--input-type=module", "-e", `import verify, { entry } from "@ticketing-go/ticketing/gate"`)
			p.save(t, "sell.mjs", nodeBlock(t, "sale"))
			r.sellOnNodeTables(t, "node", p.path("sell.mjs"))
		})
	}

	// The examples for libraries are fragments, which become one program.
	t.Run("TypeScript", func(t *testing.T) {
		p := installWithNpm(t, "archive")
		p.generatePrisma(t)
		libraries := []string{"Drizzle", "Kysely", "Knex", "Prisma", "TypeORM", "postgres.js"}
		program := readFile(t, "testdata/nodejs/printed.mts.tmpl")
		for _, library := range libraries {
			program = strings.Replace(program, "// "+library+"\n", nodeBlock(t, library), 1)
		}
		p.save(t, "sell.mts", program)
		p.save(t, "common.cts", readFile(t, "testdata/nodejs/common.cts.tmpl"))
		p.run(t, nil, "node", "../node_modules/typescript/bin/tsc", "--strict", "--skipLibCheck", "--target", "es2022", "--module", "nodenext",
			"sell.mts", "common.cts")
		for _, library := range libraries {
			t.Run(library, func(t *testing.T) { r.sellOnNodeTables(t, "node", p.path("sell.mjs"), library) })
		}
		t.Run("CommonJS", func(t *testing.T) {
			skipWithout(t, "node", "-e", "process.exit(process.features.require_module ? 0 : 1)")
			r.sellOnNodeTables(t, "node", "--no-warnings", p.path("common.cjs"))
		})
	})
}

// TestNodeCheckout compiles the recipe of the checkout in a project that has installed the package, and lets buyers use it.
func TestNodeCheckout(t *testing.T) {
	t.Parallel()
	p := installWithNpm(t, "archive")
	recipes := filepath.Join(repositoryRoot, "examples/recipes")
	p.save(t, "checkout.mts", readFile(t, filepath.Join(recipes, "checkout.ts")))
	p.run(t, nil, "node", "../node_modules/typescript/bin/tsc", "--strict", "--erasableSyntaxOnly", "--skipLibCheck", "--target", "es2022",
		"--module", "nodenext", "checkout.mts")

	source := postgres("postgresql")(t)
	execAll(t, open(t, "pgx", source), readFile(t, filepath.Join(recipes, "checkout.sql")))
	r := recipe{env: []string{"DATABASE_URL=" + source, "TICKETINGD=" + buildServer(t)}}
	got, err := start(t, r.command(t, []string{"node"}, "testdata/nodejs/checkout.mjs", p.path("checkout.mjs")))()
	if got != "ok" || err != nil {
		t.Errorf("got %v and\n%s", err, got)
	}
}

func expectOnlyTheNodePackage(t *testing.T, dir string) {
	expected := regexp.MustCompile(`^(package\.json|LICENSE|(nodejs/)?README\.md|nodejs/(lib/(fence/)?)?[\w-]+\.(mjs|d\.mts)|deploy/gate/verify/[\w-]+\.(cjs|d\.cts))$`)
	must(t, fs.WalkDir(os.DirFS(dir), ".", func(name string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() && !expected.MatchString(name) {
			t.Errorf("the package contains %s", name)
		}
		return err
	}))
}

// sellOnNodeTables creates the manual's tables, and lets two buyers try for the seat.
func (r recipe) sellOnNodeTables(t *testing.T, program ...string) {
	execAll(t, r.db, "DROP TABLE IF EXISTS ticketing_fence, seats, orders", nodeBlock(t, "tables"))
	for _, buyer := range []struct{ id, want string }{{"1", "sold"}, {"2", "taken"}} {
		got, err := start(t, r.command(t, program, "seat-12", buyer.id))()
		if got != buyer.want || err != nil {
			t.Errorf("buyer %s: got %q and %v, want %q", buyer.id, got, err, buyer.want)
		}
	}
	if got := number(t, r.db, "SELECT count(*) FROM ticketing_fence, seats JOIN orders USING (buyer) WHERE buyer = 1"); got != 1 {
		t.Errorf("%d fenced orders match the first buyer's seat", got)
	}

	// A seat that looks free, as after a write outside the fence, still gets no second order.
	execAll(t, r.db, "UPDATE seats SET buyer = NULL")
	if got, _ := start(t, r.command(t, program, "seat-12", "3"))(); got != "taken" && !strings.Contains(got, "orders_pkey") {
		t.Errorf("the third buyer gets %q", got)
	}
	if got := number(t, r.db, "SELECT sum(buyer) FROM orders"); got != 1 {
		t.Errorf("the numbers of the buyers with orders add up to %d", got)
	}
}
