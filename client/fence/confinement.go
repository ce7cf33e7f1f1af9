package fence

import (
	"context"
	"database/sql"
	"fmt"
	"slices"
	"time"
)

// restoreTimeout bounds the statements that restore a session. After it, the connection is discarded.
const restoreTimeout = 5 * time.Second

// A confinement has the database keep the work of Transact in one transaction, and restores the session afterwards.
// Call its methods in the order in which they are declared.
type confinement struct {
	engine engine
	conn   *sql.Conn
	// undo has the statements that restore the session, in their order.
	undo []string
}

// beforeBegin limits the idle time where that is a setting of the session.
func (c *confinement) beforeBegin(ctx context.Context, limit time.Duration) error {
	if c.engine != engineInnoDB {
		return nil
	}
	c.undo = []string{restoreSession()}
	return execOrDiscard(ctx, c.conn, limitSession(limit))
}

// beforeFence must run the first statement of tx, because on PostgreSQL it commits and begins again.
func (c *confinement) beforeFence(ctx context.Context, tx transaction) error {
	if c.engine != enginePostgreSQL {
		return nil
	}
	statements := forbidCommit
	pid, known := backendPID(c.conn)
	if known {
		c.undo = []string{allowLaterWrites}
		statements = forbidLaterWrites(pid) + "; " + forbidCommit
	}
	_, err := tx.exec(ctx, statements)
	return err
}

// beforeWork must follow the fence, whose write shows that the session was not read-only.
func (c *confinement) beforeWork(ctx context.Context, tx transaction) error {
	switch c.engine {
	case engineInnoDB:
		c.undo = append(c.undo, "SET SESSION TRANSACTION READ WRITE")
		return execInTransaction(ctx, tx, "SET SESSION TRANSACTION READ ONLY", "SAVEPOINT "+workSavepoint)
	case engineSQLite:
		return execInTransaction(ctx, tx, "SAVEPOINT "+workSavepoint)
	default:
		return nil
	}
}

// beforeCommit returns ErrTransactionLost unless tx is still the fenced transaction. A cursor or a savepoint ends with its
// transaction, however that ends, so being able to close or release it is the proof.
func (c *confinement) beforeCommit(ctx context.Context, tx transaction) error {
	if c.engine == enginePostgreSQL {
		return execInTransaction(ctx, tx, allowCommit+"; "+allowLaterWrites)
	}
	return execInTransaction(ctx, tx, "RELEASE SAVEPOINT "+workSavepoint)
}

// explain takes the place of beforeCommit after work has failed. It adds ErrTransactionLost to an error that an early end has caused.
func (c *confinement) explain(ctx context.Context, tx transaction, failure error) error {
	if !refusal.MatchString(failure.Error()) {
		return failure
	}
	err := c.beforeCommit(ctx, tx)
	if err == nil {
		return failure
	}
	return fmt.Errorf("%w (%w)", ErrTransactionLost, failure)
}

// restore undoes the changes to the session, or discards the connection.
func (c *confinement) restore(ctx context.Context, end outcome) {
	isRestored := c.engine == enginePostgreSQL && end == outcomeCommitted // together with the work
	if isRestored || len(c.undo) == 0 {
		return
	}
	statements := c.undo
	mayBeOpen := end == outcomeUnknown || (c.engine == engineInnoDB && end != outcomeCommitted)
	if mayBeOpen {
		// Turning autocommit on commits, and database/sql may not have rolled back yet: it does so in the background on a cancel.
		statements = slices.Insert(statements, 0, "ROLLBACK")
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), restoreTimeout)
	defer cancel()
	_ = execOrDiscard(ctx, c.conn, statements...)
}
