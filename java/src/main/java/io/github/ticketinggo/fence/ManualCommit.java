package io.github.ticketinggo.fence;

import java.sql.Connection;
import java.sql.SQLException;

/** Turns auto-commit off until it is closed, and then rolls back what has not been committed. */
final class ManualCommit implements AutoCloseable {
    private final Connection connection;
    private final boolean wasAutoCommit;
    private boolean committed;

    ManualCommit(Connection connection) throws SQLException {
        this.connection = connection;
        this.wasAutoCommit = connection.getAutoCommit();
        connection.setAutoCommit(false);
    }

    void commit() throws SQLException {
        connection.commit();
        committed = true;
    }

    /** Turning auto-commit on commits, so it happens only after a successful rollback. */
    @Override
    public void close() throws SQLException {
        try {
            if (!committed) {
                connection.rollback();
            }
            connection.setAutoCommit(wasAutoCommit);
        } catch (SQLException e) {
            FencedTransaction.abort(connection);
            if (!committed) {
                throw e;
            }
        }
    }
}
