package databases

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	_ "github.com/lib/pq"

	"github.com/ticketing-go/ticketing/client/fence"
)

const insertOrder = "INSERT INTO sales VALUES ('seat-12', 1)"

// earlyCommits are the statements of work that commits. PostgreSQL refuses them, also behind a pooler.
var earlyCommits = [][]string{
	{insertOrder, "COMMIT"},
	{insertOrder, "COMMIT; " + insertOrder},
	{insertOrder, "END; " + insertOrder},
	{insertOrder, "COMMIT AND CHAIN; " + insertOrder + "; COMMIT"},
}

// escapes returns the statements of work that writes after its transaction has ended. Its errors are ignored.
func escapes(d *fence.Dialect) [][]string {
	common := [][]string{
		{insertOrder, "ROLLBACK", insertOrder},
		{insertOrder, "ROLLBACK", insertOrder, "COMMIT"},
		{insertOrder, "ROLLBACK", "BEGIN", insertOrder, "COMMIT"},
		{insertOrder, "ROLLBACK; " + insertOrder + "; COMMIT"},
		{"COMMIT", insertOrder, "COMMIT"},
	}
	if d == fence.MySQL {
		return append(common, []string{"DROP TABLE IF EXISTS nothing", insertOrder, "COMMIT"})
	}
	return append(append(common, earlyCommits...), []string{insertOrder, "ABORT; " + insertOrder})
}

// expectLost runs statements as work, and checks that the sale is reported as lost and has stored nothing.
func expectLost(t *testing.T, db *sql.DB, d *fence.Dialect, statements []string) {
	t.Helper()
	for _, returnsErrors := range []bool{false, true} {
		err := d.Transact(background, db, nil, holder(1, "seat-12"), func(tx *sql.Tx) error {
			for _, statement := range statements {
				_, err := tx.Exec(statement)
				if err != nil && returnsErrors {
					return err
				}
			}
			return nil
		})
		orders := number(t, db, "SELECT count(*) FROM sales")
		if !errors.Is(err, fence.ErrTransactionLost) || orders != 0 {
			t.Fatalf("%q: %d orders and the error %v", statements, orders, err)
		}
	}
}

func testEarlyEnds(t *testing.T, db *sql.DB, d *fence.Dialect) {
	db.SetMaxOpenConns(1)
	for _, statements := range escapes(d) {
		expectLost(t, db, d, statements)
		execAll(t, db, insertOrder, "DELETE FROM sales")
	}
}

// However Transact ends, the connection's next user can write.
func testSessionStaysWritable(t *testing.T, db *sql.DB, d *fence.Dialect) {
	db.SetMaxOpenConns(1)
	must(t, d.Transact(background, db, nil, holder(5, "seat-12"), noWork))
	execAll(t, db, insertOrder)
	for name, work := range map[string]func(*sql.Tx, context.CancelFunc) error{
		"error":    func(*sql.Tx, context.CancelFunc) error { return errors.New("declined") },
		"rollback": func(tx *sql.Tx, _ context.CancelFunc) error { return tx.Rollback() },
		"commit":   func(tx *sql.Tx, _ context.CancelFunc) error { return tx.Commit() },
		"panic":    func(*sql.Tx, context.CancelFunc) error { panic("declined") },
		"cancellation": func(_ *sql.Tx, cancel context.CancelFunc) error {
			cancel()
			return nil
		},
	} {
		t.Run(name, func(t *testing.T) {
			defer execAll(t, db, insertOrder)
			defer func() { _ = recover() }()
			ctx, cancel := context.WithCancel(background)
			defer cancel()
			err := d.Transact(ctx, db, nil, holder(5, "seat-12"), func(tx *sql.Tx) error { return work(tx, cancel) })
			if err == nil {
				t.Error("the sale has succeeded")
			}
		})
	}
	err := d.Transact(background, db, nil, holder(4, "seat-12"), noWork)
	if !errors.Is(err, fence.ErrStale) {
		t.Errorf("got %v, want %v", err, fence.ErrStale)
	}
	execAll(t, db, insertOrder)
}

func testReadOnlySessionStays(t *testing.T, db *sql.DB, d *fence.Dialect) {
	db.SetMaxOpenConns(1)
	fromReplica := errors.New("cannot execute INSERT in a read-only transaction")
	got := d.Transact(background, db, nil, holder(1, "seat-12"), func(*sql.Tx) error { return fromReplica })
	if !errors.Is(got, fromReplica) || errors.Is(got, fence.ErrTransactionLost) {
		t.Errorf("the error of another connection has become %v", got)
	}
	set := "SET SESSION TRANSACTION READ ONLY"
	if d == fence.PostgreSQL {
		set = "SET default_transaction_read_only = on"
	}
	execAll(t, db, set)
	if d.Transact(background, db, nil, holder(1, "seat-12"), noWork) == nil {
		t.Error("the fence has passed in a read-only session")
	}
	_, err := db.Exec(insertOrder)
	if err == nil {
		t.Error("the session has become writable")
	}
}

