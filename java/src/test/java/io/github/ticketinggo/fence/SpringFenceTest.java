package io.github.ticketinggo.fence;

import static io.github.ticketinggo.fence.FenceTest.ALL;
import static io.github.ticketinggo.fence.FenceTest.INNODB;
import static io.github.ticketinggo.fence.FenceTest.SERVERS;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowable;

import com.zaxxer.hikari.HikariDataSource;
import java.sql.Connection;
import java.sql.SQLException;
import java.util.List;
import java.util.function.Supplier;
import javax.sql.DataSource;
import org.apache.ibatis.annotations.Select;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import org.mybatis.spring.SqlSessionFactoryBean;
import org.mybatis.spring.SqlSessionTemplate;
import org.springframework.dao.DataAccessException;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.datasource.DataSourceTransactionManager;
import org.springframework.jdbc.datasource.DataSourceUtils;
import org.springframework.jdbc.datasource.LazyConnectionDataSourceProxy;
import org.springframework.jdbc.datasource.TransactionAwareDataSourceProxy;
import org.springframework.transaction.TransactionTimedOutException;
import org.springframework.transaction.UnexpectedRollbackException;
import org.springframework.transaction.annotation.Propagation;
import org.springframework.transaction.support.TransactionTemplate;

/** The fence under DataSourceTransactionManager. */
@Tag("servers")
class SpringFenceTest {
    interface Seats {
        @Select("SELECT COUNT(buyer) FROM seats WHERE id = #{id}")
        int sold(long id);
    }

    private Database database;
    private SpringFence fence;
    private long seat;

    private void use(Database chosen) {
        database = chosen;
        fence = new SpringFence(database.pool());
        seat = database.newSeat();
    }

    private void transaction(Propagation propagation, Runnable body) {
        TransactionTemplate template = new TransactionTemplate(new DataSourceTransactionManager(database.pool()));
        template.setPropagationBehavior(propagation.value());
        template.executeWithoutResult(status -> body.run());
    }

    private void transaction(Runnable body) {
        transaction(Propagation.REQUIRED, body);
    }

    private void guard(long token) {
        fence.guard(FixedHolder.of(seat, token));
    }

    private void sell(String buyer) {
        database.jdbc().update("UPDATE seats SET buyer = ? WHERE id = ?", buyer, seat);
    }

    @ParameterizedTest
    @MethodSource(ALL)
    void aStaleHolderCannotCommitEvenIfItCatchesTheException(Database chosen) {
        use(chosen);
        transaction(() -> {
            guard(2);
            guard(2);
            sell("current");
        });
        assertThatThrownBy(() -> transaction(() -> {
            assertThatThrownBy(() -> guard(1)).isInstanceOf(StaleTokenException.class);
            sell("stale");
        })).isInstanceOf(StaleTokenException.class);
        assertThat(database.buyer(seat)).isEqualTo("current");
    }

    @ParameterizedTest
    @MethodSource(ALL)
    void severalCartsCommitTogetherOrNotAtAll(Database chosen) {
        use(chosen);
        long other = database.newSeat();
        transaction(() -> fence.guard(FixedHolder.of(other, 5)));
        assertThatThrownBy(() -> transaction(() -> {
            guard(8);
            fence.guard(FixedHolder.of(other, 4));
        })).isInstanceOf(StaleTokenException.class);
        transaction(() -> {
            guard(7);
            fence.guard(FixedHolder.of(other, 6));
            sell("group");
        });
        assertThat(database.buyer(seat)).isEqualTo("group");
        assertThatThrownBy(() -> transaction(() -> fence.guard(FixedHolder.of(other, 5)))).isInstanceOf(StaleTokenException.class);
    }

