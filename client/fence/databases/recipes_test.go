package databases

import (
	"bufio"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-sql-driver/mysql"
	_ "gorm.io/driver/mysql" // these keep the modules of the GORM recipe in go.mod
	_ "gorm.io/driver/postgres"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/client/fence"
	"github.com/ticketing-go/ticketing/client/reservation"
	"github.com/ticketing-go/ticketing/internal/testkit/markdown"
)

const recipesDir = "../../../examples/recipes"

// gormForMySQL makes the changes that the page prescribes.
var gormForMySQL = strings.NewReplacer("postgres", "mysql", "fence.PostgreSQL", "fence.MySQL")

// recipe is one program of the recipes, set up for one database.
type recipe struct {
	sell   []string // the command of the program
	fenced []string // the command that calls the recipe's fence with a given holder, or nil if that is the Go client's
	env    []string
	db     *sql.DB
	fence  *fence.Dialect
}

func TestRecipes(t *testing.T) {
	gorm, err := os.ReadFile(filepath.Join(recipesDir, "gorm.go"))
	must(t, err)
	programs := []markdown.Block{
		{Language: "js", Code: nodeBlock(t, "sale")},
		{Language: "php", Code: phpBlock(t, "sale")},
		{Language: "go", Code: string(gorm)},
	}
	server := buildServer(t)
	for _, d := range all {
		if d.dialect == fence.SQLite || d.name == "PostgreSQL 18" { // one version of each server is enough
			continue
		}
		t.Run(d.name, func(t *testing.T) {
			t.Parallel()
			source := d.open(t)
			db := open(t, d.driver, source)
			for _, block := range programs {
				if block.Language == "js" && d.dialect != fence.PostgreSQL {
					continue
				}
				t.Run(block.Language, func(t *testing.T) {
					r := installRecipe(t, block, d.dialect)
					r.db, r.fence = db, d.dialect
					r.env = []string{"DATABASE_URL=" + source, "DATABASE_DSN=" + pdoSource(t, d.dialect, source), "no_proxy=127.0.0.1"}
					t.Run("sale", func(t *testing.T) { r.testSale(t, server) })
					t.Run("failed release", func(t *testing.T) { r.testFailedRelease(t, server) })
					if d.dialect == fence.PostgreSQL {
						t.Run("lagging replica", func(t *testing.T) { r.testLaggingReplica(t, server, source) })
					}
					if r.fenced != nil {
						t.Run("outcomes", r.testOutcomes)
						t.Run("frozen holder", r.testFrozen)
						t.Run("lock order", r.testLockOrder)
						t.Run("older snapshot of a client", r.testSnapshot)
					}
				})
			}
		})
	}
}

// installRecipe follows the page's instructions in an empty directory.
func installRecipe(t *testing.T, block markdown.Block, d *fence.Dialect) recipe {
	dir := t.TempDir()
	save := func(name, code string) string {
		must(t, os.WriteFile(filepath.Join(dir, name), []byte(code), 0o600))
		return filepath.Join(dir, name)
	}
	switch block.Language {
	case "js":
		p := installWithNpm(t, "archive")
		p.save(t, "sell.mjs", block.Code)
		return recipe{sell: []string{"node", p.path("sell.mjs")}, fenced: []string{"node", "testdata/fenced.mjs"}}
	case "php":
		skipWithout(t, "php", "--ri", "curl")
		skipWithout(t, "php", "--ri", map[*fence.Dialect]string{fence.PostgreSQL: "pdo_pgsql", fence.MySQL: "pdo_mysql"}[d])
		p := newPHPProject(t)
		p.save(t, "sell.php", block.Code)
		return recipe{sell: []string{"php", p.path("sell.php")}, fenced: []string{"php", "testdata/fenced.php"}}
	}
	if d == fence.MySQL {
		block.Code = gormForMySQL.Replace(block.Code)
	}
	output(t, "go", "build", "-o", filepath.Join(dir, "sell"), save("sell.go", block.Code))
	return recipe{sell: []string{filepath.Join(dir, "sell")}}
}

