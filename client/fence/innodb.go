package fence

import (
	"context"
	"crypto/sha256"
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

// snapshotIsolation is 1 if MariaDB's innodb_snapshot_isolation is on. Older versions lack it, and MySQL skips the comment.
const snapshotIsolation = `SELECT 0 /*M! + (SELECT COUNT(*) FROM information_schema.SESSION_VARIABLES
	WHERE VARIABLE_NAME = 'INNODB_SNAPSHOT_ISOLATION' AND VARIABLE_VALUE = 'ON') */`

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

// withoutSnapshotIsolation returns tx with innodb_snapshot_isolation off for each statement. With that setting, a statement opens
// the snapshot before it waits for a lock, so a successor would fail merely for having waited at the fence.
func withoutSnapshotIsolation(ctx context.Context, tx transaction) (transaction, error) {
	on, err := tx.integer(ctx, snapshotIsolation)
	if err != nil || on == 0 {
		return tx, err
	}
	const prefix = "SET STATEMENT innodb_snapshot_isolation = OFF FOR "
	return transaction{
		exec: func(ctx context.Context, query string, args ...any) (int64, error) {
			return tx.exec(ctx, prefix+query, args...)
		},
		integer: func(ctx context.Context, query string, args ...any) (int64, error) {
			return tx.integer(ctx, prefix+query, args...)
		},
	}, nil
}
