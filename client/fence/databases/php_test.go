package databases

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/client/fence"
	"github.com/ticketing-go/ticketing/internal/testkit/markdown"
)

const repositoryRoot = "../../.."

// phpBlock returns a named code block of the PHP package's manual.
func phpBlock(t *testing.T, name string) string {
	page, err := markdown.Read(filepath.Join(repositoryRoot, "php/README.md"))
	must(t, err)
	code, err := page.Named(name)
	must(t, err)
	return code
}

// newPHPProject returns a directory whose vendor/autoload.php loads the package from the checkout.
func newPHPProject(t *testing.T) project {
	entry, err := filepath.Abs(filepath.Join(repositoryRoot, "php/fence.php"))
	must(t, err)
	p := project(t.TempDir())
	must(t, os.Mkdir(p.path("vendor"), 0o700))
	must(t, os.Symlink(entry, p.path("vendor/autoload.php")))
	return p
}

// forEachPHPShop runs a test with a node, on PostgreSQL and on MariaDB.
func forEachPHPShop(t *testing.T, test func(*testing.T, recipe)) {
	server := buildServer(t)
	for _, d := range all {
		if d.name != "PostgreSQL" && d.name != "MariaDB" {
			continue
		}
		t.Run(d.name, func(t *testing.T) {
			t.Parallel()
			skipWithout(t, "php", "--ri", "curl")
			skipWithout(t, "php", "--ri", map[*fence.Dialect]string{fence.PostgreSQL: "pdo_pgsql", fence.MySQL: "pdo_mysql"}[d.dialect])
			source := d.open(t)
			node, err := daemon.StartProduct(daemon.Options{Bin: server, HTTP: true})
			must(t, err)
			t.Cleanup(node.Kill)
			env := []string{"DATABASE_DSN=" + pdoSource(t, d.dialect, source), "TICKETING_URL=http://" + node.HTTP}
			test(t, recipe{db: open(t, d.driver, source), fence: d.dialect, env: env})
		})
	}
}

func TestPHPJourneys(t *testing.T) {
	t.Parallel()
	const noHolder = "the fence needs a holder, or an array of them"
	forEachPHPShop(t, func(t *testing.T, r recipe) {
		for _, journey := range []struct {
			name, want string
			sales      int
		}{
			{"loss after a commit", "sold", 1},
			{"loss after a later rollback", "lease_lost", 1},
			{"stored cart", "expired: a stored cart has no lease; store its ID, and call findCart", 0},
			{"renewed stored cart", "sold", 1},
			{"group", "sold", 1},
			{"bad cart in a group", "stale; stale; expired; " + noHolder + "; " + noHolder, 0},
			{"nested fence", "(to fence several holders, pass them as one array)", 0},
			{"persistent connection", "the fence needs a connection that is not persistent: turn PDO::ATTR_PERSISTENT off", 0},
			{"narrow column", "ticketing_fence.token is too small for this token, then sold", 1},
		} {
			t.Run(journey.name, func(t *testing.T) {
				prepare(t, r.db, r.fence)
				got, err := start(t, r.command(t, []string{"php", "testdata/journeys.php"}, journey.name))()
				sales := number(t, r.db, "SELECT count(*) FROM sales")
				if got != journey.want || sales != journey.sales || err != nil {
					t.Errorf("got %q, %d sales and %v; want %q and %d", got, sales, err, journey.want, journey.sales)
				}
			})
		}
	})
}

// packageParts checks that Composer finds the test server, and that only a shop which loads the verifier is affected by it.
const packageParts = `<?php
$_SERVER['HTTP_TICKETING_ENTRY'] = 'staff';
require __DIR__ . '/vendor/autoload.php';
class_exists(Ticketing\Testing\Server::class) || exit(1);
echo $_SERVER['HTTP_TICKETING_ENTRY'], ' ';
require __DIR__ . '/vendor/ticketing-go/ticketing/php/signature.php';
echo Ticketing\Signature\entry();
`

// TestPHPManual follows the manual outside the checkout: it installs the package, creates the tables, and sells a seat.
func TestPHPManual(t *testing.T) {
	t.Parallel()
	skipWithout(t, "sh", "-c", "command -v composer && command -v git && php --ri zip")
	forEachPHPShop(t, func(t *testing.T, r recipe) {
		method := map[*fence.Dialect]string{fence.PostgreSQL: "archive", fence.MySQL: "git"}[r.fence]
		p := installWithComposer(t, method)
		p.save(t, "parts.php", packageParts)
		if got := output(t, "php", p.path("parts.php")); string(got) != "staff open" {
			t.Errorf("the entry before and after loading the verifier is %q", got)
		}
		p.save(t, "sell.php", phpBlock(t, "sale"))
		r.sellOnPrintedTables(t, "php", p.path("sell.php"))
	})
}

