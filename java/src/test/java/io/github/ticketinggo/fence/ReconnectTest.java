package io.github.ticketinggo.fence;

import static io.github.ticketinggo.fence.FenceTest.INNODB;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowable;

import io.github.ticketinggo.Waits;
import java.sql.Connection;
import java.sql.SQLException;
import java.sql.SQLTransactionRollbackException;
import java.util.Properties;
import javax.sql.DataSource;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.MethodSource;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.datasource.DataSourceTransactionManager;
import org.springframework.jdbc.datasource.DataSourceUtils;
import org.springframework.jdbc.datasource.DriverManagerDataSource;
import org.springframework.transaction.support.TransactionTemplate;

/** Drivers that replace a lost connection by themselves. MariaDB's can also replay its transaction, on either server. */
@Tag("servers")
class ReconnectTest {
    private Database database;
    private DataSource source;
    private long seat;

    private void useReplay(Database chosen) {
        database = chosen;
        seat = database.newSeat();
        Properties options = new Properties();
        options.setProperty("TransactionReplay", "1"); // neither in the URL nor in its usual spelling
        source = new DriverManagerDataSource(database.url().replaceFirst("jdbc:[a-z]+:", "jdbc:mariadb:sequential:"), options);
    }

    /** Ends the session as the idle limit would, and lets the next holder buy the seat. */
    private void stall(Connection connection) {
        long session = Waits.elsewhere(() -> new Sql(connection).number("SELECT CONNECTION_ID()"));
        database.jdbc().execute("KILL " + session);
        assertThat(database.sellElsewhere(FixedHolder.of(seat, 2), seat, "successor")).isTrue();
    }

    private void inSpring(Runnable body) {
        new TransactionTemplate(new DataSourceTransactionManager(source)).executeWithoutResult(status -> body.run());
    }

    private void sellInSpring(long id) {
        new JdbcTemplate(source).update("UPDATE seats SET buyer = 'stale' WHERE id = ?", id);
    }

    @ParameterizedTest
    @MethodSource(INNODB)
    void transactionsThatKeepTheirConnectionCommit(Database chosen) throws SQLException {
        useReplay(chosen);
        long second = database.newSeat();
        Fence.MYSQL.transact(source, FixedHolder.of(seat, 1), connection -> {
            Database.sell(connection, seat, "buyer");
            Fence.MYSQL.guard(connection, FixedHolder.of(second, 1));
            return Database.sellIfFree(connection, second, "buyer");
        });
        assertThat(database.buyer(seat)).isEqualTo("buyer");
        assertThat(database.buyer(second)).isEqualTo("buyer");
    }

    @ParameterizedTest
    @MethodSource(INNODB)
    void transactIsNotReplayedByItsOwnCheck(Database chosen) {
        useReplay(chosen);
        assertThatThrownBy(() -> Fence.MYSQL.transact(source, FixedHolder.of(seat, 1), connection -> {
            Database.sell(connection, seat, "stale");
            stall(connection);
            return true;
        })).isInstanceOf(TransactionLostException.class);
        assertThat(database.buyer(seat)).isEqualTo("successor");
    }

    @Test
    void theErrorAsksForARetry() {
        useReplay(Database.MARIADB);
        assertThatThrownBy(() -> Fence.MYSQL.transact(source, FixedHolder.of(seat, 1), connection -> {
            stall(connection);
            return Database.isFree(connection, seat);
        })).isInstanceOf(SQLTransactionRollbackException.class).hasMessageContaining("cannot be replayed; retry");
    }

    @ParameterizedTest
    @MethodSource(INNODB)
    void guardIsNotReplayed(Database chosen) throws SQLException {
        useReplay(chosen);
        try (Connection connection = source.getConnection()) {
            connection.setAutoCommit(false);
            Database.sell(connection, database.newSeat(), "stale"); // the driver records a savepoint only in a transaction that has begun
            Fence.MYSQL.guard(connection, FixedHolder.of(seat, 1));
            stall(connection);
            assertThatThrownBy(() -> Database.sell(connection, seat, "stale")).isInstanceOf(SQLException.class);
            connection.rollback();
        }
    }

    @ParameterizedTest
    @MethodSource(INNODB)
    void springCommitsNothingAfterAnIgnoredReplay(Database chosen) {
        useReplay(chosen);
        assertThatThrownBy(() -> inSpring(() -> {
            new SpringFence(source).guard(FixedHolder.of(seat, 1));
            stall(DataSourceUtils.getConnection(source));
            assertThatThrownBy(() -> sellInSpring(seat));
            Throwable _ = catchThrowable(() -> sellInSpring(seat));
        })).isInstanceOf(TransactionLostException.class);
        assertThat(database.buyer(seat)).isEqualTo("successor");
    }

    @ParameterizedTest
    @MethodSource(INNODB)
    void aRollbackThatSetsOffTheReplayLeavesNothingToCommit(Database chosen) throws SQLException {
        useReplay(chosen);
        long order = database.newSeat();
        try (Connection connection = source.getConnection()) {
            connection.setAutoCommit(false);
            Database.sell(connection, order, "stale");
            Fence.MYSQL.guard(connection, FixedHolder.of(seat, 1));
            stall(connection);
            assertThatThrownBy(connection::rollback).isInstanceOf(SQLException.class);
            connection.setAutoCommit(true);
        }
        assertThat(database.buyer(order)).isNull();
    }

    @ParameterizedTest
    @CsvSource(delimiter = ' ', textBlock = """
            mariadb:sequential://$1 transactionReplay=false
            mysql://$1 autoReconnect=true
            mysql://$1 autoReconnect=true&autoReconnectForPools=true&reconnectAtTxEnd=true
            mysql://$1,$1 failOverReadOnly=false
            mysql:loadbalance://$1,$1 loadBalanceAutoCommitStatementThreshold=1
            mysql:replication://$1,$1 autoReconnect=true
            """)
    void aReconnectWithoutAReplayIsReportedAndCommitsNothing(String hosts, String options) {
        database = Database.MYSQL;
        seat = database.newSeat();
        source = new DriverManagerDataSource(database.url().replaceFirst("mysql://([^/]+)", hosts) + "&" + options);
        assertThatThrownBy(() -> Fence.MYSQL.transact(source, FixedHolder.of(seat, 1), connection -> {
            stall(connection);
            assertThatThrownBy(() -> Database.sell(connection, seat, "stale")).isInstanceOf(SQLException.class);
            return catchThrowable(() -> Database.sell(connection, seat, "stale"));
        })).isInstanceOf(TransactionLostException.class);
        assertThat(database.buyer(seat)).isEqualTo("successor");
    }
}
