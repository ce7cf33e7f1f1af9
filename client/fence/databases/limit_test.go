package databases

import (
	"context"
	"database/sql"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/client"
	"github.com/ticketing-go/ticketing/client/fence"
)

const (
	shortLease = 3900 * time.Millisecond // outlasts a stall between two statements
	patience   = 30 * time.Second
)

// laxSettings are connection parameters that must not defeat the fence's idle limit.
var laxSettings = map[string][]string{
	"PostgreSQL":    {"statement_timeout=1h"},
	"PostgreSQL 18": {"transaction_timeout=1h"},
	"MariaDB":       {"wait_timeout=3600", "idle_transaction_timeout=3600", "idle_write_transaction_timeout=3600"},
	"MySQL":         {"wait_timeout=3600"},
}

// Each case waits for a lease, so they run concurrently, on keys of their own.
func testIdleLimit(t *testing.T, d database, source string, broker *client.Broker) {
	var cases sync.WaitGroup
	run := func(name, source string, test func(*testing.T, *sql.DB)) {
		cases.Go(func() { t.Run(name, func(t *testing.T) { test(t, open(t, d.driver, source)) }) })
	}
	for _, setting := range laxSettings[d.name] {
		run("frozen with "+setting, source+"?"+setting, func(t *testing.T, db *sql.DB) { testFrozenHolder(t, db, d.dialect, setting) })
	}
	if d.dialect == fence.PostgreSQL {
		run("frozen caller of Check", source, func(t *testing.T, db *sql.DB) { testFrozenCheck(t, db, broker) })
		run("busy holder", source, testBusyHolder)
	}
	cases.Wait()
}

// The successor runs inside the frozen holder's transaction, so it can only pass if the database aborts that one.
func testFrozenHolder(t *testing.T, db *sql.DB, d *fence.Dialect, key string) {
	ctx, cancel := context.WithTimeout(background, patience)
	defer cancel()
	must(t, d.Transact(ctx, db, nil, holder(1, key), noWork)) // InnoDB may deadlock the waiters for adjacent new rows that roll back
	successor := errors.New("not run")
	err := d.Transact(background, db, nil, grant{[]string{key}, 1, shortLease}, func(*sql.Tx) error {
		successor = d.Transact(ctx, db, nil, holder(2, key), noWork)
		return nil
	})
	if !errors.Is(err, fence.ErrTransactionLost) || successor != nil {
		t.Errorf("frozen holder: %v, successor: %v", err, successor)
	}
}

func testFrozenCheck(t *testing.T, db *sql.DB, broker *client.Broker) {
	ticket, err := broker.Acquire(background, "frozen", client.Lease(5*time.Second), client.Work(0))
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

// A holder that renews may work for longer than the lease that remained at the fence.
func testBusyHolder(t *testing.T, db *sql.DB) {
	must(t, fence.PostgreSQL.Transact(background, db, nil, grant{[]string{"busy"}, 1, shortLease}, func(tx *sql.Tx) error {
		_, err := tx.Exec("SELECT pg_sleep($1)", 1.1*shortLease.Seconds())
		return err
	}))
}

// The fence lowers a timeout only for its transaction, and never raises one.
func testConnectionSettings(t *testing.T, db *sql.DB, d *fence.Dialect) {
	db.SetMaxOpenConns(1)
	set, get := "SET SESSION wait_timeout = 100", "SELECT @@SESSION.wait_timeout"
	if d == fence.PostgreSQL {
		set = "SET idle_in_transaction_session_timeout = '100s'"
		get = "SELECT setting::int / 1000 FROM pg_settings WHERE name = 'idle_in_transaction_session_timeout'"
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
	if d == fence.MySQL {
		var autocommit bool
		must(t, db.QueryRow("SELECT @@autocommit").Scan(&autocommit))
		if !autocommit {
			t.Error("autocommit stayed off")
		}
	}
}