// The manual's examples for frameworks are fragments. Each becomes a program that sells a seat.
func TestPHPManualForFrameworks(t *testing.T) {
	t.Parallel()
	skipWithout(t, "php", "-r", "require 'Illuminate/Database/autoload.php'; require 'Doctrine/ORM/autoload.php';")
	forEachPHPShop(t, func(t *testing.T, r recipe) {
		for _, framework := range []string{"Laravel", "Doctrine"} {
			t.Run(framework, func(t *testing.T) {
				p := newPHPProject(t)
				program := readFile(t, "testdata/frameworks/printed-"+framework+".php.tmpl")
				p.save(t, "sell.php", program+phpBlock(t, framework)+"echo $result;\n")
				r.sellOnPrintedTables(t, "php", p.path("sell.php"))
			})
		}
		if r.fence == fence.PostgreSQL {
			execAll(t, r.db, "CREATE ROLE shop", phpBlock(t, "idle"), "DROP ROLE shop")
		}
	})
}

// snapshotScript commits the files of the package in a new repository, so that git installs them as they are in the checkout.
const snapshotScript = `
git init -q -b main "$CLONE"
cp -R "$ROOT/composer.json" "$ROOT/LICENSE" "$ROOT/.gitattributes" "$ROOT/php" "$CLONE"
git -C "$CLONE" add .
git -C "$CLONE" -c user.name=test -c user.email=test@example.com commit -qm test
`

// installWithComposer runs a procedure of the manual in a project that cannot reach Packagist.
func installWithComposer(t *testing.T, method string) project {
	root, err := filepath.Abs(repositoryRoot)
	must(t, err)
	clone, script := root, phpBlock(t, method)
	if method == "git" {
		clone, script = filepath.Join(t.TempDir(), "clone"), snapshotScript+script
	}
	p := project(t.TempDir())
	p.save(t, "composer.json", `{"repositories": {"packagist.org": false}}`)
	cmd := exec.CommandContext(t.Context(), "sh", "-ec", script)
	cmd.Dir = string(p)
	cmd.Env = append(cmd.Environ(), "ROOT="+root, "CLONE="+clone, "HOME="+t.TempDir(), "COMPOSER_HOME="+t.TempDir(),
		"COMPOSER_CACHE_DIR="+t.TempDir(), "COMPOSER_ALLOW_SUPERUSER=1", "COMPOSER_NO_INTERACTION=1", "COMPOSER_NO_AUDIT=1", "GIT_ALLOW_PROTOCOL=file")
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	if method == "archive" {
		expectOnlyThePackage(t, p.path("vendor/ticketing-go/ticketing"))
	}
	return p
}

func expectOnlyThePackage(t *testing.T, dir string) {
	for folder, want := range map[string][]string{
		".":   {"LICENSE", "composer.json", "php"},
		"php": {"README.md", "fence.php", "hold.php", "signature.php", "src"},
	} {
		entries, err := os.ReadDir(filepath.Join(dir, folder))
		must(t, err)
		var names []string
		for _, entry := range entries {
			names = append(names, entry.Name())
		}
		if !slices.Equal(names, want) {
			t.Errorf("the folder %s of the archive has %q, want %q", folder, names, want)
		}
	}
}

// sellOnPrintedTables sells a seat once. It then makes the seat look free, as work outside the fence might, and tries again.
func (r recipe) sellOnPrintedTables(t *testing.T, program ...string) {
	tables := phpBlock(t, "tables")
	if r.fence == fence.MySQL {
		tables = strings.ReplaceAll(tables, "bytea", "varbinary(128)")
	}
	execAll(t, r.db, "DROP TABLE IF EXISTS ticketing_fence, seats, orders")
	execAll(t, r.db, strings.Split(strings.TrimSpace(tables), "\n")...)
	for _, buyer := range []struct{ id, want string }{{"1", "sold"}, {"2", "taken"}} {
		got, err := start(t, r.command(t, program, "seat-12", buyer.id))()
		if got != buyer.want || err != nil {
			t.Errorf("buyer %s: got %q and %v, want %q", buyer.id, got, err, buyer.want)
		}
	}
	if got := number(t, r.db, "SELECT buyer FROM seats"); got != 1 {
		t.Errorf("the seat belongs to buyer %d", got)
	}
	if number(t, r.db, "SELECT count(*) FROM ticketing_fence WHERE name = 'seat-12'") != 1 {
		t.Error("the fence has no row for the seat")
	}

	execAll(t, r.db, "UPDATE seats SET buyer = NULL")
	got, err := start(t, r.command(t, program, "seat-12", "3"))()
	if taken, _ := sold(r.db); taken || err == nil || !strings.Contains(got, "SQLSTATE[23") {
		t.Errorf("a second order: sold = %v, error = %v: %s", taken, err, got)
	}
	if number(t, r.db, "SELECT count(*) FROM orders") != 1 || number(t, r.db, "SELECT buyer FROM orders") != 1 {
		t.Error("the first buyer does not have the only order")
	}
}