func skipWithout(t *testing.T, probe ...string) {
	t.Helper()
	if exec.CommandContext(t.Context(), probe[0], probe[1:]...).Run() != nil {
		t.Skipf("not installed: %q fails", probe)
	}
}

func pdoSource(t *testing.T, d *fence.Dialect, source string) string {
	host, port, _ := strings.Cut(loopbackAddress.FindString(source), ":")
	if d == fence.PostgreSQL {
		return fmt.Sprintf("pgsql:host=%s;port=%s;dbname=postgres;user=postgres", host, port)
	}
	config, err := mysql.ParseDSN(source)
	must(t, err)
	return fmt.Sprintf("mysql:host=%s;port=%s;dbname=%s;user=%s", host, port, config.DBName, config.User)
}

func (r recipe) command(t *testing.T, program []string, args ...string) *exec.Cmd {
	ctx, cancel := context.WithTimeout(t.Context(), 2*patience)
	t.Cleanup(cancel)
	cmd := exec.CommandContext(ctx, program[0], slices.Concat(program[1:], args)...)
	cmd.Env = append(os.Environ(), r.env...)
	return cmd
}

// start runs a command in the background, and returns a function that waits for its output.
func start(t *testing.T, cmd *exec.Cmd) (wait func() (string, error)) {
	var out strings.Builder
	cmd.Stdout, cmd.Stderr = &out, &out
	must(t, cmd.Start())
	return func() (string, error) {
		err := cmd.Wait()
		return strings.TrimSpace(out.String()), err
	}
}

// prepareSale creates the tables of a printed sale.
func (r recipe) prepareSale(t *testing.T) {
	prepare(t, r.db, r.fence)
	execAll(t, r.db, "DROP TABLE IF EXISTS orders", "CREATE TABLE orders (seat varchar(20) NOT NULL UNIQUE, buyer int NOT NULL)")
}

func (r recipe) testSale(t *testing.T, server string) {
	r.prepareSale(t)
	node, err := daemon.StartProduct(daemon.Options{Bin: server, HTTP: true, Token: reservation.NewID()})
	must(t, err)
	t.Cleanup(node.Kill)
	proxyURL, awaitQueued := watchQueue(t, node.HTTP)
	r.env = append(slices.Clip(r.env), "TICKETING_URL="+proxyURL, "TICKETING_CLIENT_TOKEN="+node.Token)
	locks, err := reservation.New(node.HTTP, reservation.Options{Token: node.Token})
	must(t, err)
	defer locks.Close()

	blocker, err := locks.Create(t.Context(), "blocker", reservation.Request{Keys: []string{"seat-12"}, Lease: 10 * time.Minute})
	must(t, err)
	buyers := []func() (string, error){start(t, r.command(t, r.sell, "seat-12", "1")), start(t, r.command(t, r.sell, "seat-12", "2"))}
	for range buyers {
		awaitQueued()
	}
	if taken, err := sold(r.db); taken || err != nil {
		t.Errorf("while the buyers wait: sold = %v, %v", taken, err)
	}
	must(t, blocker.End(t.Context()))
	var results []string
	for _, wait := range buyers {
		result, err := wait()
		if err != nil {
			t.Errorf("%v: %s", err, result)
		}
		results = append(results, result)
	}
	slices.Sort(results)
	if taken, _ := sold(r.db); !taken || !slices.Equal(results, []string{"sold", "taken"}) {
		t.Errorf("sold = %v, and the buyers print %q", taken, results)
	}
	err = r.fence.Transact(background, r.db, nil, holder(blocker.Token()+1, "seat-12"), noWork)
	if !errors.Is(err, fence.ErrStale) {
		t.Errorf("a client with the first buyer's token: %v", err)
	}

	r.prepareSale(t)
	must(t, r.fence.Transact(background, r.db, nil, holder(1<<62, "seat-12"), noWork))
	result, err := start(t, r.command(t, r.sell, "seat-12", "3"))()
	if taken, _ := sold(r.db); taken || err == nil || !strings.Contains(result, "stale") {
		t.Errorf("a stale buyer: sold = %v, error = %v: %s", taken, err, result)
	}
	next, err := locks.Create(t.Context(), "next", reservation.Request{Keys: []string{"seat-12"}})
	must(t, err)
	must(t, next.End(t.Context()))
	r.testSameTransaction(t)
}