    @ParameterizedTest
    @MethodSource(ALL)
    void aRollbackOnlyTransactionLeavesNoToken(Database chosen) {
        use(chosen);
        assertThatThrownBy(() -> transaction(() -> {
            guard(2);
            sell("rolled back");
            assertThatThrownBy(() -> transaction(() -> {
                throw new IllegalStateException("declined");
            })).hasMessage("declined");
        })).isInstanceOf(UnexpectedRollbackException.class);
        assertThat(database.sellElsewhere(FixedHolder.of(seat, 1), seat, "earlier")).isTrue();
    }

    @ParameterizedTest
    @MethodSource(ALL)
    void savepointsAfterTheFenceWork(Database chosen) {
        use(chosen);
        transaction(() -> {
            guard(1);
            transaction(Propagation.NESTED, () -> sell("kept"));
            assertThatThrownBy(() -> transaction(Propagation.NESTED, () -> {
                sell("undone");
                throw new IllegalStateException("declined");
            })).hasMessage("declined");
        });
        assertThat(database.buyer(seat)).isEqualTo("kept");
    }

    @ParameterizedTest
    @MethodSource(ALL)
    void aFenceThatASavepointUndidProtectsNoCommit(Database chosen) {
        use(chosen);
        assertThatThrownBy(() -> transaction(() -> {
            assertThatThrownBy(() -> transaction(Propagation.NESTED, () -> {
                guard(1);
                throw new IllegalStateException("declined");
            })).hasMessage("declined");
            sell("unfenced");
        })).isInstanceOf(TransactionLostException.class).hasMessageContaining("NESTED");
        assertThat(database.buyer(seat)).isNull();
    }

    @ParameterizedTest
    @MethodSource(ALL)
    void aCommitBehindSpringsBackIsNoticed(Database chosen) {
        use(chosen);
        assertThatThrownBy(() -> transaction(() -> {
            guard(1);
            Throwable commit = database.jdbc().execute((Connection connection) -> catchThrowable(connection::commit));
            database.sellElsewhere(FixedHolder.of(seat, 2), seat, "successor");
            Throwable write = catchThrowable(() -> sell("stale"));
            assertThat(List.of(commit != null, write != null)).containsOnly(database == Database.POSTGRESQL);
        })).isInstanceOf(TransactionLostException.class);
        assertThat(database.buyer(seat)).isEqualTo("successor");
    }

    @ParameterizedTest(allowZeroInvocations = true)
    @MethodSource(INNODB)
    void anImplicitCommitIsNoticed(Database chosen) {
        use(chosen);
        assertThatThrownBy(() -> transaction(() -> {
            guard(1);
            database.jdbc().execute("CREATE TABLE report_" + seat + " (id int)");
            sell("unfenced");
        })).isInstanceOf(TransactionLostException.class);
        assertThat(database.buyer(seat)).isNull();
    }

    @ParameterizedTest
    @MethodSource(ALL)
    void aNewInnerTransactionIsFencedByItself(Database chosen) {
        use(chosen);
        transaction(() -> transaction(Propagation.REQUIRES_NEW, () -> {
            guard(1);
            sell("inner");
        }));
        assertThat(database.buyer(seat)).isEqualTo("inner");
    }

    @ParameterizedTest
    @MethodSource(ALL)
    void anInnerTransactionDoesNotWaitForItsOwnOuterFence(Database chosen) {
        use(chosen);
        transaction(() -> {
            guard(1);
            assertThatThrownBy(() -> transaction(Propagation.REQUIRES_NEW, () -> guard(1)))
                    .isInstanceOf(UnsafeFenceException.class)
                    .hasMessageContaining("Propagation.REQUIRED");
            sell("outer");
        });
        transaction(() -> guard(1));
        assertThat(database.buyer(seat)).isEqualTo("outer");
    }

