package databases

import (
	"context"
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
	if d.dialect != fence.SQLite {
		run("frozen holder", source, testFrozenHolder)
		run("connection settings", source, testConnectionSettings)
	}
	if d.dialect == fence.PostgreSQL {
		run("frozen caller of Check", source, func(t *testing.T, db *sql.DB, _ *fence.Dialect) { testFrozenCheck(t, db, broker) })
		run("native pgx", source, func(t *testing.T, _ *sql.DB, _ *fence.Dialect) {
			conn, err := pgx.Connect(background, source)
			must(t, err)
			defer conn.Close(background)
			testSequence(t, func(h fence.Holder) error {
				return pgx.BeginFunc(background, conn, func(tx pgx.Tx) error { return fence.GuardPgx(background, tx, h) })
			})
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
			if (err != nil) != hidden || errors.Is(err, fence.ErrStale) || hidden && d == fence.MySQL && !errors.Is(err, fence.ErrSnapshot) {
				t.Errorf("earlier token %d, sale hidden = %v: %v", before, hidden, err)
			}
			tx.Rollback()
		}
	}
}

// The successor runs inside the frozen holder's transaction, so it can only pass if the database aborts that one.
func testFrozenHolder(t *testing.T, db *sql.DB, d *fence.Dialect) {
	successor := errors.New("not run")
	err := d.Transact(background, db, nil, grant{[]string{"seat-12"}, 1, 1900 * time.Millisecond}, func(tx *sql.Tx) error {
		must(t, sell(tx))
		successor = d.Transact(background, db, nil, holder(2, "seat-12"), noWork)
		return nil
	})
	if taken, _ := sold(db); taken || err == nil || successor != nil {
		t.Errorf("sold = %v, frozen holder: %v, successor: %v", taken, err, successor)
	}
}

func testFrozenCheck(t *testing.T, db *sql.DB, broker *client.Broker) {
	ticket, err := broker.Acquire(background, "frozen", client.Lease(3*time.Second), client.Work(0))
	must(t, err)
	defer ticket.Close()
	ctx := context.WithoutCancel(ticket.Context()) // a frozen process cancels nothing
	tx, err := db.BeginTx(ctx, nil)
	must(t, err)
	defer tx.Rollback()
	must(t, fence.PostgreSQL.Check(ctx, tx, ticket.Key(), ticket.Token()))
	must(t, fence.PostgreSQL.Transact(background, db, nil, holder(ticket.Token()+1, ticket.Key()), noWork))
	if tx.Commit() == nil {
		t.Error("the frozen holder committed")
	}
}

// The fence lowers a timeout only for its transaction, and never raises one.
func testConnectionSettings(t *testing.T, db *sql.DB, d *fence.Dialect) {
	db.SetMaxOpenConns(1)
	set, get := "SET SESSION wait_timeout = 100", "SELECT @@SESSION.wait_timeout"
	if d == fence.PostgreSQL {
		set, get = "SET statement_timeout = '100s'", "SELECT setting::int / 1000 FROM pg_settings WHERE name = 'statement_timeout'"
	}
	_, err := db.Exec(set)
	must(t, err)
	for lease, want := range map[time.Duration]int{time.Minute - 1: 60, time.Hour: 100} {
		var during, after int
		must(t, d.Transact(background, db, nil, grant{[]string{"k"}, 1, lease}, func(tx *sql.Tx) error { return tx.QueryRow(get).Scan(&during) }))
		must(t, db.QueryRow(get).Scan(&after))
		if during != want || after != 100 {
			t.Errorf("lease %v: timeout %d s during and %d s after, want %d and 100", lease, during, after, want)
		}
	}
}
