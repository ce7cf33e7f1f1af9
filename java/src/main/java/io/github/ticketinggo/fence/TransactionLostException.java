package io.github.ticketinggo.fence;

import io.github.ticketinggo.TicketingException;
import java.sql.SQLException;
import org.jspecify.annotations.Nullable;

/**
 * The fenced transaction ended or failed before its commit: through a commit or rollback, DDL with an implicit commit, an ignored
 * error or a lost connection. What is uncommitted is rolled back, but the fence cannot undo a commit. If one of the application's
 * statements or the commit meets the lost connection first, the driver's or the framework's exception is thrown instead.
 */
public final class TransactionLostException extends TicketingException {
    private static final long serialVersionUID = 1L;

    /** Creates an exception with the database's error, if there is one. */
    public TransactionLostException(@Nullable SQLException cause) {
        super("the fenced transaction ended or failed before its commit; do not commit or roll back inside it, "
                + "and fence it before any savepoint or NESTED transaction", cause);
    }
}
