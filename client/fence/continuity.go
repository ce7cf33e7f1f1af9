package fence

import (
	"context"
	"fmt"
)

// The names differ because work may call Guard, and on MySQL a savepoint replaces one with the same name.
const (
	workSavepoint  = "ticketing_fence_work"
	probeSavepoint = "ticketing_fence"
)

// inOneTransaction calls work, and returns ErrTransactionLost unless the same transaction was open before and after it.
// A savepoint ends with its transaction, however that ends, so being able to release it is the proof.
func inOneTransaction(ctx context.Context, tx transaction, savepoint string, work func() error) error {
	if _, err := tx.exec(ctx, "SAVEPOINT "+savepoint); err != nil {
		return fmt.Errorf("%w (%w)", ErrTransactionLost, err)
	}
	if err := work(); err != nil {
		return err
	}
	if _, err := tx.exec(ctx, "RELEASE SAVEPOINT "+savepoint); err != nil {
		return fmt.Errorf("%w (%w)", ErrTransactionLost, err)
	}
	return nil
}

// requireOpen returns ErrTransactionLost if the database has ended tx without the driver's knowledge. Each statement would then
// commit by itself, and the fence would protect nothing.
func (d *Dialect) requireOpen(ctx context.Context, tx transaction) error {
	if !d.savepointBegins {
		return inOneTransaction(ctx, tx, probeSavepoint, func() error { return nil })
	}
	// BEGIN succeeds only outside a transaction. The caller's rollback ends the one that it then opens.
	if _, err := tx.exec(ctx, "BEGIN"); err == nil {
		return ErrTransactionLost
	}
	return nil
}
