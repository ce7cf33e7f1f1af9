package io.github.ticketinggo.fence;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowable;

import com.zaxxer.hikari.HikariDataSource;
import io.github.ticketinggo.Holder;
import io.github.ticketinggo.InvalidRequestException;
import io.github.ticketinggo.Waits;
import java.nio.ByteBuffer;
import java.security.MessageDigest;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.SQLException;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import org.springframework.jdbc.core.JdbcTemplate;

@Tag("servers")
class FenceTest {
    static final String ALL = "io.github.ticketinggo.fence.Database#selected";
    static final String SERVERS = "io.github.ticketinggo.fence.Database#servers";
    static final String INNODB = "io.github.ticketinggo.fence.Database#innoDb";

    @ParameterizedTest
    @MethodSource(ALL)
    void aStaleHolderIsRejectedAndTheCurrentOneMayRepeat(Database database) {
        long seat = database.newSeat();
        assertThat(database.sellElsewhere(FixedHolder.of(seat, 2), seat, "current")).isTrue();
        assertThat(database.sellElsewhere(FixedHolder.of(seat, 2), seat, "again")).isFalse();
        assertThatThrownBy(() -> database.sellElsewhere(FixedHolder.of(seat, 1), seat, "stale")).isExactlyInstanceOf(StaleTokenException.class);
        assertThatThrownBy(() -> database.sellElsewhere(Fence.once(FixedHolder.of(seat, 2)), seat, "once"))
                .isInstanceOf(RepeatedTokenException.class);
        assertThat(database.sellElsewhere(Fence.once(FixedHolder.of(seat, 3)), seat, "next")).isFalse();
        assertThat(database.buyer(seat)).isEqualTo("current");
    }

    @ParameterizedTest
    @MethodSource(ALL)
    void severalCartsCommitTogetherOrNotAtAll(Database database) throws SQLException {
        long first = database.newSeat();
        long second = database.newSeat();
        Fence fence = database.fence();
        fence.transact(database.pool(), FixedHolder.of(second, 5), connection -> true);
        assertThatThrownBy(() -> fence.transact(database.pool(), FixedHolder.of(first, 8), connection -> {
            fence.guard(connection, FixedHolder.of(second, 4));
            return true;
        })).isExactlyInstanceOf(StaleTokenException.class);
        fence.transact(database.pool(), FixedHolder.of(first, 7), connection -> {
            fence.guard(connection, FixedHolder.of(second, 6));
            return Database.sellIfFree(connection, first, "group") && Database.sellIfFree(connection, second, "group");
        });
        assertThat(List.of(database.buyer(first), database.buyer(second))).containsOnly("group");
        assertThatThrownBy(() -> database.sellElsewhere(FixedHolder.of(second, 5), second, "late")).isInstanceOf(StaleTokenException.class);
    }

    @ParameterizedTest
    @MethodSource(SERVERS)
    void aColumnOf32BitsNamesItsCure(Database database) throws SQLException {
        long token = 1_799_136_000_000_000L;
        boolean isPostgresql = database == Database.POSTGRESQL;
        try (Connection connection = DriverManager.getConnection(database.url())) {
            Sql sql = new Sql(connection);
            sql.execute("CREATE SCHEMA narrow");
            sql.execute(isPostgresql ? "SET search_path = narrow" : "USE narrow");
            sql.execute(database.fence().schema().replace("bigint", "int"));
            connection.setAutoCommit(false);
            assertThatThrownBy(() -> database.fence().guard(connection, FixedHolder.of(1, token))).hasMessageContaining("bigint");
            connection.rollback();
            if (!isPostgresql) {
                sql.execute("SET SESSION sql_mode = ''");
                database.fence().guard(connection, FixedHolder.of(1, token + 1));
                assertThatThrownBy(() -> database.fence().guard(connection, FixedHolder.of(1, token))).hasMessageContaining("bigint");
            }
        }
    }

    @ParameterizedTest
    @MethodSource(ALL)
    void theHolderIsChecked(Database database) {
        long seat = database.newSeat();
        assertThatThrownBy(() -> database.sellElsewhere(FixedHolder.of(seat, 1).withRemaining(Duration.ZERO), seat, "late"))
                .isInstanceOf(ExpiredLeaseException.class);
        for (Holder bad : List.of(FixedHolder.of(seat, 0), FixedHolder.of(seat, -1), new FixedHolder(List.of(), 1, Duration.ofDays(1)))) {
            assertThatThrownBy(() -> database.sellElsewhere(bad, seat, "bad")).isInstanceOf(InvalidRequestException.class);
        }
        assertThat(database.sellElsewhere(FixedHolder.of(seat, Long.MAX_VALUE), seat, "last")).isTrue();
    }

