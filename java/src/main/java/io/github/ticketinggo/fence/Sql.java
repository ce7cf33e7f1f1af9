package io.github.ticketinggo.fence;

import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;

/** Runs statements on a connection, each with a prefix. */
record Sql(Connection connection, String prefix) {
    Sql(Connection connection) {
        this(connection, "");
    }

    void execute(String statement) throws SQLException {
        try (Statement plain = connection.createStatement()) {
            plain.execute(prefix + statement);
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
        try (PreparedStatement prepared = connection.prepareStatement(prefix + statement)) {
            bind(prepared, arguments);
            prepared.execute(); // MySQL's driver refuses executeUpdate and executeQuery for some prefixed statements
            return prepared.getUpdateCount();
        }
    }

    /** Returns the first value of a query, or 0 if it has no row. */
    long number(String query, Object... arguments) throws SQLException {
        try (PreparedStatement prepared = connection.prepareStatement(prefix + query)) {
            bind(prepared, arguments);
            prepared.execute();
            try (ResultSet rows = prepared.getResultSet()) {
                return rows.next() ? rows.getLong(1) : 0;
            }
        }
    }

    private static void bind(PreparedStatement prepared, Object[] arguments) throws SQLException {
        for (int i = 0; i < arguments.length; i++) {
            prepared.setObject(i + 1, arguments[i]);
        }
    }
}
