package io.github.ticketinggo.fence;

import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.function.IntSupplier;

/**
 * Runs statements on a connection.
 *
 * @param timeoutSeconds what is left of the transaction's timeout, or 0 if it has none. It bounds the statements that can wait for a lock.
 */
record Sql(Connection connection, IntSupplier timeoutSeconds) {
    Sql(Connection connection) {
        this(connection, () -> 0);
    }

    void execute(String statement) throws SQLException {
        try (Statement plain = connection.createStatement()) {
            plain.execute(statement);
        }
    }

    /** Runs a statement that can fail only if the transaction has ended or failed. */
    void executeInTransaction(String statement) {
        try {
            execute(statement);
        } catch (SQLException e) {
            throw new TransactionLostException(e);
        }
    }

    int update(String statement, Object... arguments) throws SQLException {
        try (PreparedStatement prepared = prepare(statement)) {
            bind(prepared, arguments);
            return prepared.executeUpdate();
        }
    }

    /** Returns the first value of a query, or 0 if it has no row. */
    long number(String query, Object... arguments) throws SQLException {
        try (PreparedStatement prepared = prepare(query)) {
            bind(prepared, arguments);
            try (ResultSet rows = prepared.executeQuery()) {
                return rows.next() ? rows.getLong(1) : 0;
            }
        }
    }

    /**
     * Runs a write without arguments. A driver may spend a round trip on preparing a statement, and MySQL's spends one on asking
     * whether the session is read-only unless the call is executeUpdate.
     */
    void write(String statement) throws SQLException {
        int seconds = timeoutSeconds.getAsInt();
        try (Statement plain = connection.createStatement()) {
            limit(plain, seconds);
            plain.executeUpdate(statement);
        }
    }

    /** Returns the first value of a query without arguments, which must have a row. */
    String text(String query) throws SQLException {
        int seconds = timeoutSeconds.getAsInt();
        try (Statement plain = connection.createStatement()) {
            limit(plain, seconds);
            try (ResultSet rows = plain.executeQuery(query)) {
                rows.next();
                return rows.getString(1);
            }
        }
    }

    private PreparedStatement prepare(String statement) throws SQLException {
        int seconds = timeoutSeconds.getAsInt();
        PreparedStatement prepared = connection.prepareStatement(statement);
        limit(prepared, seconds);
        return prepared;
    }

    private static void limit(Statement statement, int seconds) throws SQLException {
        if (seconds > 0) {
            statement.setQueryTimeout(seconds);
        }
    }

    private static void bind(PreparedStatement prepared, Object[] arguments) throws SQLException {
        for (int i = 0; i < arguments.length; i++) {
            prepared.setObject(i + 1, arguments[i]);
        }
    }
}
