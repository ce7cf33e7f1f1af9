package io.github.ticketinggo.fence;

import java.sql.SQLException;
import java.time.Duration;

/** Lowers and restores the idle timeouts of a MySQL or MariaDB session, which has no settings that end with a transaction. */
final class IdleLimit {
    // Assignments to the session variable {}. A user variable keeps its previous value.
    private static final String PREVIOUS = "COALESCE(@ticketing_{}, @@{})";
    private static final String LOWER = "@ticketing_{} = " + PREVIOUS + ", SESSION {} = CAST(LEAST(@@{}, {seconds}) AS UNSIGNED)";
    private static final String RESTORE = "SESSION {} = CAST(" + PREVIOUS + " AS UNSIGNED), @ticketing_{} = NULL";

    private IdleLimit() {}

    static void lower(Sql sql, Duration limit) {
        sql.executeInTransaction(setAll(LOWER.replace("{seconds}", Long.toString(limit.toSeconds() + 1))));
    }

    static void restore(Sql sql) throws SQLException {
        sql.execute(setAll(RESTORE));
    }

    /** Only MariaDB has the timeouts in the comment. They override wait_timeout inside a transaction, unless they are 0. */
    private static String setAll(String assignment) {
        return "SET %s /*M! , %s, %s, %s */".formatted(
                assignment.replace("{}", "wait_timeout"),
                assignment.replace("{}", "idle_transaction_timeout"),
                assignment.replace("{}", "idle_write_transaction_timeout"),
                assignment.replace("{}", "idle_readonly_transaction_timeout"));
    }
}
