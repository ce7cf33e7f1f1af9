package io.github.ticketinggo.fence;

import io.github.ticketinggo.Holder;
import java.sql.Connection;
import java.sql.SQLDataException;
import java.sql.SQLException;
import javax.sql.DataSource;
import org.jspecify.annotations.Nullable;

/**
 * The fence of a database. In the transaction that does the work, it records the holder's token for each key, and fails if the
 * database has seen a higher one.
 *
 * <pre>{@code
 * boolean sold = Fence.POSTGRESQL.transact(dataSource, hold, connection -> {
 *     try (var sale = connection.prepareStatement("INSERT INTO orders (seat, buyer) VALUES (?, ?) ON CONFLICT (seat) DO NOTHING")) {
 *         sale.setString(1, seat);
 *         sale.setString(2, buyer);
 *         return sale.executeUpdate() == 1;   // false if an earlier holder has bought the seat
 *     }
 * });
 * }</pre>
 *
 * <p>The unique constraint on the seat also stops a write that bypasses the fence.
 *
 * <p>The fence waits for the previous holder's transaction, so decide only on what you read after it. This class is for plain JDBC.
 * Use {@link SpringFence} in Spring's transactions, and {@link HibernateFence} with Hibernate alone.
 *
 * <p>The fence's own exceptions are unchecked, so that frameworks roll back on them.
 */
public enum Fence {
    /** PostgreSQL. */
    POSTGRESQL("(name bytea PRIMARY KEY, token bigint NOT NULL)"),
    /** MySQL and MariaDB, with either driver. */
    MYSQL("(name varbinary(128) PRIMARY KEY, token bigint NOT NULL) ENGINE = InnoDB"),
    /** SQLite. */
    SQLITE("(name BLOB PRIMARY KEY, token INTEGER NOT NULL) WITHOUT ROWID");

    /**
     * The body of a fenced transaction.
     *
     * @param <T> the type of its result
     */
    @FunctionalInterface
    public interface Work<T extends @Nullable Object> {
        /** Reads and writes on the connection, and leaves the commit to the fence. */
        T run(Connection connection) throws SQLException;
    }

    static final String NARROW_COLUMN = "ticketing_fence.token is too small for this token; change the column to bigint";
    static final String OUT_OF_RANGE = "22003"; // an SQLSTATE
    private static final int MYSQL_OUT_OF_RANGE = 1264; // MySQL's driver reports it with the SQLSTATE of a long string

    private final String columns;

    Fence(String columns) {
        this.columns = columns;
    }

    /**
     * Returns the fence of a connection's database.
     *
     * @throws UnsafeFenceException if there is none
     */
    public static Fence of(Connection connection) throws SQLException {
        String product = connection.getMetaData().getDatabaseProductName();
        return switch (product) {
            case "PostgreSQL" -> POSTGRESQL;
            case "MySQL", "MariaDB" -> MYSQL;
            case "SQLite" -> SQLITE;
            default -> throw new UnsafeFenceException("the fence supports PostgreSQL, MySQL, MariaDB and SQLite, not " + product);
        };
    }

    /**
     * Restricts a holder to one committed transaction: a further one fails with {@link RepeatedTokenException}. After a commit with
     * an unknown outcome, a retry therefore either does the work or reports that it was done.
     */
    public static Holder once(Holder holder) {
        return new Claim.Once(holder);
    }

    /** Returns the statement that creates the table {@code ticketing_fence} unless it exists. Never delete rows from it. */
    public String schema() {
        return "CREATE TABLE IF NOT EXISTS ticketing_fence " + columns;
    }

    /**
     * Begins a transaction, fences it, runs the work, and commits. It rolls back after any exception. The database aborts the
     * transaction once it has been idle for the lease that remained at the fence. Inside a transaction of a framework other than
     * Spring, use {@link #guard}: this call would commit that transaction if the data source returns its connection.
     *
     * @throws StaleTokenException if a later holder has passed, or if no lease is left
     * @throws TransactionLostException if the fenced transaction did not last until the work returned
     * @throws UnsafeFenceException inside a transaction of Spring
     */
    public <T extends @Nullable Object> T transact(DataSource dataSource, Holder holder, Work<T> work) throws SQLException {
        holder.markFenced(false);
        Frameworks.rejectSpringTransaction();
        try (Connection connection = dataSource.getConnection();
                FencedTransaction transaction = new FencedTransaction(this, connection);
                ManualCommit manual = new ManualCommit(connection)) {
            transaction.guard(holder, true);
            transaction.forbidLaterWritesInInnoDb();
            T result = run(work, connection, transaction);
            transaction.verify();
            manual.commit();
            transaction.committed();
            holder.markFenced(true);
            return result;
        }
    }

    private static <T extends @Nullable Object> T run(Work<T> work, Connection connection, FencedTransaction transaction) throws SQLException {
        try {
            return work.run(connection);
        } catch (SQLException | RuntimeException e) {
            transaction.throwIfRefusal(e);
            throw e;
        }
    }

    /**
     * Fences the open transaction of a connection. The commit is yours, and you must roll back after any exception. Prefer
     * {@link #transact}: this call protects nothing after a commit, a rollback or a deadlock, and on MySQL and MariaDB it does not
     * limit the idle time. It cannot see the commit, so call {@link Holder#markFenced} after that.
     *
     * @throws StaleTokenException if a later holder has passed, or if no lease is left
     * @throws OutdatedSnapshotException if an earlier read hides the last fenced commit
     * @throws UnsafeFenceException if the connection is in auto-commit mode, or if Spring or Hibernate manages the transaction
     */
    public void guard(Connection connection, Holder holder) throws SQLException {
        holder.markFenced(false);
        Frameworks.rejectSpringTransaction();
        Frameworks.rejectHibernateWork();
        guardManaged(connection, holder);
    }

    /** Like {@link #guard}, for callers that take care of the framework. */
    void guardManaged(Connection connection, Holder holder) throws SQLException {
        Claim claim = Claim.of(holder);
        Sql sql = new Sql(connection);
        rejectAutoCommit(connection);
        requireTransaction(sql);
        record(sql, claim);
    }

    static void rejectAutoCommit(Connection connection) throws SQLException {
        if (connection.getAutoCommit()) {
            throw new UnsafeFenceException("the connection is in auto-commit mode, where a fence protects nothing; use Fence.transact");
        }
    }

    /** Asks the database, because a statement may have ended the transaction without the driver's knowledge. */
    void requireTransaction(Sql sql) {
        switch (this) {
            case POSTGRESQL -> sql.executeInTransaction("SAVEPOINT ticketing_fence; RELEASE SAVEPOINT ticketing_fence");
            case MYSQL -> InnoDbFence.requireTransaction(sql);
            case SQLITE -> UpsertFence.requireTransactionInSqlite(sql);
        }
    }

    void record(Sql sql, Claim claim) throws SQLException {
        try {
            switch (this) {
                case POSTGRESQL -> UpsertFence.recordInPostgresql(sql, claim);
                case MYSQL -> InnoDbFence.record(sql, claim);
                case SQLITE -> UpsertFence.recordInSqlite(sql, claim);
            }
        } catch (SQLException e) {
            boolean isTruncated = this == MYSQL && e.getErrorCode() == MYSQL_OUT_OF_RANGE;
            if (isTruncated || OUT_OF_RANGE.equals(e.getSQLState())) {
                throw new SQLDataException(NARROW_COLUMN, OUT_OF_RANGE, e);
            }
            throw e;
        }
    }
}
