package io.github.ticketinggo.fence;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatCode;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.github.ticketinggo.Holder;
import io.github.ticketinggo.Waits;
import java.sql.Connection;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.Future;
import java.util.function.Consumer;
import java.util.function.ToIntFunction;
import java.util.function.UnaryOperator;
import java.util.stream.IntStream;
import javax.sql.DataSource;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.datasource.DataSourceTransactionManager;
import org.springframework.jdbc.datasource.SingleConnectionDataSource;
import org.springframework.transaction.TransactionStatus;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;
import org.springframework.transaction.support.TransactionTemplate;

/** What the fence's statements cost, and what they lock. */
@Tag("servers")
class FenceStatementsTest {
    @ParameterizedTest
    @MethodSource(FenceTest.SERVERS)
    void roundTripsDoNotGrowWithTheKeys(Database database) throws Exception {
        String write = "UPDATE seats SET buyer = NULL WHERE id = " + database.newSeat();
        Relay relay = new Relay();
        try (Connection connection = relay.connect(database, UnaryOperator.identity())) {
            DataSource source = new SingleConnectionDataSource(connection, true);
            JdbcTemplate jdbc = new JdbcTemplate(source);
            SpringFence fence = new SpringFence(source);
            TransactionTemplate spring = new TransactionTemplate(new DataSourceTransactionManager(source));
            Runnable unfenced = () -> spring.executeWithoutResult(status -> jdbc.update(write));
            unfenced.run();
            int plain = relay.count(unfenced);
            for (int size : List.of(1, 4, 16)) {
                List<String> keys = IntStream.range(0, size).mapToObj(i -> "cart-" + size + "-" + i).toList();
                for (long token : List.of(1L, 1L, 2L)) { // new rows, the same token, and a higher one
                    Holder cart = holder(token, keys);
                    int block = relay.count(() -> assertThatCode(
                            () -> database.fence().transact(source, cart, on -> new Sql(on).update(write))).doesNotThrowAnyException());
                    int guard = relay.count(() -> spring.executeWithoutResult(status -> {
                        fence.guard(cart);
                        jdbc.update(write);
                    }));
                    assertThat(guard - plain).isEqualTo(database == Database.POSTGRESQL ? 4 : 7);
                    assertThat(block - guard).isEqualTo(database == Database.MARIADB ? 2 : 0);
                }
            }
        }
    }

    @ParameterizedTest
    @MethodSource(FenceTest.SERVERS)
    void onlyACommitWithALaterCallbackIsCheckedTwice(Database database) throws Exception {
        Holder holder = FixedHolder.of(database.newSeat(), 1);
        Relay relay = new Relay();
        try (Connection connection = relay.connect(database, UnaryOperator.identity())) {
            DataSource source = new SingleConnectionDataSource(connection, true);
            TransactionTemplate spring = new TransactionTemplate(new DataSourceTransactionManager(source));
            ToIntFunction<Consumer<TransactionStatus>> count = work -> relay.count(() -> spring.executeWithoutResult(status -> {
                new SpringFence(source).guard(holder);
                work.accept(status);
            }));
            TransactionSynchronization callback = new TransactionSynchronization() {};
            Consumer<TransactionStatus> listen = status -> TransactionSynchronizationManager.registerSynchronization(callback);
            int _ = count.applyAsInt(listen); // a driver may ask for settings at first
            int commit = count.applyAsInt(status -> {});
            assertThat(count.applyAsInt(listen)).isEqualTo(commit + 2);
            int restoring = database == Database.POSTGRESQL ? 2 : 0; // a commit includes that
            assertThat(count.applyAsInt(listen.andThen(TransactionStatus::setRollbackOnly))).isEqualTo(commit - 1 + restoring);
        }
    }

