package io.github.ticketinggo.fence;

import static java.util.stream.Collectors.joining;

import java.sql.SQLException;
import java.util.HexFormat;

/** The fence of PostgreSQL and SQLite. Both fail a write from an outdated snapshot themselves. */
final class UpsertFence {
    /**
     * Lowers the idle timeout, unless it is stricter already, and stores the token for each key that accepts it. Returns the position
     * of the first other key, counted from 1, or 0. A row is rewritten even if its token stays, so that older snapshots conflict with it.
     */
    private static final String RAISE_IN_POSTGRESQL = """
            WITH wanted (name, position) AS (
                SELECT * FROM unnest(?::text::bytea[]) WITH ORDINALITY
            ), limited AS (
                SELECT CASE WHEN current_setting('idle_in_transaction_session_timeout')::interval NOT BETWEEN '1ms' AND ?::text::interval
                    THEN set_config('idle_in_transaction_session_timeout', ?, true) END
            ), raised AS (
                INSERT INTO ticketing_fence AS f (name, token) SELECT name, ? FROM limited, wanted ORDER BY position
                ON CONFLICT (name) DO UPDATE SET token = excluded.token WHERE f.token <= ? RETURNING name
            )
            SELECT COALESCE(min(position), 0) FROM wanted WHERE name NOT IN (SELECT name FROM raised)""";
    private static final String RAISE_IN_SQLITE = """
            INSERT INTO ticketing_fence AS f (name, token) VALUES (?, ?)
            ON CONFLICT (name) DO UPDATE SET token = excluded.token WHERE f.token <= ?""";
    private static final String READ = "SELECT token FROM ticketing_fence WHERE name = ?";

    private UpsertFence() {}

    static void recordInPostgresql(Sql sql, Claim claim) throws SQLException {
        String limit = Math.min(claim.remaining().toMillis() + 1, Integer.MAX_VALUE) + "ms";
        String names = claim.keys().stream()
                .map(key -> "\"\\\\x" + HexFormat.of().formatHex(Claim.name(key)) + "\"")
                .collect(joining(",", "{", "}"));
        int rejected = (int) sql.number(RAISE_IN_POSTGRESQL, names, limit, limit, claim.token(), claim.highestAccepted());
        if (rejected > 0) {
            reject(sql, claim, claim.keys().get(rejected - 1), READ + " FOR UPDATE"); // or Pgpool-II may ask a standby
        }
    }

    /** Takes a statement for each key, because SQLite has no round trips to save. */
    static void recordInSqlite(Sql sql, Claim claim) throws SQLException {
        for (String key : claim.keys()) {
            int changed = sql.update(RAISE_IN_SQLITE, Claim.name(key), claim.token(), claim.highestAccepted());
            if (changed == 0) {
                reject(sql, claim, key, READ);
            }
        }
    }

    /** A savepoint would begin a transaction here. BEGIN succeeds only outside one, and the caller's rollback ends it. */
    static void requireTransactionInSqlite(Sql sql) {
        try {
            sql.execute("BEGIN");
        } catch (SQLException expected) {
            return;
        }
        throw new TransactionLostException(null);
    }

    /** The reason needs a statement of its own: the snapshot of the upsert predates the commit that the upsert waited for. */
    private static void reject(Sql sql, Claim claim, String key, String read) throws SQLException {
        claim.checkAgainst(key, sql.number(read, Claim.name(key)));
        throw new UnsafeFenceException("the database ignored a write to ticketing_fence; remove the trigger or rule on it");
    }
}
