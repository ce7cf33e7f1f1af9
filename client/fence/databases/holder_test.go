package databases

import (
	"database/sql"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/ticketing-go/ticketing/client"
	"github.com/ticketing-go/ticketing/client/fence"
)

const sellSeat = `UPDATE seats SET buyer = 1 WHERE id = 'seat-12'`

type grant struct {
	keys      []string
	token     uint64
	remaining time.Duration
}

func (g grant) Keys() []string           { return g.keys }
func (g grant) Token() uint64            { return g.token }
func (g grant) Remaining() time.Duration { return g.remaining }

func holder(token uint64, keys ...string) grant { return grant{keys, token, time.Minute} }

func noWork(*sql.Tx) error { return nil }

func sell(tx *sql.Tx) error {
	_, err := tx.Exec(sellSeat)
	return err
}

func testHolders(t *testing.T, d database, source string, broker *client.Broker) {
	run := func(name, source string, test func(*testing.T, *sql.DB, *fence.Dialect)) {
		t.Run(name, func(t *testing.T) {
			db := open(t, d.driver, source)
			prepare(t, db, d.dialect)
			test(t, db, d.dialect)
		})
	}
	run("guard", source, testTransact)
	run("guard with other driver settings", source+d.otherwise, testTransact)
	run("earlier snapshot", strings.Replace(source, "immediate", "deferred", 1), testEarlierSnapshot)
	run("transaction that ends in the work", source, testLostTransaction)
	run("transaction that ended before the fence", source, testEndedTransaction)
	run("savepoints in the work", source, testSavepoints)
	run("several carts", source, testSeveralCarts)
	run("every key of a set", source, testEveryKeyIsChecked)
	if d.dialect != fence.SQLite {
		run("round trips", source, func(t *testing.T, _ *sql.DB, _ *fence.Dialect) { testRoundTrips(t, d, source) })
		run("column of 32 bits", source, testNarrowColumn)
		run("lock order and other keys", source, testLockOrder)
		run("idle limit", source, func(t *testing.T, _ *sql.DB, _ *fence.Dialect) { testIdleLimit(t, d, source, broker) })
		run("connection settings", source, testConnectionSettings)
		run("writable afterwards", source, testSessionStaysWritable)
		run("read-only session", source, testReadOnlySessionStays)
	}
	if d.dialect == fence.MySQL {
		run("early ends", source+"?multiStatements=true", testEarlyEnds)
		run("retry after a deadlock", source, testRetryAfterDeadlock)
		run("column of 32 bits outside strict mode", source+"?sql_mode=%27%27", testNarrowColumn)
		run("truncated key", source+"?sql_mode=%27%27", testTruncatedKey)
		run("late rollback", source, func(t *testing.T, db *sql.DB, _ *fence.Dialect) { testLateRollback(t, db, source) })
	}
	if d.name == "MariaDB" {
		run("no snapshot isolation", source, func(t *testing.T, _ *sql.DB, _ *fence.Dialect) { testWithoutSnapshotIsolation(t, d, source) })
		run("snapshot isolation, earlier snapshot", source+"?innodb_snapshot_isolation=ON", testEarlierSnapshot)
		run("snapshot isolation, waiting", source+"?innodb_snapshot_isolation=ON", testCheckWaits)
	}
	if d.dialect == fence.PostgreSQL {
		run("early ends", source, testEarlyEnds)
		run("early ends with lib/pq", source, func(t *testing.T, _ *sql.DB, _ *fence.Dialect) {
			testEarlyEnds(t, open(t, "postgres", source+"?sslmode=disable"), d.dialect)
		})
		run("options and failed commit", source, testPostgreSQLSession)
		run("cancellation during the commit", source, testCanceledCommit)
		run("native pgx", source, func(t *testing.T, _ *sql.DB, _ *fence.Dialect) {
			conn, err := pgx.Connect(background, source)
			must(t, err)
			defer conn.Close(background)
			testSequence(t, func(h fence.Holder) error {
				return pgx.BeginFunc(background, conn, func(tx pgx.Tx) error { return fence.GuardPgx(background, tx, h) })
			})
			err = pgx.BeginFunc(background, conn, func(tx pgx.Tx) error {
				_, err := tx.Exec(background, "COMMIT")
				must(t, err)
				return fence.GuardPgx(background, tx, holder(20, "a"))
			})
			if !errors.Is(err, fence.ErrTransactionLost) {
				t.Errorf("after a COMMIT statement: %v", err)
			}
		})
	}
}