    /** The table is so small that InnoDB would scan it for a list of names. */
    @ParameterizedTest
    @MethodSource(FenceTest.SERVERS)
    void keysAreLockedInByteOrderAndOtherKeysDoNotWait(Database database) throws Exception {
        database.jdbc().execute("DELETE FROM ticketing_fence");
        database.sellElsewhere(holder(1, List.of("B", "a", "m", "z", "é")), -1, "nobody");
        try (Connection blocker = database.pool().getConnection()) {
            blocker.setAutoCommit(false);
            database.fence().guard(blocker, holder(2, List.of("m")));
            database.sellElsewhere(holder(3, List.of("B", "a", "z", "é")), -1, "nobody");
            Future<Boolean> waiter = Waits.inThread(() -> database.sellElsewhere(holder(4, List.of("é", "z", "m", "a", "B")), -1, "nobody"));
            Waits.until(() -> isLocked(database, "B") && isLocked(database, "a"));
            database.sellElsewhere(holder(3, List.of("z", "é")), -1, "nobody");
            blocker.commit();
            assertThat(Waits.result(waiter)).isFalse();
        }
    }

    /** Galera sees a conflict only between transactions that change the same row. */
    @ParameterizedTest
    @MethodSource(FenceTest.INNODB)
    void everyCommitIncrementsTheRevision(Database database) {
        database.jdbc().execute("DELETE FROM ticketing_fence");
        for (long token : List.of(7L, 7L, 8L)) {
            database.sellElsewhere(holder(token, List.of("a", "b")), -1, "nobody");
        }
        assertThat(database.jdbc().queryForList("SELECT token FROM ticketing_fence ORDER BY name", Integer.class)).containsExactly(8, 8, 3, 3);
    }

    /** The relay renames the setting, so that the server does not know it. */
    @Test
    void aVersionWithoutSnapshotIsolationIsFenced() throws Exception {
        long seat = Database.MARIADB.newSeat();
        try (Connection connection = new Relay().connect(Database.MARIADB, data -> data.replace("snapshot_isolation", "snapshot_isolatiox"))) {
            DataSource source = new SingleConnectionDataSource(connection, true);
            Fence.MYSQL.transact(source, FixedHolder.of(seat, 2), on -> true);
            assertThatThrownBy(() -> Fence.MYSQL.transact(source, FixedHolder.of(seat, 1), on -> true)).isInstanceOf(StaleTokenException.class);
        }
    }

    /** MySQL's driver does not notice the statement. MariaDB's does, and the fence then rejects the connection earlier. */
    @ParameterizedTest
    @MethodSource(FenceTest.INNODB)
    void autoCommitThatTheDriverDoesNotKnowOfStoresNoToken(Database database) throws Exception {
        long seat = database.newSeat();
        try (Connection connection = new Relay().connect(database, UnaryOperator.identity());
                FencedTransaction transaction = new FencedTransaction(Fence.MYSQL, connection)) {
            connection.setAutoCommit(false);
            new Sql(connection).execute("SET autocommit = 1");
            assertThatThrownBy(() -> transaction.guard(FixedHolder.of(seat, 9), true))
                    .isInstanceOfAny(TransactionLostException.class, UnsafeFenceException.class);
        }
        assertThat(database.sellElsewhere(FixedHolder.of(seat, 1), seat, "earlier")).isTrue();
    }

    @Test
    void aTruncatedKeyIsRejected() throws Exception {
        try (Connection connection = new Relay().connect(Database.MARIADB, UnaryOperator.identity())) {
            new Sql(connection).execute("SET sql_mode = ''");
            connection.setAutoCommit(false);
            assertThatThrownBy(() -> Fence.MYSQL.guard(connection, holder(1, List.of("k".repeat(129))))).isInstanceOf(UnsafeFenceException.class);
        }
    }

    private static Holder holder(long token, List<String> keys) {
        return new FixedHolder(keys, token, Duration.ofMinutes(10));
    }

    private static boolean isLocked(Database database, String key) {
        return database.jdbc().queryForList("SELECT 1 FROM ticketing_fence WHERE name = '" + key + "' FOR UPDATE SKIP LOCKED").isEmpty();
    }
}