    @ParameterizedTest
    @MethodSource(ALL)
    void theTableHasTheFormatOfTheOtherClients(Database database) throws Exception {
        long seat = database.newSeat();
        String key = "좌석'" + seat;
        database.jdbc().update("INSERT INTO ticketing_fence VALUES (?, 5)", (Object) key.getBytes(UTF_8));
        FixedHolder stale = new FixedHolder(List.of("other-" + seat, key), 4, Duration.ofMinutes(10));
        assertThatThrownBy(() -> database.sellElsewhere(stale, seat, "stale")).isInstanceOf(StaleTokenException.class);
        database.sellElsewhere(new FixedHolder(List.of(key), 5, Duration.ofMinutes(10)), seat, "current");

        byte[] revision = ByteBuffer.allocate(33).put((byte) 0xFF).put(MessageDigest.getInstance("SHA-256").digest(key.getBytes(UTF_8))).array();
        assertThat(database.jdbc().queryForList("SELECT token FROM ticketing_fence WHERE name = ?", Long.class, (Object) revision))
                .isEqualTo(database.fence() == Fence.MYSQL ? List.of(1L) : List.of());
    }

    @Test
    void keysAreLockedInByteOrder() {
        assertThat(Claim.of(new FixedHolder(List.of("😀", "\uFFFD", "a", "a"), 1, Duration.ofSeconds(1))).keys())
                .containsExactly("a", "\uFFFD", "😀");
    }

    @ParameterizedTest
    @MethodSource(ALL)
    void anAutoCommitConnectionIsRejected(Database database) throws Exception {
        try (Connection connection = database.pool().getConnection()) {
            assertThatThrownBy(() -> database.fence().guard(connection, FixedHolder.of(0, 1)))
                    .isInstanceOf(UnsafeFenceException.class)
                    .hasMessageContaining("Fence.transact");
        }
    }

    @ParameterizedTest
    @MethodSource(ALL)
    void failedWorkIsRolledBack(Database database) {
        long seat = database.newSeat();
        assertThatThrownBy(() -> database.fence().transact(database.pool(), FixedHolder.of(seat, 2), connection -> {
            Database.sell(connection, seat, "failed");
            throw new SQLException("declined");
        })).hasMessage("declined");
        assertThat(database.sellElsewhere(FixedHolder.of(seat, 1), seat, "earlier")).isTrue();
    }

    @ParameterizedTest
    @MethodSource(ALL)
    void workThatEndsItsTransactionSellsNothingAfterwards(Database database) {
        long seat = database.newSeat();
        assertThatThrownBy(() -> database.fence().transact(database.pool(), FixedHolder.of(seat, 1), connection -> {
            Throwable refusal = catchThrowable(connection::commit);
            assertThat(refusal != null).isEqualTo(database == Database.POSTGRESQL);
            database.sellElsewhere(FixedHolder.of(seat, 2), seat, "successor");
            Database.sell(connection, seat, "stale");
            return true;
        })).isInstanceOf(TransactionLostException.class);
        assertThat(database.buyer(seat)).isEqualTo("successor");
    }

    @ParameterizedTest
    @MethodSource(SERVERS)
    void aRollbackInSqlIsNoticed(Database database) {
        long seat = database.newSeat();
        assertThatThrownBy(() -> database.fence().transact(database.pool(), FixedHolder.of(seat, 1), connection -> {
            new Sql(connection).execute("ROLLBACK");
            return Database.sellIfFree(connection, seat, "unfenced");
        })).isInstanceOf(TransactionLostException.class);
        assertThat(database.buyer(seat)).isNull();
    }

    @Test
    void sqliteIsAskedWhetherATransactionIsOpen() throws Exception {
        try (Connection connection = DriverManager.getConnection(Database.SQLITE.url())) {
            connection.setAutoCommit(false);
            new Sql(connection).execute("COMMIT");
            assertThatThrownBy(() -> Fence.SQLITE.guard(connection, FixedHolder.of(0, 1))).isInstanceOf(TransactionLostException.class);
        }
    }

    @Test
    void anIgnoredErrorIsNotTakenForACommit() {
        Database database = Database.POSTGRESQL;
        long seat = database.newSeat();
        assertThatThrownBy(() -> database.fence().transact(database.pool(), FixedHolder.of(seat, 1), connection -> {
            Database.sell(connection, seat, "buyer");
            return catchThrowable(() -> new Sql(connection).execute("SELECT 1 / 0"));
        })).isInstanceOf(TransactionLostException.class);
    }

