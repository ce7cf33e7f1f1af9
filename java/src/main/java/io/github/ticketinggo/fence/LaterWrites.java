package io.github.ticketinggo.fence;

import java.sql.Connection;
import java.sql.SQLException;
import java.util.OptionalInt;

/** Makes the later transactions of a session read-only, so that no write commits after an early end of the fenced one. */
final class LaterWrites {
    /** It prefers a reset to the value off, so that the session still follows the server's configuration. */
    static final String ALLOW_IN_POSTGRESQL = """
            SELECT set_config('ticketing.read_only', '', false),
                CASE WHEN set_config('default_transaction_read_only', NULL, false) = 'on'
                    THEN set_config('default_transaction_read_only', 'off', false) END
            WHERE current_setting('ticketing.read_only', true) = 'on' FOR UPDATE""";
    static final String FORBID_IN_INNODB = "SET SESSION TRANSACTION READ ONLY";
    static final String ALLOW_IN_INNODB = "SET SESSION TRANSACTION READ WRITE";

    private static final String FORBID_IN_POSTGRESQL = """
            SELECT set_config('ticketing.read_only', 'on', false), set_config('default_transaction_read_only', 'on', false)
            WHERE pg_backend_pid() = {pid} AND current_setting('default_transaction_read_only') = 'off' FOR UPDATE;
            COMMIT AND CHAIN""";

    private LaterWrites() {}

    /**
     * Returns the statements for a transaction that has run nothing yet. Only a committed setting outlasts a rollback, so they commit,
     * and chain a transaction with the same options. A pooler reports a process ID of its own. The setting would then reach its other
     * clients, so it stays unchanged.
     */
    static String forbidInPostgresql(int pid) {
        return FORBID_IN_POSTGRESQL.replace("{pid}", Integer.toString(pid));
    }

    /** Restores a PostgreSQL session whose fenced transaction has not committed. */
    static void allowAfterRollback(Sql sql) throws SQLException {
        Connection connection = sql.connection();
        if (connection.getAutoCommit()) {
            sql.execute(ALLOW_IN_POSTGRESQL);
            return;
        }
        connection.rollback();
        sql.execute(ALLOW_IN_POSTGRESQL);
        connection.commit();
    }

    /**
     * Returns the process ID that PostgreSQL's driver has received, if it has sent nothing in this transaction. With {@code autosave},
     * it returns none: the driver would look for its savepoint after the commit. The driver is no dependency of this library.
     */
    static OptionalInt pidIfUnused(Connection connection) throws SQLException {
        try {
            Class<?> type = Class.forName("org.postgresql.core.BaseConnection");
            if (!connection.isWrapperFor(type)) {
                return OptionalInt.empty();
            }
            Object driver = connection.unwrap(type);
            boolean isIdle = type.getMethod("getTransactionState").invoke(driver).toString().equals("IDLE");
            boolean autosaves = !type.getMethod("getAutosave").invoke(driver).toString().equals("NEVER");
            if (!isIdle || autosaves) {
                return OptionalInt.empty();
            }
            return OptionalInt.of((Integer) type.getMethod("getBackendPID").invoke(driver));
        } catch (ReflectiveOperationException e) {
            return OptionalInt.empty();
        }
    }

    /** MySQL's own driver asks whether the session is read-only, and would reject the writes of the fenced transaction too. */
    static boolean canForbidInInnoDb(Connection connection) throws SQLException {
        return connection.getMetaData().getDriverName().contains("MariaDB");
    }
}