// The fence's own commit keeps the transaction's options, and a commit that fails takes the restored setting with it.
func testPostgreSQLSession(t *testing.T, db *sql.DB, d *fence.Dialect) {
	db.SetMaxOpenConns(1)
	const overrides = "SELECT count(*) FROM pg_settings WHERE name = 'default_transaction_read_only' AND source <> 'default'"
	var level string
	must(t, d.Transact(background, db, &sql.TxOptions{Isolation: sql.LevelSerializable}, holder(1, "a"), func(tx *sql.Tx) error {
		return tx.QueryRow("SELECT CASE WHEN true THEN current_setting('transaction_isolation') END").Scan(&level)
	}))
	if level != "serializable" || number(t, db, overrides) != 0 {
		t.Errorf("the isolation level is %s, or the setting has stayed", level)
	}
	execAll(t, db, "ALTER TABLE sales ADD UNIQUE (seat) INITIALLY DEFERRED")
	err := d.Transact(background, db, nil, holder(1, "a"), func(tx *sql.Tx) error {
		_, err := tx.Exec(insertOrder + "; " + insertOrder)
		must(t, err)
		return nil
	})
	if err == nil || number(t, db, overrides) != 0 {
		t.Errorf("the commit ends with %v, or the setting has stayed", err)
	}
}

// startPgBouncer returns the URL of a pooler in transaction mode, whose clients all share one connection to the server.
func startPgBouncer(t *testing.T, source string) string {
	skipWithout(t, "pgbouncer", "--version")
	server, err := url.Parse(source)
	must(t, err)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	port := listener.Addr().(*net.TCPAddr).Port
	must(t, listener.Close())
	settings := fmt.Sprintf(`[databases]
postgres = host=127.0.0.1 port=%s user=postgres
[pgbouncer]
listen_addr = 127.0.0.1
listen_port = %d
unix_socket_dir =
auth_type = any
pool_mode = transaction
default_pool_size = 1
`, server.Port(), port)
	if os.Getuid() == 0 {
		settings += "user = nobody\n"
	}
	file := filepath.Join(t.TempDir(), "pgbouncer.ini")
	must(t, os.WriteFile(file, []byte(settings), 0o600))
	cmd := exec.CommandContext(t.Context(), "pgbouncer", file)
	must(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() })
	server.Host = fmt.Sprint("127.0.0.1:", port)
	return server.String()
}

// A setting of the session would reach the pooler's other clients, so the fence must make none.
func TestBehindPgBouncer(t *testing.T) {
	t.Parallel()
	source := startPgBouncer(t, postgres("postgresql")(t))
	db := open(t, "pgx", source+"?default_query_exec_mode=exec")
	prepare(t, db, fence.PostgreSQL)
	for _, statements := range earlyCommits {
		expectLost(t, db, fence.PostgreSQL, statements)
	}
	err := fence.PostgreSQL.Transact(background, db, nil, holder(1, "seat-12"), func(tx *sql.Tx) error {
		_, err := tx.Exec("ROLLBACK")
		must(t, err)
		execAll(t, db, insertOrder, "DELETE FROM sales") // as another client
		return nil
	})
	if !errors.Is(err, fence.ErrTransactionLost) {
		t.Errorf("after a rollback: %v", err)
	}
	must(t, fence.PostgreSQL.Transact(background, db, nil, holder(1, "seat-12"), sell))

	t.Run("PHP", func(t *testing.T) {
		skipWithout(t, "php", "--ri", "pdo_pgsql")
		r := recipe{db: db, fence: fence.PostgreSQL, env: []string{"DATABASE_DSN=" + pdoSource(t, fence.PostgreSQL, source)}}
		for _, statements := range earlyCommits {
			r.expectFromPHP(t, "transaction_lost", 0, statements)
		}
		const failIfChanged = "SELECT 1 / (current_setting('default_transaction_read_only') = 'off')::int"
		r.expectFromPHP(t, "committed", 1, []string{failIfChanged, insertOrder})
	})
}

func TestPHPEarlyEnds(t *testing.T) {
	t.Parallel()
	forEachPHPShop(t, func(t *testing.T, r recipe) {
		prepare(t, r.db, r.fence)
		for _, statements := range append(escapes(r.fence), []string{insertOrder, "own transaction", "own transaction", insertOrder}) {
			r.expectFromPHP(t, "transaction_lost", 0, statements)
		}
		if r.fence == fence.PostgreSQL {
			const failWithoutTenant = "SELECT 1 / (current_setting('shop.tenant') = 'a')::int"
			r.env = append(r.env, "TENANT=a")
			r.expectFromPHP(t, "committed", 1, []string{failWithoutTenant, insertOrder})
		}
	})
}

func (r recipe) expectFromPHP(t *testing.T, outcome string, orders int, statements []string) {
	t.Helper()
	got, err := start(t, r.command(t, []string{"php", "testdata/fenced.php", "1", "600", "seat-12"}, statements...))()
	stored := number(t, r.db, "SELECT count(*) FROM sales")
	if got != outcome || stored != orders || err != nil {
		t.Errorf("%q: got %q, %d orders and %v; want %q and %d", statements, got, stored, err, outcome, orders)
	}
}
