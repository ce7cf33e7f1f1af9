package io.github.ticketinggo.fence;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowable;

import com.zaxxer.hikari.HikariDataSource;
import java.sql.SQLException;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.springframework.dao.DataAccessException;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.datasource.DataSourceTransactionManager;
import org.springframework.transaction.support.TransactionTemplate;

/** What the database refuses after work has ended its fenced transaction. Each pool has one connection, which must stay writable. */
@Tag("servers")
class FenceEarlyEndTest {
    private static final String SALE = "UPDATE seats SET buyer = 'unfenced' WHERE id = {seat}";
    private static final List<List<String>> LATER_COMMITS = List.of(List.of(SALE, "ROLLBACK", SALE, "COMMIT"), List.of("COMMIT", SALE, "COMMIT"));
    private static final List<List<String>> TEXTS = List.of(List.of(SALE, "COMMIT; " + SALE), List.of(SALE, "ROLLBACK; " + SALE));

    @Test
    void postgresqlRefusesWritesInTransact() {
        checkTransact(Database.POSTGRESQL, LATER_COMMITS);
        checkTransact(Database.POSTGRESQL, TEXTS);
    }

    @Test
    void mariadbRefusesWritesInTransact() {
        checkTransact(Database.MARIADB, LATER_COMMITS);
    }

    @Test
    void postgresqlRefusesWritesInSpring() {
        Database database = Database.POSTGRESQL;
        long seat = database.newSeat();
        try (HikariDataSource pool = database.newPool(1)) {
            JdbcTemplate jdbc = new JdbcTemplate(pool);
            TransactionTemplate spring = new TransactionTemplate(new DataSourceTransactionManager(pool));
            for (List<String> statements : List.of(LATER_COMMITS.getFirst(), TEXTS.getFirst(), TEXTS.getLast())) {
                assertThatThrownBy(() -> spring.executeWithoutResult(status -> {
                    new SpringFence(pool).guard(FixedHolder.of(seat, 1));
                    statements.forEach(statement -> jdbc.execute(forSeat(statement, seat)));
                })).isInstanceOf(DataAccessException.class);
                assertUnsoldAndWritable(database, pool, seat);
            }
            spring.executeWithoutResult(status -> new SpringFence(pool).guard(FixedHolder.of(seat, 1)));
            assertUnsoldAndWritable(database, pool, seat);
        }
    }

    @Test
    void workThatClosesItsConnectionLeavesNoReadOnlySessionInThePool() {
        for (Database database : List.of(Database.POSTGRESQL, Database.MARIADB)) {
            long seat = database.newSeat();
            try (HikariDataSource pool = database.newPool(1)) {
                assertThatThrownBy(() -> database.fence().transact(pool, FixedHolder.of(seat, 1), connection -> {
                    connection.close();
                    return true;
                })).isInstanceOf(TransactionLostException.class);
                Throwable _ = catchThrowable(() -> new JdbcTemplate(pool).execute("SELECT 1")); // the pool may lend the ended one once
                assertUnsoldAndWritable(database, pool, seat);
            }
        }
    }

    @Test
    void aDriverThatSetsItsOwnSavepointsCommits() throws SQLException {
        Database database = Database.POSTGRESQL;
        long seat = database.newSeat();
        try (HikariDataSource pool = database.newPool(1)) {
            pool.setJdbcUrl(database.url() + "&autosave=always&cleanupSavepoints=true");
            Fence.POSTGRESQL.transact(pool, FixedHolder.of(seat, 1), connection -> Database.sellIfFree(connection, seat, "ada"));
        }
        assertThat(database.buyer(seat)).isEqualTo("ada");
    }

    private static void checkTransact(Database database, List<List<String>> works) {
        long seat = database.newSeat();
        try (HikariDataSource pool = database.newPool(1)) {
            for (List<String> statements : works) {
                assertThatThrownBy(() -> database.fence().transact(pool, FixedHolder.of(seat, 1), connection -> {
                    for (String statement : statements) {
                        new Sql(connection).execute(forSeat(statement, seat));
                    }
                    return true;
                })).isInstanceOf(TransactionLostException.class);
                assertUnsoldAndWritable(database, pool, seat);
            }
        }
    }

    private static void assertUnsoldAndWritable(Database database, HikariDataSource pool, long seat) {
        assertThat(database.buyer(seat)).isNull();
        assertThat(new JdbcTemplate(pool).update("UPDATE seats SET buyer = NULL WHERE id = ?", seat)).isEqualTo(1);
    }

    private static String forSeat(String statement, long seat) {
        return statement.replace("{seat}", Long.toString(seat));
    }
}
