package io.github.ticketinggo.fence;

import java.sql.DatabaseMetaData;
import java.sql.SQLException;

/**
 * Keeps a fenced transaction from being replayed. With {@code transactionReplay}, MariaDB's driver sends a lost transaction's
 * statements again on a new connection. It ignores their results, so a stale holder would pass the fence, but it stops at an error.
 *
 * <p>The server draws a random value, and the next statement compares it with a copy in its own text. A replay draws another value.
 * A connection's ID would not do: another server, or a restarted one, may give out the same.
 *
 * <p>The trap also rolls back. Otherwise a replay that {@code rollback()} has set off would leave the writes from before the fence
 * for the next {@code setAutoCommit(true)} to commit.
 */
final class ReplayTrap {
    private ReplayTrap() {}

    /** Sends nothing unless the driver replays. That records statements only once the transaction has used a table. */
    static void set(Sql sql) throws SQLException {
        DatabaseMetaData database = sql.connection().getMetaData();
        String url = database.getURL(); // the driver builds it from all its options, however they were given
        if (url == null || !url.contains("transactionReplay=true")) {
            return;
        }
        String run = sql.text("SELECT @ticketing_run := UUID()");
        if (database.getDatabaseProductVersion().contains("MariaDB")) {
            sql.execute("IF @ticketing_run <> '" + run + "' THEN ROLLBACK; SIGNAL SQLSTATE '40000' SET MESSAGE_TEXT = "
                    + "'the connection was lost, and a fenced transaction cannot be replayed; retry it from its start'; END IF");
        } else { // MySQL has no IF outside stored programs
            sql.execute("SET @ticketing_step = IF(@ticketing_run = '" + run + "', 'DO 0', 'KILL CONNECTION_ID()')");
            sql.execute("PREPARE ticketing_step FROM @ticketing_step");
            sql.execute("EXECUTE ticketing_step");
        }
    }
}
