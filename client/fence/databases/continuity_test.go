package databases

import (
	"database/sql"
	"database/sql/driver"
	"errors"
	"testing"

	"github.com/go-sql-driver/mysql"

	"github.com/ticketing-go/ticketing/client/fence"
)

// endings returns statements that end or fail a transaction without the driver's knowledge.
func endings(d *fence.Dialect) []string {
	special := map[*fence.Dialect]string{
		fence.PostgreSQL: "SELECT 1 / 0",
		fence.MySQL:      "DROP TABLE IF EXISTS nothing",
		fence.SQLite:     "INSERT OR ROLLBACK INTO seats (id) VALUES ('seat-12')",
	}
	return []string{"COMMIT", "ROLLBACK", special[d]}
}

func testLostTransaction(t *testing.T, db *sql.DB, d *fence.Dialect) {
	for _, ending := range endings(d) {
		err := d.Transact(background, db, nil, holder(1, "seat-12"), func(tx *sql.Tx) error {
			_, _ = tx.Exec(ending)
			if d != fence.MySQL { // there, the fence needs no BEGIN to roll the sale back
				_, _ = tx.Exec("BEGIN")
			}
			_ = sell(tx)
			return nil
		})
		if !errors.Is(err, fence.ErrTransactionLost) {
			t.Errorf("%s: got %v, want %v", ending, err, fence.ErrTransactionLost)
		}
		if taken, err := sold(db); taken || err != nil {
			t.Fatalf("%s: sold = %v, %v", ending, taken, err)
		}
	}
}

func testEndedTransaction(t *testing.T, db *sql.DB, d *fence.Dialect) {
	for name, pass := range map[string]func(*sql.Tx) error{
		"Guard": func(tx *sql.Tx) error { return d.Guard(background, tx, holder(1, "seat-12")) },
		"Check": func(tx *sql.Tx) error { return d.Check(background, tx, "seat-12", 2) },
	} {
		for _, ending := range endings(d) {
			tx, err := db.Begin()
			must(t, err)
			_, _ = tx.Exec(ending)
			if err := pass(tx); !errors.Is(err, fence.ErrTransactionLost) {
				t.Errorf("%s after %s: got %v, want %v", name, ending, err, fence.ErrTransactionLost)
			}
			tx.Rollback()
		}
	}
}

func testSavepoints(t *testing.T, db *sql.DB, d *fence.Dialect) {
	must(t, d.Transact(background, db, nil, holder(1, "seat-12"), func(tx *sql.Tx) error {
		must(t, d.Guard(background, tx, holder(2, "seat-13")))
		for _, statement := range []string{"SAVEPOINT own", "DELETE FROM seats", "ROLLBACK TO own"} {
			_, err := tx.Exec(statement)
			must(t, err)
		}
		return sell(tx)
	}))
	if taken, err := sold(db); !taken || err != nil {
		t.Errorf("sold = %v, %v", taken, err)
	}
}

// lateRollback is a MySQL driver whose rollback has not reached the server yet. That happens after a cancel, when database/sql
// rolls back in the background.
type lateRollback struct{}

type mysqlConn interface {
	driver.Conn
	driver.ExecerContext
}

type (
	lateConn struct{ mysqlConn }
	lateTx   struct{ driver.Tx }
)

func init() { sql.Register("late rollback", lateRollback{}) }

func (lateRollback) Open(source string) (driver.Conn, error) {
	conn, err := mysql.MySQLDriver{}.Open(source)
	if err != nil {
		return nil, err
	}
	return lateConn{conn.(mysqlConn)}, nil
}

func (c lateConn) Begin() (driver.Tx, error) {
	tx, err := c.mysqlConn.(driver.ConnBeginTx).BeginTx(background, driver.TxOptions{})
	return lateTx{tx}, err
}

func (lateTx) Rollback() error { return nil }

// Restoring the session turns autocommit on, which must not commit work that has failed.
func testLateRollback(t *testing.T, db *sql.DB, source string) {
	declined := errors.New("card declined")
	err := fence.MySQL.Transact(background, open(t, "late rollback", source), nil, holder(1, "seat-12"), func(tx *sql.Tx) error {
		must(t, sell(tx))
		return declined
	})
	if taken, _ := sold(db); taken || !errors.Is(err, declined) {
		t.Errorf("sold = %v, error = %v", taken, err)
	}
}