func testSequence(t *testing.T, commit func(fence.Holder) error) {
	for i, step := range []struct {
		holder fence.Holder
		want   error
	}{
		{holder(5, "b", "a"), nil},
		{holder(5, "b", "a"), nil},
		{fence.Once(holder(5, "a", "b")), fence.ErrRepeated},
		{fence.Once(holder(8, "b", "c", "b")), nil},
		{holder(5, "a", "b"), fence.ErrStale},
		{holder(7, "a", "c"), fence.ErrStale},
		{holder(6, "a"), nil}, // token 7 was rolled back
		{grant{[]string{"a"}, 9, 0}, fence.ErrExpired},
	} {
		if err := commit(step.holder); !errors.Is(err, step.want) {
			t.Errorf("step %d: got %v, want %v", i, err, step.want)
		}
	}
	if commit(holder(10)) == nil {
		t.Error("a holder without keys passed")
	}
}

func testTransact(t *testing.T, db *sql.DB, d *fence.Dialect) {
	testSequence(t, func(h fence.Holder) error { return d.Transact(background, db, nil, h, noWork) })
	declined := errors.New("card declined")
	err := d.Transact(background, db, nil, holder(1, "seat-12"), func(tx *sql.Tx) error { return errors.Join(sell(tx), declined) })
	if taken, _ := sold(db); taken || !errors.Is(err, declined) {
		t.Errorf("failed work: sold = %v, error = %v", taken, err)
	}
}

// A successor whose snapshot hides the sale must not pass, whether the sale was the key's first transaction, followed another
// holder's, or followed one with the same token.
func testEarlierSnapshot(t *testing.T, db *sql.DB, d *fence.Dialect) {
	for before := range uint64(3) {
		prepare(t, db, d)
		if before > 0 {
			must(t, d.Transact(background, db, nil, holder(before, "seat-12"), noWork))
		}
		for _, hidden := range []bool{true, false} {
			tx, err := db.BeginTx(background, &sql.TxOptions{Isolation: sql.LevelRepeatableRead})
			must(t, err)
			_, err = sold(tx)
			must(t, err)
			if hidden {
				must(t, d.Transact(background, db, nil, holder(2, "seat-12"), sell))
			}
			err = d.Check(background, tx, "seat-12", 3)
			retryable := err != nil && !errors.Is(err, fence.ErrStale)
			if d == fence.MySQL {
				retryable = errors.Is(err, fence.ErrSnapshot)
			}
			if (hidden && !retryable) || (!hidden && err != nil) {
				t.Errorf("earlier token %d, sale hidden = %v: %v", before, hidden, err)
			}
			tx.Rollback()
		}
	}
}

// testSeveralCarts fences a group as the manual says: Transact takes its first cart, and Guard the others.
func testSeveralCarts(t *testing.T, db *sql.DB, d *fence.Dialect) {
	sellGroup := func(carts ...fence.Holder) error {
		return d.Transact(background, db, nil, carts[0], func(tx *sql.Tx) error {
			for _, cart := range carts[1:] {
				if err := d.Guard(background, tx, cart); err != nil {
					return err
				}
			}
			return sell(tx)
		})
	}
	must(t, d.Transact(background, db, nil, holder(5, "b"), noWork))
	err := sellGroup(holder(8, "a"), holder(4, "b"), holder(9, "c"))
	if taken, _ := sold(db); taken || !errors.Is(err, fence.ErrStale) {
		t.Errorf("with a stale cart: sold = %v, error = %v", taken, err)
	}
	must(t, sellGroup(holder(7, "a"), holder(6, "b"), holder(9, "c")))
	if taken, _ := sold(db); !taken {
		t.Error("the group's sale is not stored")
	}
	if err := sellGroup(holder(8, "c")); !errors.Is(err, fence.ErrStale) {
		t.Errorf("an earlier holder of the last cart's key: %v", err)
	}
}
