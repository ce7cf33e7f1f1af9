package fence

import (
	"context"
	"fmt"
	"regexp"
)

// The names differ because work may call Guard, and on MySQL a savepoint replaces one with the same name.
const (
	workSavepoint  = "ticketing_fence_work"
	probeSavepoint = "ticketing_fence"
)

// forbidCommit opens a cursor that a commit evaluates, and then fails. random() keeps the planner from evaluating it.
const (
	earlyCommit  = "only the fence may commit this transaction"
	forbidCommit = "DECLARE ticketing_fence CURSOR WITH HOLD FOR SELECT ('" + earlyCommit + "' || left(random()::text, 0))::int"
	allowCommit  = "CLOSE ticketing_fence"
)

// refusal matches the errors with which a database refuses an early commit, or a write after the end of the fenced transaction.
// It matches the SQLSTATE, or the text for a driver that leaves it out. A replica refuses writes in the same way.
var refusal = regexp.MustCompile(`(?i)` + earlyCommit + `|\b25006\b|read.only transaction`)

// execInTransaction runs statements that can fail only if the transaction has ended or failed.
func execInTransaction(ctx context.Context, tx transaction, statements ...string) error {
	for _, statement := range statements {
		if _, err := tx.exec(ctx, statement); err != nil {
			return fmt.Errorf("%w (%w)", ErrTransactionLost, err)
		}
	}
	return nil
}

// requireOpen returns ErrTransactionLost if the database has ended tx without the driver's knowledge. Each statement would then
// commit by itself, and the fence would protect nothing.
func (d *Dialect) requireOpen(ctx context.Context, tx transaction) error {
	if !d.savepointBegins {
		return execInTransaction(ctx, tx, "SAVEPOINT "+probeSavepoint, "RELEASE SAVEPOINT "+probeSavepoint)
	}
	// BEGIN succeeds only outside a transaction. The caller's rollback ends the one that it then opens.
	if _, err := tx.exec(ctx, "BEGIN"); err == nil {
		return ErrTransactionLost
	}
	return nil
}
