package fence

import (
	"context"
	"crypto/sha256"
	"database/sql"
	"database/sql/driver"
	"fmt"
	"time"
)

// Under REPEATABLE READ, InnoDB lets a transaction write the latest version of a row while its plain reads still return an older
// snapshot. A successor would pass the fence and see a sold seat as free. The fence detects that by reading its own rows both ways.
//
// Each key has a second row, its revision, which counts the transactions that left the token unchanged. Every fenced commit
// changes one of the two.
const (
	lockRows          = `INSERT INTO ticketing_fence (name, token) VALUES (?, 0), (?, 0) ON DUPLICATE KEY UPDATE token = token`
	readRow           = `SELECT COALESCE(MAX(token), 0) FROM ticketing_fence WHERE name = ?`
	incrementRevision = `UPDATE ticketing_fence SET token = token + 1 WHERE name = ?`
)

// restoreTimeout bounds the statement that restores wait_timeout. After it, the connection is discarded.
const restoreTimeout = 5 * time.Second

// revisionName returns the name of a key's revision row. Keys are UTF-8, so none starts with 0xFF.
func revisionName(key string) []byte {
	sum := sha256.Sum256([]byte(key))
	return append([]byte{0xFF}, sum[:]...)
}

// lockInnoDB locks the rows of keys, and reports whether the transaction's snapshot of any of them is outdated.
func lockInnoDB(ctx context.Context, tx transaction, keys []string) (outdated bool, err error) {
	var names [][]byte
	for _, key := range keys {
		name, revision := []byte(key), revisionName(key)
		if _, err := tx.exec(ctx, lockRows, name, revision); err != nil {
			return false, err
		}
		names = append(names, name, revision)
	}
	// The first plain read opens the snapshot, so it must follow the last lock.
	for _, name := range names {
		latest, err := tx.integer(ctx, readRow+" FOR UPDATE", name)
		if err != nil {
			return false, err
		}
		if latest == 0 {
			continue
		}
		if visible, err := tx.integer(ctx, readRow, name); err != nil || visible != latest {
			return true, err
		}
	}
	return false, nil
}

// limitSession has the server close conn once it has been idle for limit, until restore is called.
func limitSession(ctx context.Context, conn *sql.Conn, limit time.Duration) (restore func(), err error) {
	set := func(ctx context.Context, seconds int64) error {
		_, err := conn.ExecContext(ctx, fmt.Sprintf("SET SESSION wait_timeout = %d", seconds))
		if err != nil { // a connection with an unknown timeout must not return to the pool
			_ = conn.Raw(func(any) error { return driver.ErrBadConn })
		}
		return wrap(err)
	}
	var previous int64
	if err := conn.QueryRowContext(ctx, "SELECT @@SESSION.wait_timeout").Scan(&previous); err != nil {
		return nil, wrap(err)
	}
	if err := set(ctx, min(previous, int64(max(limit, 0)/time.Second)+1)); err != nil {
		return nil, err
	}
	return func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), restoreTimeout)
		defer cancel()
		_ = set(ctx, previous)
	}, nil
}
