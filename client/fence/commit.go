package fence

import (
	"context"
	"database/sql"
	"errors"
	"sync/atomic"
	"time"
)

// commitGrace is how long a commit may go on after its context was canceled.
const commitGrace = 10 * time.Second

// A sparedTx is a transaction whose commit outlasts a cancellation. A lost lease cancels the context of the work, and some drivers
// would then abandon a commit that succeeds, so that the caller repeats it. The context's deadline still applies.
type sparedTx struct {
	*sql.Tx
	committing atomic.Bool
	outcome    outcome
}

// outcome is what is known of the end of a transaction.
type outcome int

const (
	outcomeUnknown outcome = iota // the transaction may still be open
	outcomeCommitted
	outcomeRolledBack
)

// beginSpared begins a transaction. The caller must call end, which rolls back whatever has not been committed.
func beginSpared(ctx context.Context, conn *sql.Conn, opts *sql.TxOptions) (_ *sparedTx, end func(), err error) {
	tx := new(sparedTx)
	detached, cancel := detach(ctx)
	stop := context.AfterFunc(ctx, func() {
		switch {
		case errors.Is(ctx.Err(), context.DeadlineExceeded): // detached ends by itself, with that error
		case tx.committing.Load():
			time.AfterFunc(commitGrace, cancel)
		default:
			cancel()
		}
	})
	tx.Tx, err = conn.BeginTx(detached, opts)
	if err != nil {
		stop()
		cancel()
		return nil, nil, err
	}
	return tx, func() {
		err := tx.Rollback()
		if err == nil {
			tx.outcome = outcomeRolledBack
		}
		stop()
		cancel()
	}, nil
}

// commit commits, unless ctx has ended already.
func (tx *sparedTx) commit(ctx context.Context) error {
	tx.committing.Store(true) // before the check, so that a cancellation either prevents the commit or spares it
	if err := ctx.Err(); err != nil {
		return err
	}
	err := tx.Commit()
	if err == nil {
		tx.outcome = outcomeCommitted
	}
	return err
}

// detach returns a context that has the values and the deadline of ctx, but is not canceled with it.
func detach(ctx context.Context) (context.Context, context.CancelFunc) {
	if deadline, ok := ctx.Deadline(); ok {
		return context.WithDeadline(context.WithoutCancel(ctx), deadline)
	}
	return context.WithCancel(context.WithoutCancel(ctx))
}