func (r recipe) testFailedRelease(t *testing.T, server string) {
	r.prepareSale(t)
	node, err := daemon.StartProduct(daemon.Options{Bin: server, HTTP: true})
	must(t, err)
	t.Cleanup(node.Kill)
	routes := http.NewServeMux()
	routes.Handle("/", httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: node.HTTP}))
	routes.HandleFunc("DELETE /", func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, `{"error": "unauthorized"}`, http.StatusUnauthorized)
	})
	proxy := httptest.NewServer(withoutStreams(routes))
	defer proxy.Close()
	r.env = append(slices.Clip(r.env), "TICKETING_URL="+proxy.URL)
	got, err := r.command(t, r.sell, "seat-12", "1").Output()
	if string(got) != "sold\n" || err != nil {
		t.Errorf("a committed sale is reported as %q and %v", got, err)
	}
}

func (r recipe) testLaggingReplica(t *testing.T, server, primary string) {
	r.prepareSale(t)
	source := startPgpool(t, primary)
	node, err := daemon.StartProduct(daemon.Options{Bin: server, HTTP: true})
	must(t, err)
	t.Cleanup(node.Kill)
	r.env = append(slices.Clip(r.env), "TICKETING_URL=http://"+node.HTTP, "DATABASE_URL="+source, "DATABASE_DSN="+pdoSource(t, r.fence, source))
	for buyer, want := range []string{"sold", "taken"} {
		got, err := start(t, r.command(t, r.sell, "seat-12", fmt.Sprint(buyer)))()
		if got != want || err != nil {
			t.Errorf("buyer %d: got %q and %v, want %q", buyer, got, err, want)
		}
	}
}

// The sale's own statements must run in the fenced transaction. Here, the seat exists only in that one.
func (r recipe) testSameTransaction(t *testing.T) {
	r.prepareSale(t)
	for _, statement := range []string{
		"DROP TABLE seats",
		"CREATE VIEW seats AS SELECT name AS id, token AS buyer FROM ticketing_fence",
	} {
		_, err := r.db.Exec(statement)
		must(t, err)
	}
	result, err := start(t, r.command(t, r.sell, "seat-12", "4"))()
	if result != "taken" || err != nil {
		t.Errorf("the sale does not see the fence's uncommitted row: %v: %s", err, result)
	}
	_, err = r.db.Exec("DROP VIEW seats")
	must(t, err)
}

// withoutStreams has clients send single requests, so that a proxy sees each call. No client warns of this status.
func withoutStreams(proxy http.Handler) http.Handler {
	routes := http.NewServeMux()
	routes.Handle("/", proxy)
	routes.HandleFunc("/v1/stream", func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusNotImplemented) })
	return routes
}

// watchQueue returns the URL of a proxy to the node, and a function that waits until a further buyer has been told to wait.
func watchQueue(t *testing.T, address string) (proxyURL string, awaitQueued func()) {
	queued := make(chan struct{}, 16) // more than a test has buyers, so that the proxy never waits
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: address})
	proxy.Transport = &http.Transport{DisableKeepAlives: true} // closing any test server closes connections of the default one
	proxy.ModifyResponse = func(response *http.Response) error {
		if response.Request.Method == http.MethodPut && response.StatusCode == http.StatusAccepted {
			queued <- struct{}{}
		}
		return nil
	}
	server := httptest.NewServer(withoutStreams(proxy))
	t.Cleanup(server.Close)
	return server.URL, func() {
		select {
		case <-queued:
		case <-time.After(patience):
			t.Fatal("no buyer has queued")
		}
	}
}

