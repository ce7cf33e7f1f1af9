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
 * @param settings assignments for MariaDB's SET STATEMENT, or nothing
 * @param timeoutSeconds what is left of the transaction's timeout, or 0 if it has none. It bounds the statements that can wait for a lock.
 */
record Sql(Connection connection, String settings, IntSupplier timeoutSeconds) {
    Sql(Connection connection) {
        this(connection, "", () -> 0);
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
            prepared.execute(); // MySQL's driver refuses executeUpdate and executeQuery for some prefixed statements
            return prepared.getUpdateCount();
        }
    }

    /** Returns the first value of a query, or 0 if it has no row. */
    long number(String query, Object... arguments) throws SQLException {
        try (PreparedStatement prepared = prepare(query)) {
            bind(prepared, arguments);
            prepared.execute();
            try (ResultSet rows = prepared.getResultSet()) {
                return rows.next() ? rows.getLong(1) : 0;
            }
        }
    }

    /** MariaDB's driver sends a timeout as a SET STATEMENT too, and the server heeds only one of two. */
    private PreparedStatement prepare(String statement) throws SQLException {
        int seconds = timeoutSeconds.getAsInt();
        if (!settings.isEmpty()) {
            String timeout = seconds == 0 ? "" : ", max_statement_time = " + seconds;
            return connection.prepareStatement("SET STATEMENT " + settings + timeout + " FOR " + statement);
        }
        PreparedStatement prepared = connection.prepareStatement(statement);
        if (seconds > 0) {
            prepared.setQueryTimeout(seconds);
        }
        return prepared;
    }

    private static void bind(PreparedStatement prepared, Object[] arguments) throws SQLException {
        for (int i = 0; i < arguments.length; i++) {
            prepared.setObject(i + 1, arguments[i]);
        }
    }
}
