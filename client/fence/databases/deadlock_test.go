package databases

import (
	"database/sql"
	"errors"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/client/fence"
)

// deadlock makes tx the victim of a real deadlock over the key "other", which lose must want. InnoDB ends the lighter transaction,
// so the rival first inserts many rows.
func deadlock(t *testing.T, db *sql.DB, tx *sql.Tx, lose func() error) {
	t.Helper()
	const bait = "SELECT id FROM seats WHERE id = 'seat-12' FOR UPDATE"
	_, err := tx.Exec(bait)
	must(t, err)
	rival, err := db.Begin()
	must(t, err)
	defer rival.Rollback()
	_, err = rival.Exec("INSERT INTO sales (buyer) VALUES (0)" + strings.Repeat(", (0)", 200))
	must(t, err)
	_, err = rival.Exec(lockOtherKey)
	must(t, err)
	done := make(chan error, 1) // the rival's only result
	go func() {                 // ends when the deadlock has undone tx
		_, err := rival.Exec(bait)
		done <- err
	}()
	if err := lose(); !errors.Is(err, errDeadlock) {
		t.Fatalf("got %v, want a deadlock", err)
	}
	must(t, <-done)
}

const lockOtherKey = "SELECT token FROM ticketing_fence WHERE name = 'other' FOR UPDATE"

// A checkout stores an order, ignores a deadlock that has undone it, and fences and sells again.
func testRetryAfterDeadlock(t *testing.T, db *sql.DB, d *fence.Dialect) {
	must(t, d.Transact(background, db, nil, holder(1, "seat-12", "other"), noWork))
	for name, fail := range map[string]func(*sql.Tx) error{
		"at the fence": func(tx *sql.Tx) error { return d.Guard(background, tx, holder(1, "other")) },
		"in a savepoint": func(tx *sql.Tx) error {
			_, err := tx.Exec("SAVEPOINT sale")
			must(t, err)
			must(t, d.Guard(background, tx, holder(1, "seat-12")))
			_, err = tx.Exec(lockOtherKey)
			_, _ = tx.Exec("ROLLBACK TO sale")
			return err
		},
	} {
		checkout := func(tx *sql.Tx) error {
			_, err := tx.Exec("INSERT INTO sales (buyer) VALUES (1)")
			must(t, err)
			deadlock(t, db, tx, func() error { return fail(tx) })
			if err := d.Guard(background, tx, holder(1, "seat-12")); err != nil {
				return err
			}
			return sell(tx)
		}
		inBlock := d.Transact(background, db, nil, holder(1, "seat-12"), checkout)
		tx, err := db.Begin()
		must(t, err)
		guarded := checkout(tx)
		must(t, tx.Rollback())
		if !errors.Is(inBlock, fence.ErrTransactionLost) || !errors.Is(guarded, fence.ErrTransactionLost) {
			t.Errorf("%s: Transact returned %v and Guard %v, want %v", name, inBlock, guarded, fence.ErrTransactionLost)
		}
		if taken, err := sold(db); taken || err != nil {
			t.Fatalf("%s: sold = %v, %v", name, taken, err)
		}
	}
}
