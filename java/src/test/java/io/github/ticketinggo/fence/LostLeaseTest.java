package io.github.ticketinggo.fence;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.github.ticketinggo.Hold;
import io.github.ticketinggo.InMemoryTicketing;
import io.github.ticketinggo.LeaseLostException;
import io.github.ticketinggo.Request;
import java.sql.Connection;
import java.sql.SQLException;
import java.time.Duration;
import java.util.UUID;
import javax.sql.DataSource;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.core.Ordered;
import org.springframework.jdbc.datasource.DataSourceTransactionManager;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;
import org.springframework.transaction.support.TransactionTemplate;

/** Whether a lost lease fails a lock that has used a fence. */
class LostLeaseTest {
    private final InMemoryTicketing ticketing = new InMemoryTicketing();
    private final DataSource pool = Database.SQLITE.pool();
    private final String key = UUID.randomUUID().toString();
    private Hold hold;

    @BeforeEach
    void lock() throws InterruptedException {
        hold = ticketing.lock(Request.keys(key), Duration.ZERO);
    }

    @AfterEach
    void close() {
        ticketing.close();
    }

    @Test
    void aCommitLetsTheLockEndWell() throws SQLException {
        Fence.SQLITE.transact(pool, Fence.once(hold), connection -> null);
        ticketing.expire(key);
        ticketing.advance(Duration.ofSeconds(10));
        assertThatThrownBy(hold::check).isInstanceOf(LeaseLostException.class);
        assertThat(hold.failsIfLost()).isFalse();
        hold.close();
    }

    @Test
    void aLaterRollbackUndoesThat() throws SQLException {
        Fence.SQLITE.transact(pool, hold, connection -> null);
        assertThatThrownBy(() -> Fence.SQLITE.transact(pool, hold, connection -> {
            throw new SQLException("declined");
        })).hasMessage("declined");
        assertLossFails();
    }

    @Test
    void soDoesAGuardWhoseCommitTheFenceCannotSee() throws SQLException {
        Fence.SQLITE.transact(pool, hold, connection -> null);
        try (Connection connection = pool.getConnection()) {
            connection.setAutoCommit(false);
            Fence.SQLITE.guard(connection, hold);
            connection.commit();
        }
        assertLossFails();
    }

    @Test
    void aReentryCountsOnlyTheCommitsSinceItBegan() throws SQLException, InterruptedException {
        Hold fenced = ticketing.lock(Request.keys(key), Duration.ZERO);
        Fence.SQLITE.transact(pool, fenced, connection -> null);
        Hold unfenced = ticketing.lock(Request.keys(key), Duration.ZERO);
        ticketing.expire(key);
        ticketing.advance(Duration.ofSeconds(10));
        assertThatThrownBy(unfenced::close).isInstanceOf(LeaseLostException.class);
        fenced.close();
        hold.close();
    }

    @ParameterizedTest
    @ValueSource(ints = {Ordered.HIGHEST_PRECEDENCE, 0, Ordered.LOWEST_PRECEDENCE})
    void aSpringCommitCountsAlthoughAnEarlierCallbackThrows(int order) {
        TransactionSynchronization mail = new TransactionSynchronization() {
            @Override
            public int getOrder() {
                return order;
            }

            @Override
            public void afterCommit() {
                throw new IllegalStateException("no mail");
            }
        };
        TransactionTemplate transactions = new TransactionTemplate(new DataSourceTransactionManager(pool));
        assertThatThrownBy(() -> transactions.executeWithoutResult(status -> {
            TransactionSynchronizationManager.registerSynchronization(mail);
            new SpringFence(pool).guard(hold);
        })).hasMessage("no mail");
        ticketing.expire(key);
        assertThat(hold.failsIfLost()).isFalse();
        hold.close();
    }

    @Test
    void aLaterLockTablePassesTheSameFence() throws SQLException, InterruptedException {
        hold.close();
        try (Hold second = ticketing.lock(Request.keys(key), Duration.ZERO)) {
            Fence.SQLITE.transact(pool, second, connection -> null);
        }
        try (InMemoryTicketing later = new InMemoryTicketing();
                Hold third = later.lock(Request.keys(key), Duration.ZERO)) {
            String outcome = Fence.SQLITE.transact(pool, Fence.once(third), connection -> "sold");
            assertThat(outcome).isEqualTo("sold");
        }
    }

    private void assertLossFails() {
        ticketing.expire(key);
        assertThatThrownBy(hold::close).isInstanceOf(LeaseLostException.class);
    }
}