    /** The same token must be noticed too: two threads may share one cart. */
    @ParameterizedTest
    @MethodSource(ALL)
    void anEarlierSnapshotIsRejected(Database database) throws Exception {
        for (long token : List.of(1L, 2L)) {
            long seat = database.newSeat();
            database.fence().transact(database.pool(), FixedHolder.of(seat, 1), connection -> true);
            try (Connection connection = database.pool().getConnection()) {
                if (database == Database.POSTGRESQL) {
                    connection.setTransactionIsolation(Connection.TRANSACTION_REPEATABLE_READ);
                }
                connection.setAutoCommit(false);
                assertThat(Database.isFree(connection, seat)).isTrue();
                database.sellElsewhere(FixedHolder.of(seat, 1), seat, "first");
                assertThatThrownBy(() -> database.fence().guard(connection, FixedHolder.of(seat, token)))
                        .isInstanceOf(database.fence() == Fence.MYSQL ? OutdatedSnapshotException.class : SQLException.class);
                connection.rollback();
            }
        }
    }

    @ParameterizedTest
    @MethodSource(SERVERS)
    void aFrozenHolderDoesNotBlockItsSuccessorOrSellAfterIt(Database database) {
        long seat = database.newSeat();
        AtomicBoolean succeeded = new AtomicBoolean();
        FixedHolder frozen = FixedHolder.of(seat, 1).withRemaining(Duration.ofMillis(900));
        Waits.until(() -> { // on a loaded machine, the limit may strike before the work begins
            assertThatThrownBy(() -> database.fence().transact(database.pool(), frozen, connection -> {
                assertThat(Database.isFree(connection, seat)).isTrue();
                succeeded.set(database.sellElsewhere(FixedHolder.of(seat, 2), seat, "successor"));
                Database.sell(connection, seat, "frozen");
                return true;
            })).isInstanceOfAny(SQLException.class, TransactionLostException.class);
            return succeeded.get();
        });
        assertThat(database.buyer(seat)).isEqualTo("successor");
    }

    @ParameterizedTest
    @MethodSource(SERVERS)
    void theIdleLimitIsNeverRaisedAndDoesNotOutliveTheTransaction(Database database) throws Exception {
        boolean postgresql = database == Database.POSTGRESQL;
        String set = postgresql ? "SET idle_in_transaction_session_timeout = '300s'" : "SET wait_timeout = 300";
        String read = idleSecondsQuery(database);
        try (HikariDataSource pool = database.newPool(1)) {
            pool.setConnectionInitSql(set);
            FixedHolder holder = FixedHolder.of(database.newSeat(), 1);
            Fence.Work<Long> limit = connection -> new Sql(connection).number(read);
            assertThat(database.fence().transact(pool, holder, limit)).isEqualTo(300);
            assertThat(database.fence().transact(pool, holder.withRemaining(Duration.ofMillis(99_999)), limit)).isEqualTo(100);
            assertThat(new JdbcTemplate(pool).queryForObject(read, Long.class)).isEqualTo(300);
        }
    }

    static String idleSecondsQuery(Database database) {
        return database == Database.POSTGRESQL
                ? "SELECT setting::bigint / 1000 FROM pg_settings WHERE name = 'idle_in_transaction_session_timeout'"
                : "SELECT @@wait_timeout";
    }

    @Test
    void mariadbsOwnSettingsAreHandled() throws Exception {
        Database database = Database.MARIADB;
        long seat = database.newSeat();
        try (HikariDataSource pool = database.newPool(1); Connection predecessor = database.pool().getConnection()) {
            pool.setConnectionInitSql("SET idle_transaction_timeout = 3600 /*M!101108 , innodb_snapshot_isolation = ON */");
            predecessor.setAutoCommit(false);
            Fence.MYSQL.guard(predecessor, FixedHolder.of(seat, 1));
            Database.sell(predecessor, seat, "first");
            Future<Boolean> successor = Waits.inThread(() -> Fence.MYSQL.transact(pool, FixedHolder.of(seat, 2), connection -> {
                assertThat(new Sql(connection).number("SELECT @@idle_transaction_timeout")).isEqualTo(601);
                return Database.sellIfFree(connection, seat, "second");
            }));
            String waiting = "SELECT COUNT(*) FROM information_schema.PROCESSLIST WHERE INFO LIKE '%INSERT INTO ticketing\\_fence%'";
            Waits.until(() -> database.jdbc().queryForObject(waiting + " AND ID <> CONNECTION_ID()", Long.class) > 0);
            predecessor.commit();
            assertThat(Waits.result(successor)).isFalse();
        }
    }

    @ParameterizedTest
    @MethodSource(ALL)
    void racingHoldersSellASeatOnce(Database database) {
        long seat = database.newSeat();
        database.sellElsewhere(FixedHolder.of(seat, 1), -1, "nobody"); // InnoDB may deadlock over a row that is still being created
        List<Future<Boolean>> sales = IntStream.rangeClosed(2, 13).mapToObj(token -> Waits.inThread(() -> {
            try {
                return database.sellElsewhere(FixedHolder.of(seat, token), seat, "buyer-" + token);
            } catch (StaleTokenException e) {
                return false;
            }
        })).toList();
        assertThat(sales.stream().filter(Waits::result)).hasSize(1);
    }
}
