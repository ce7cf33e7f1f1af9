package io.github.ticketinggo.fence;

import java.nio.ByteBuffer;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.sql.SQLException;

/**
 * The fence of MySQL and MariaDB. Under REPEATABLE READ, InnoDB lets a transaction write the latest version of a row while its plain
 * reads return an older snapshot. A successor would pass the fence and see a sold seat as free, so the fence reads its rows both ways.
 *
 * <p>Each key has a second row, its revision, which counts the transactions that left the token unchanged. Every fenced commit
 * changes one of the two.
 */
final class InnoDbFence {
    private static final String LOCK = "INSERT INTO ticketing_fence (name, token) VALUES (?, 0), (?, 0) ON DUPLICATE KEY UPDATE token = token";
    private static final String READ = "SELECT token FROM ticketing_fence WHERE name = ?";
    private static final String STORE = "UPDATE ticketing_fence SET token = ? WHERE name = ?";
    private static final String INCREMENT = "UPDATE ticketing_fence SET token = token + 1 WHERE name = ?";
    /** Returns 1 if MariaDB's innodb_snapshot_isolation is on. Older versions lack it, and MySQL skips the comment. */
    private static final String SNAPSHOT_ISOLATION = """
            SELECT 0 /*M! + (SELECT COUNT(*) FROM information_schema.SESSION_VARIABLES
            WHERE VARIABLE_NAME = 'INNODB_SNAPSHOT_ISOLATION' AND VARIABLE_VALUE = 'ON') */""";

    private InnoDbFence() {}

    static void record(Sql session, Claim claim) throws SQLException {
        Sql sql = withoutSnapshotIsolation(session);
        for (String key : claim.keys()) {
            sql.update(LOCK, Claim.name(key), revisionName(key));
        }
        // The first plain read opens the snapshot, so it must follow the last lock.
        boolean outdated = false;
        for (String key : claim.keys()) {
            long stored = sql.number(READ + " FOR UPDATE", Claim.name(key));
            claim.checkAgainst(key, stored);
            long revision = sql.number(READ + " FOR UPDATE", revisionName(key));
            outdated |= sql.number(READ, Claim.name(key)) != stored;
            outdated |= sql.number(READ, revisionName(key)) != revision;
            if (stored == claim.token()) {
                sql.update(INCREMENT, revisionName(key));
            } else {
                sql.update(STORE, claim.token(), Claim.name(key));
            }
        }
        if (outdated) { // after a stale token, which no retry can cure
            throw new OutdatedSnapshotException("an earlier read hides the last fenced commit; roll back, and retry with the fence first");
        }
    }

    /** With that setting, a statement opens the snapshot before it waits for a lock. A successor would fail for having waited. */
    private static Sql withoutSnapshotIsolation(Sql sql) throws SQLException {
        if (sql.number(SNAPSHOT_ISOLATION) == 0) {
            return sql;
        }
        return new Sql(sql.connection(), "innodb_snapshot_isolation = OFF", sql.timeoutSeconds());
    }

    /** Keys are UTF-8, so none starts with 0xFF. */
    private static byte[] revisionName(String key) {
        try {
            byte[] hash = MessageDigest.getInstance("SHA-256").digest(Claim.name(key));
            return ByteBuffer.allocate(1 + hash.length).put((byte) 0xFF).put(hash).array();
        } catch (NoSuchAlgorithmException e) {
            throw new AssertionError("every JVM has SHA-256", e);
        }
    }
}
