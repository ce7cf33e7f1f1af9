package databases

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/client/fence"
)

func testRoundTrips(t *testing.T, d database, source string) {
	wire := startRelay(t, source, "", "")
	db := open(t, d.driver, wire.source)
	plain := func(guard func(*sql.Tx) error) {
		tx, err := db.Begin()
		must(t, err)
		must(t, guard(tx))
		must(t, tx.Commit())
	}
	// pgx pings a connection that has been idle for a second, and prepares a statement at its first use.
	least := func(transact func()) int64 {
		return min(wire.count(transact), wire.count(transact), wire.count(transact))
	}
	wantBlock, wantGuard := int64(3), int64(3)
	if d.dialect == fence.MySQL {
		wantBlock, wantGuard = 9, 5
	}
	unfenced := least(func() { plain(noWork) })
	var token uint64
	for _, size := range []int{1, 4, 16} {
		for _, step := range []uint64{1, 0} { // a new token each time, and the same one
			cart := func() grant {
				token += step
				return holder(token, seats(size)...)
			}
			block := least(func() { must(t, d.dialect.Transact(background, db, nil, cart(), noWork)) })
			guard := least(func() { plain(func(tx *sql.Tx) error { return d.dialect.Guard(background, tx, cart()) }) })
			if block-unfenced != wantBlock || guard-unfenced != wantGuard {
				t.Errorf("%d keys: Transact adds %d and Guard %d, want %d and %d", size, block-unfenced, guard-unfenced, wantBlock, wantGuard)
			}
		}
	}
}

func seats(n int) []string {
	keys := make([]string, n)
	for i := range keys {
		keys[i] = fmt.Sprint("seat-", i)
	}
	return keys
}

// The table is so small that InnoDB would scan it for a list of names. At SERIALIZABLE, even its plain reads take locks.
func testLockOrder(t *testing.T, db *sql.DB, d *fence.Dialect) {
	ctx, cancel := context.WithTimeout(background, patience)
	defer cancel()
	must(t, d.Transact(ctx, db, nil, holder(1, "B", "a", "m", "z", "é"), noWork))
	waiter := make(chan error, 1) // for the only result
	must(t, d.Transact(ctx, db, nil, holder(2, "m"), func(*sql.Tx) error {
		for _, level := range []sql.IsolationLevel{sql.LevelDefault, sql.LevelReadCommitted, sql.LevelSerializable} {
			must(t, d.Transact(ctx, db, &sql.TxOptions{Isolation: level}, holder(3, "B", "a", "z", "é"), noWork))
		}
		// It ends when this transaction has ended.
		go func() { waiter <- d.Transact(ctx, db, nil, holder(4, "é", "z", "m", "a", "B"), noWork) }()
		awaitLocked(ctx, t, db, "B")
		awaitLocked(ctx, t, db, "a")
		return d.Transact(ctx, db, nil, holder(3, "z", "é"), noWork)
	}))
	must(t, <-waiter)
}

func awaitLocked(ctx context.Context, t *testing.T, db *sql.DB, key string) {
	t.Helper()
	for range time.Tick(5 * time.Millisecond) {
		err := db.QueryRowContext(ctx, "SELECT 1 FROM ticketing_fence WHERE name = '"+key+"' FOR UPDATE SKIP LOCKED").Scan(new(int))
		if errors.Is(err, sql.ErrNoRows) {
			return
		}
		must(t, err)
	}
}

// Whichever key of a set has changed, and whether its token has or not, the fence notices.
func testEveryKeyIsChecked(t *testing.T, db *sql.DB, d *fence.Dialect) {
	keys := []string{"", "a", `b,"\`}
	for i, key := range keys {
		token := uint64(10 * (i + 1))
		must(t, d.Transact(background, db, nil, holder(token, key), noWork))
		for want, h := range map[error]fence.Holder{
			fence.ErrStale:    holder(token-1, keys...),
			fence.ErrRepeated: fence.Once(holder(token, keys...)),
		} {
			if err := d.Transact(background, db, nil, h, noWork); err != want { //nolint:errorlint // ErrRepeated wraps ErrStale
				t.Errorf("key %q: got %v, want %v", key, err, want)
			}
		}
		if d == fence.SQLite {
			continue
		}
		for _, observed := range keys { // the token stays for key, and rises for the others
			must(t, d.Transact(background, db, nil, holder(token, key), noWork))
			tx, err := db.BeginTx(background, &sql.TxOptions{Isolation: sql.LevelRepeatableRead})
			must(t, err)
			_, err = sold(tx)
			must(t, err)
			must(t, d.Transact(background, db, nil, holder(token, keys...), noWork))
			if err := d.Guard(background, tx, holder(token+1, "0", observed)); err == nil || errors.Is(err, fence.ErrStale) {
				t.Errorf("a snapshot hides a commit on %q: %v", observed, err)
			}
			must(t, tx.Rollback())
			token++
		}
	}
}

// Outside strict mode, the key's row gets another name, and the fence must not take it for a new key each time.
func testTruncatedKey(t *testing.T, db *sql.DB, d *fence.Dialect) {
	err := d.Transact(background, db, nil, holder(1, strings.Repeat("k", 129)), noWork)
	if err == nil || !strings.Contains(err.Error(), "too long for ticketing_fence") {
		t.Errorf("got %v, want a rejection of the key", err)
	}
}

// The relay renames the setting, so that the server does not know it.
func testWithoutSnapshotIsolation(t *testing.T, d database, source string) {
	wire := startRelay(t, source, "snapshot_isolation", "snapshot_isolatiox")
	testTransact(t, open(t, d.driver, wire.source), d.dialect)
}
