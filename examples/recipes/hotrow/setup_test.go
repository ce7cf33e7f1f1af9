package hotrow

import (
	"database/sql"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	_ "github.com/go-sql-driver/mysql"
	_ "github.com/jackc/pgx/v5/stdlib"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/client/reservation"
	"github.com/ticketing-go/ticketing/internal/testkit/markdown"
)

const (
	root       = "../../.."
	postgreSQL = "postgresql"
	mariaDB    = "mariadb"
	adminToken = "token-of-these-tests"
	semaphore  = "stock-1"
	permits    = 4
	patience   = 2 * time.Minute
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func run(t *testing.T, cmd *exec.Cmd) {
	t.Helper()
	output, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, output)
	}
}

func eventually(t *testing.T, what string, done func() bool) {
	t.Helper()
	for deadline := time.Now().Add(patience); !done(); <-time.After(20 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("timed out waiting for %s", what)
		}
	}
}

// printed returns the code of a page's blocks with this language or option.
func printed(t *testing.T, path, label string) string {
	page, err := markdown.Read(path)
	must(t, err)
	var code strings.Builder
	for _, block := range page.Blocks {
		if _, marked := block.Options[label]; marked || block.Language == label {
			code.WriteString(block.Code)
		}
	}
	if code.Len() == 0 {
		t.Fatalf("%s has no block %q", path, label)
	}
	return code.String()
}

func execute(t *testing.T, db *sql.DB, statements string) {
	t.Helper()
	_, err := db.ExecContext(t.Context(), statements)
	must(t, err)
}

// A site is a database server, and the directory of Ticketing's programs.
type site struct {
	kind     string
	server   *url.URL
	programs string
}

// open connects to a database without the idle limit, so that a test can keep the row locked.
func (s site) open(t *testing.T, name string) *sql.DB {
	driver, source := "pgx", "postgresql://postgres@"+s.server.Host+"/"+name+"?idle_in_transaction_session_timeout=0"
	if s.kind == mariaDB {
		driver, source = "mysql", "root@tcp("+s.server.Host+")/"+name+"?multiStatements=true&idle_transaction_timeout=0"
	}
	db, err := sql.Open(driver, source)
	must(t, err)
	t.Cleanup(func() { _ = db.Close() })
	return db
}

// A shop is a database and a node, set up as README.md says. Its driver reaches the node through a proxy.
type shop struct {
	site
	*driver
	db        *sql.DB
	arguments []string // of a driver
	node      atomic.Pointer[daemon.Process]
	admin     *reservation.Admin
	releases  sync.RWMutex // while it is locked, the proxy delays each DELETE
}

func (s site) newShop(t *testing.T, name string) *shop {
	execute(t, s.open(t, ""), "CREATE DATABASE "+name)
	sh := &shop{site: s, db: s.open(t, name)}
	execute(t, sh.db, printed(t, "README.md", "tables"))
	sh.startNode(t)
	sh.createSemaphore(t)
	routes := http.NewServeMux()
	// A stream would hide its DELETEs. No client warns of this status.
	routes.HandleFunc("/v1/stream", func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusNotImplemented) })
	routes.Handle("/", &httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) {
			if r.In.Method == http.MethodDelete {
				sh.releases.RLock()
				defer sh.releases.RUnlock()
			}
			r.SetURL(&url.URL{Scheme: "http", Host: sh.node.Load().HTTP})
		},
		ErrorHandler: func(http.ResponseWriter, *http.Request, error) { panic(http.ErrAbortHandler) },
	})
	proxy := httptest.NewServer(routes)
	t.Cleanup(proxy.Close)
	sh.arguments = []string{proxy.URL, s.kind, s.server.Port(), name}
	return sh
}

func (s *shop) startNode(t *testing.T) {
	node, err := daemon.StartProduct(daemon.Options{Bin: filepath.Join(s.programs, "ticketingd"), HTTP: true, Env: []string{"ADMIN_TOKEN=" + adminToken}})
	must(t, err)
	t.Cleanup(node.Kill)
	s.node.Store(node)
	s.admin, err = reservation.NewAdmin(node.Admin, reservation.Options{Token: adminToken})
	must(t, err)
	t.Cleanup(s.admin.Close)
}

// asOperator returns a command that can control the node.
func (s *shop) asOperator(t *testing.T, command ...string) *exec.Cmd {
	cmd := exec.CommandContext(t.Context(), command[0], command[1:]...)
	cmd.Env = append(os.Environ(), "PATH="+s.programs+":"+os.Getenv("PATH"),
		"ADMIN_BIND="+s.node.Load().Admin, "TICKETING_ADMIN_TOKEN="+adminToken)
	return cmd
}

func (s *shop) createSemaphore(t *testing.T) {
	run(t, s.asOperator(t, "sh", "-c", printed(t, "README.md", "sh")))
}

func (s *shop) number(t *testing.T, query string) (n int) {
	t.Helper()
	must(t, s.db.QueryRowContext(t.Context(), query).Scan(&n))
	return n
}

// lockRow keeps buyers waiting in their transactions. It rewrites the row, which fails those that use a snapshot.
func (s *shop) lockRow(t *testing.T) (unlock func()) {
	tx, err := s.db.BeginTx(t.Context(), &sql.TxOptions{Isolation: sql.LevelReadCommitted})
	must(t, err)
	_, err = tx.ExecContext(t.Context(), "UPDATE stock SET units = units WHERE id = 1")
	must(t, err)
	return func() { must(t, tx.Commit()) }
}

// awaitBlocked waits until exactly so many transactions wait for the row.
func (s *shop) awaitBlocked(t *testing.T, want int) {
	t.Helper()
	query := "SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND state = 'active' AND query LIKE '%FOR UPDATE'"
	if s.kind == mariaDB {
		query = "SELECT count(*) FROM information_schema.processlist WHERE db = database() AND info LIKE '%FOR UPDATE'"
	} else if want > 0 { // a statement is also active while it is being prepared
		query += " AND wait_event_type = 'Lock'"
	}
	eventually(t, "the transactions at the row", func() bool { return s.number(t, query) == want })
}

func (s *shop) awaitQueue(t *testing.T, want int) {
	t.Helper()
	eventually(t, "the queue", func() bool {
		state, err := s.admin.Semaphore(t.Context(), semaphore)
		must(t, err)
		return state.Waiting == want
	})
}