    @ParameterizedTest
    @MethodSource(ALL)
    void unsafeUsesNameTheRightCall(Database chosen) {
        use(chosen);
        assertThatThrownBy(() -> guard(1)).hasMessageContaining("@Transactional");
        assertThatThrownBy(() -> transaction(Propagation.SUPPORTS, () -> guard(1))).hasMessageContaining("@Transactional");
        assertThatThrownBy(() -> transaction(fence::guard)).hasMessageContaining("@Locked");
        transaction(() -> {
            Connection connection = DataSourceUtils.getConnection(database.pool());
            assertThatThrownBy(() -> database.fence().guard(connection, FixedHolder.of(seat, 1))).hasMessageContaining("SpringFence.guard");
            assertThatThrownBy(() -> database.fence().transact(database.pool(), FixedHolder.of(seat, 1), other -> true))
                    .hasMessageContaining("SpringFence.guard");
        });
    }

    @Test
    void aTransactionOfAnotherDataSourceIsRejected() {
        use(Database.SQLITE);
        try (HikariDataSource other = database.newPool(1)) {
            Runnable guardOther = () -> new SpringFence(other).guard(FixedHolder.of(seat, 1));
            assertThatThrownBy(() -> transaction(guardOther)).hasMessageContaining("new SpringFence");
            assertThatThrownBy(() -> transaction(() -> {
                new JdbcTemplate(other).execute("SELECT 1");
                guardOther.run();
            })).hasMessageContaining("new SpringFence");
        }
    }

    @ParameterizedTest
    @MethodSource(SERVERS)
    void onePooledConnectionIsEnoughAndKeepsItsSettings(Database chosen) {
        use(chosen);
        try (HikariDataSource pool = database.newPool(1)) {
            DataSource proxied = new TransactionAwareDataSourceProxy(new LazyConnectionDataSourceProxy(pool));
            Supplier<Long> limit = () -> new JdbcTemplate(proxied).queryForObject(FenceTest.idleSecondsQuery(database), Long.class);
            long before = limit.get();
            for (boolean rollBack : List.of(false, true)) {
                new TransactionTemplate(new DataSourceTransactionManager(proxied)).executeWithoutResult(status -> {
                    new SpringFence(proxied).guard(FixedHolder.of(seat, 1));
                    assertThat(limit.get()).isBetween(600L, 601L);
                    if (rollBack) {
                        status.setRollbackOnly();
                    }
                });
                assertThat(limit.get()).isEqualTo(before);
            }
        }
    }

    @ParameterizedTest
    @MethodSource(SERVERS)
    void theWaitForAStalledHolderEndsAtTheTransactionsTimeout(Database chosen) throws SQLException {
        use(chosen);
        try (HikariDataSource pool = database.newPool(1); Connection stalled = database.pool().getConnection()) {
            stalled.setAutoCommit(false);
            database.fence().guard(stalled, FixedHolder.of(seat, 1));
            TransactionTemplate timed = new TransactionTemplate(new DataSourceTransactionManager(pool));
            timed.setTimeout(1);
            SpringFence successor = new SpringFence(pool);
            Runnable waitBehind = () -> assertThatThrownBy(() -> timed.executeWithoutResult(status -> successor.guard(FixedHolder.of(seat, 2))))
                    .isInstanceOfAny(DataAccessException.class, TransactionTimedOutException.class)
                    .hasMessageNotContaining("Lock wait timeout");
            waitBehind.run();
            if (chosen == Database.MARIADB) {
                new JdbcTemplate(pool).execute("SET innodb_snapshot_isolation = ON");
                waitBehind.run();
            }
        }
    }

    @Test
    void myBatisDoesNotRepeatAReadFromBeforeTheFence() throws Exception {
        use(Database.POSTGRESQL);
        SqlSessionFactoryBean factory = new SqlSessionFactoryBean();
        factory.setDataSource(database.pool());
        SqlSessionTemplate sessions = new SqlSessionTemplate(factory.getObject());
        sessions.getConfiguration().addMapper(Seats.class);
        Seats seats = sessions.getMapper(Seats.class);
        transaction(() -> {
            assertThat(seats.sold(seat)).isZero();
            database.sellElsewhere(FixedHolder.of(seat, 1), seat, "first");
            guard(2);
            assertThat(seats.sold(seat)).isOne();
        });
    }
}
