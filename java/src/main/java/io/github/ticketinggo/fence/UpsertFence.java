package io.github.ticketinggo.fence;

import java.sql.SQLException;

/** The fence of PostgreSQL and SQLite. Both fail a write from an outdated snapshot themselves. */
final class UpsertFence {
    /** Locks the row. It writes a new version even if the token stays, so that older snapshots conflict with it. */
    private static final String RAISE = """
            INSERT INTO ticketing_fence AS f (name, token) VALUES (?, ?)
            ON CONFLICT (name) DO UPDATE SET token = excluded.token WHERE f.token <= ?""";
    private static final String READ = "SELECT token FROM ticketing_fence WHERE name = ?";
    /** Keeps a stricter limit. A timeout of 0 means none. */
    private static final String LIMIT_IDLE_TIME = """
            SELECT length(set_config('idle_in_transaction_session_timeout', ?, true))
            WHERE current_setting('idle_in_transaction_session_timeout')::interval NOT BETWEEN '1ms' AND ?::text::interval""";

    private UpsertFence() {}

    /** The limit comes first: the holder may freeze as soon as it has locked a row. */
    static void recordInPostgresql(Sql sql, Claim claim) throws SQLException {
        String limit = Math.min(claim.remaining().toMillis() + 1, Integer.MAX_VALUE) + "ms";
        sql.number(LIMIT_IDLE_TIME, limit, limit);
        record(sql, claim);
    }

    static void record(Sql sql, Claim claim) throws SQLException {
        long highestToReplace = claim.once() ? claim.token() - 1 : claim.token();
        for (String key : claim.keys()) {
            int changed = sql.update(RAISE, Claim.name(key), claim.token(), highestToReplace);
            if (changed == 0) {
                claim.checkAgainst(key, sql.number(READ, Claim.name(key)));
                throw new UnsafeFenceException("the database ignored a write to ticketing_fence; remove the trigger or rule on it");
            }
        }
    }
}
