// Package shop_test runs the example shop as a program: in a browser, on a cluster, on PostgreSQL, and from a copy of its folder.
// The tests that a copy can run are in examples/shop.
package shop_test

import (
	"context"
	"crypto/rand"
	"database/sql"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	_ "github.com/jackc/pgx/v5/stdlib"
	_ "modernc.org/sqlite"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/bench/daemon/fleet"
	"github.com/ticketing-go/ticketing/client/reservation"
	"github.com/ticketing-go/ticketing/internal/testkit/testenv"
)

const (
	patience = 3 * time.Minute
	saleName = "concert"
	example  = "examples/shop"
)

// programs is a directory for what the tests build.
var programs string

// TestMain moves to the root of the repository, because this module lacks the server's dependencies.
func TestMain(m *testing.M) {
	testenv.Clear()
	err := os.Chdir("../..")
	if err != nil {
		panic(err)
	}
	programs, err = os.MkdirTemp("", "shop-tests-")
	if err != nil {
		panic(err)
	}
	defer os.RemoveAll(programs)
	m.Run()
}

var buildServer = sync.OnceValues(func() (string, error) { return daemon.Build(context.Background(), daemon.Product, programs) })

var buildShop = sync.OnceValues(func() (string, error) {
	shop := filepath.Join(programs, "shop")
	output, err := exec.Command("go", "build", "-C", example, "-o", shop, ".").CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("build the shop: %w\n%s", err, output)
	}
	return shop, nil
})

func program(t testing.TB, build func() (string, error)) string {
	t.Helper()
	path, err := build()
	must(t, err)
	return path
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func eventually(t testing.TB, what string, done func() bool) {
	t.Helper()
	for deadline := time.Now().Add(patience); !done(); <-time.After(50 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("timed out waiting for %s", what)
		}
	}
}

// A deployment is a cluster and a database, and a test's own access to both.
type deployment struct {
	t            testing.TB
	cluster      *fleet.Fleet
	reservations *reservation.Client
	operator     *reservation.Admin
	db           *sql.DB  // has tables once a web server has started
	args, env    []string // lead a web server to the deployment
}

func sqliteFile(t testing.TB) string { return filepath.Join(t.TempDir(), "db") }

func deploy(t testing.TB, nodes int, database string) *deployment {
	t.Helper()
	adminToken := rand.Text()
	cluster, err := fleet.New(fleet.Options{Bin: program(t, buildServer), Nodes: nodes, Dir: t.TempDir(), HTTP: true, Env: []string{"ADMIN_TOKEN=" + adminToken}})
	must(t, err)
	t.Cleanup(cluster.Kill)
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	must(t, cluster.Start(ctx))

	var api, admin string
	for _, node := range cluster.Nodes {
		api += node.HTTP + ","
		admin += node.Admin + ","
	}
	d := &deployment{t: t, cluster: cluster, db: openDatabase(t, database)}
	d.args = []string{"-ticketing", api, "-admin", admin, "-database", database}
	d.env = []string{"TICKETING_CLIENT_TOKEN=" + cluster.Token, "TICKETING_ADMIN_TOKEN=" + adminToken}
	d.reservations, err = reservation.New(api, reservation.Options{Token: cluster.Token, RetryFor: patience})
	must(t, err)
	d.operator, err = reservation.NewAdmin(admin, reservation.Options{Token: adminToken, RetryFor: patience})
	must(t, err)
	return d
}

func openDatabase(t testing.TB, source string) *sql.DB {
	driver := "pgx"
	if !strings.Contains(source, "://") {
		driver = "sqlite"
		source += "?_pragma=busy_timeout(10000)"
	}
	db, err := sql.Open(driver, source)
	must(t, err)
	t.Cleanup(func() { db.Close() })
	return db
}

func (d *deployment) queryNumber(query string, args ...any) (n int) {
	d.t.Helper()
	must(d.t, d.db.QueryRowContext(d.t.Context(), query, args...).Scan(&n))
	return n
}

func (d *deployment) standingLeft() int {
	return d.queryNumber(`SELECT units FROM standing_stock WHERE sale = $1`, saleName)
}

func (d *deployment) soldSeats() (seats []int) {
	rows, err := d.db.QueryContext(d.t.Context(), `SELECT seat FROM tickets WHERE sale = $1 ORDER BY seat`, saleName)
	must(d.t, err)
	defer rows.Close()
	for rows.Next() {
		var seat int
		must(d.t, rows.Scan(&seat))
		seats = append(seats, seat)
	}
	must(d.t, rows.Err())
	return seats
}

func (d *deployment) killLeader() {
	d.t.Helper()
	var leader *fleet.Node
	eventually(d.t, "a leader", func() bool { leader = d.cluster.Leader(); return leader != nil })
	leader.Kill()
}

func (d *deployment) webServer(flags string) (url string, p *daemon.Process) {
	d.t.Helper()
	p = d.launch(flags)
	return awaitShop(d.t, p), p
}

func (d *deployment) launch(flags string) *daemon.Process {
	d.t.Helper()
	return launchShop(d.t, daemon.Options{Bin: program(d.t, buildShop), Args: append(strings.Fields(flags), d.args...), Env: d.env})
}

func launchShop(t testing.TB, o daemon.Options) *daemon.Process {
	t.Helper()
	o.Args = append(o.Args, "-listen", "127.0.0.1:0")
	p, err := daemon.Start(o)
	must(t, err)
	t.Cleanup(func() {
		p.Stop()
		if t.Failed() {
			t.Logf("web server:\n%.3000s", p.Log())
		}
	})
	return p
}

// awaitShop returns the URL of a web server, once it listens.
func awaitShop(t testing.TB, p *daemon.Process) string {
	t.Helper()
	var match []string
	eventually(t, "the web server", func() bool {
		must(t, p.EndedByItself())
		match = regexp.MustCompile(`Shop: +(\S+)\n`).FindStringSubmatch(p.Log())
		return match != nil
	})
	return match[1]
}

// awaitRefusal returns what a web server prints that must not start.
func awaitRefusal(t testing.TB, p *daemon.Process) string {
	t.Helper()
	eventually(t, "the web server's exit", func() bool {
		if strings.Contains(p.Log(), "Shop: ") {
			t.Fatal("the shop has started")
		}
		return p.EndedByItself() != nil
	})
	return p.Log()
}