func (r recipe) testOutcomes(t *testing.T) {
	prepare(t, r.db, r.fence)
	const order = "INSERT INTO sales VALUES ('seat-12', 1)"
	commits := 0
	for _, step := range []struct {
		want string
		args []string
	}{
		{"committed", []string{"9", "60", "b a b é'", order}},
		{"committed", []string{"10", "60", "b", order}},
		{"committed", []string{"10", "60", "b", order}},
		{"stale", []string{"9", "60", "a b", order}},
		{"expired", []string{"11", "0", "a", order}},
		{"failed", []string{"99", "60", "a", order, "SELECT nothing"}},
		{"transaction_lost", []string{"99", "60", "a", order, "ROLLBACK", "BEGIN", order}},
		{"committed", []string{"9", "60", "a", order}},
		{"committed", []string{"9007199254740993", "60", "a", order}},
		{"stale", []string{"9007199254740992", "60", "a", order}},
	} {
		got, err := start(t, r.command(t, r.fenced, step.args...))()
		if step.want == "committed" {
			commits++
		}
		var orders int
		must(t, r.db.QueryRow("SELECT count(*) FROM sales").Scan(&orders))
		if got != step.want || orders != commits || err != nil {
			t.Errorf("%q: got %q, %d orders and %v; want %q and %d", step.args, got, orders, err, step.want, commits)
		}
	}
	if r.fence == fence.MySQL { // see TestGalera
		if got := number(t, r.db, "SELECT token FROM ticketing_fence WHERE name = UNHEX(CONCAT('ff', SHA2('b', 256)))"); got != 3 {
			t.Errorf("the revision is %d after three commits", got)
		}
	}
}

// The successor passes only if the database ends the frozen holder's transaction, which the holder must survive and report.
func (r recipe) testFrozen(t *testing.T) {
	prepare(t, r.db, r.fence)
	cmd := r.command(t, r.fenced, "1", fmt.Sprint(shortLease.Seconds()), "seat-12", sellSeat, "freeze")
	cmd.Stderr = t.Output()
	stdin, err := cmd.StdinPipe()
	must(t, err)
	stdout, err := cmd.StdoutPipe()
	must(t, err)
	must(t, cmd.Start())
	lines := bufio.NewReader(stdout)
	_, err = lines.ReadString('\n')
	must(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	must(t, r.fence.Transact(ctx, r.db, nil, holder(2, "seat-12"), noWork))
	must(t, stdin.Close())
	outcome, err := io.ReadAll(lines)
	must(t, errors.Join(err, cmd.Wait()))
	if taken, _ := sold(r.db); taken || string(outcome) != "transaction_lost\n" {
		t.Errorf("sold = %v, and the holder prints %q", taken, outcome)
	}
}

func (r recipe) testLockOrder(t *testing.T) {
	prepare(t, r.db, r.fence)
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	must(t, r.fence.Transact(ctx, r.db, nil, holder(1, "10", "2", "9"), noWork))
	var wait func() (string, error)
	must(t, r.fence.Transact(ctx, r.db, nil, holder(2, "2"), func(*sql.Tx) error {
		if got, err := start(t, r.command(t, r.fenced, "3", "60", "9 10"))(); got != "committed" {
			t.Errorf("other keys: %v: %s", err, got)
		}
		wait = start(t, r.command(t, r.fenced, "4", "60", "9 2 10"))
		awaitLocked(ctx, t, r.db, "10")
		return r.fence.Transact(ctx, r.db, nil, holder(3, "9"), noWork)
	}))
	if got, err := wait(); got != "committed" {
		t.Errorf("after the wait: %v: %s", err, got)
	}
}

// A client must notice a recipe's commit even if that left the token unchanged.
func (r recipe) testSnapshot(t *testing.T) {
	prepare(t, r.db, r.fence)
	must(t, r.fence.Transact(background, r.db, nil, holder(1, "seat-12"), noWork))
	tx, err := r.db.BeginTx(background, &sql.TxOptions{Isolation: sql.LevelRepeatableRead})
	must(t, err)
	defer func() { _ = tx.Rollback() }()
	_, err = sold(tx)
	must(t, err)
	must(t, r.command(t, r.fenced, "1", "60", "seat-12", sellSeat).Run())
	if err := r.fence.Guard(background, tx, holder(2, "seat-12")); err == nil || errors.Is(err, fence.ErrStale) {
		t.Errorf("got %v, want an outdated snapshot", err)
	}
}
