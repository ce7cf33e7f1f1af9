package io.github.ticketinggo.fence;

import static io.github.ticketinggo.fence.FenceTest.INNODB;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.github.ticketinggo.Waits;
import jakarta.persistence.EntityManager;
import jakarta.persistence.EntityManagerFactory;
import java.sql.Connection;
import java.sql.SQLException;
import java.util.Map;
import java.util.concurrent.Future;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.hibernate.Session;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import org.springframework.dao.DataAccessException;
import org.springframework.jdbc.datasource.DataSourceTransactionManager;
import org.springframework.transaction.TransactionException;
import org.springframework.transaction.annotation.Propagation;
import org.springframework.transaction.support.TransactionTemplate;

/** Checkouts that catch a real deadlock inside their transaction. On InnoDB, it has undone their order. */
@Tag("servers")
class FenceDeadlockTest {
    private Database database;
    private SpringFence fence;
    private long order;
    private long seat;
    private long other;

    private void use(Database chosen) {
        database = chosen;
        fence = new SpringFence(database.pool());
        order = database.newSeat();
        seat = database.newSeat();
        other = database.newSeat();
        database.sellElsewhere(FixedHolder.of(seat, 1), -1, "nobody");
        database.sellElsewhere(FixedHolder.of(other, 1), -1, "nobody");
    }

    private void transaction(Propagation propagation, Runnable body) {
        TransactionTemplate template = new TransactionTemplate(new DataSourceTransactionManager(database.pool()));
        template.setPropagationBehavior(propagation.value());
        template.executeWithoutResult(status -> body.run());
    }

    private void sell(long id) {
        database.jdbc().update("UPDATE seats SET buyer = 'buyer' WHERE id = ?", id);
    }

    /** The victim has written the order, and wants the other seat or its key. InnoDB ends the lighter transaction. */
    private void deadlock(ThrowingCallable victim) {
        try (Connection rival = database.pool().getConnection()) {
            rival.setAutoCommit(false);
            for (int row = 1; row <= 100; row++) {
                new Sql(rival).update("INSERT INTO shows (id) VALUES (?)", -row);
            }
            new Sql(rival).execute("SELECT token FROM ticketing_fence WHERE name = 'seat-" + other + "' FOR UPDATE");
            Database.sell(rival, other, "rival");
            Future<?> waiting = Waits.inThread(() -> new Sql(rival).number("SELECT id FROM seats WHERE id = ? FOR UPDATE", order));
            assertThatThrownBy(victim).hasStackTraceContaining("Deadlock");
            Waits.result(waiting);
            rival.rollback();
        } catch (SQLException e) {
            throw new IllegalStateException(e);
        }
    }

    private void assertNothingStored() {
        assertThat(database.buyer(order)).isNull();
        assertThat(database.buyer(seat)).isNull();
    }

    @ParameterizedTest
    @MethodSource(INNODB)
    void springRejectsARetryAtTheFence(Database chosen) {
        use(chosen);
        assertThatThrownBy(() -> transaction(Propagation.REQUIRED, () -> {
            sell(order);
            deadlock(() -> fence.guard(FixedHolder.of(other, 1)));
            fence.guard(FixedHolder.of(other, 1));
            sell(seat);
        })).isInstanceOf(DataAccessException.class);
        assertNothingStored();
    }

    @ParameterizedTest
    @MethodSource(INNODB)
    void springRejectsARetryInASavepoint(Database chosen) {
        use(chosen);
        assertThatThrownBy(() -> transaction(Propagation.REQUIRED, () -> {
            sell(order);
            assertThatThrownBy(() -> transaction(Propagation.NESTED, () -> {
                fence.guard(FixedHolder.of(seat, 1));
                deadlock(() -> sell(other));
                throw new IllegalStateException("deadlock");
            })).isInstanceOfAny(IllegalStateException.class, TransactionException.class);
            transaction(Propagation.NESTED, () -> {
                fence.guard(FixedHolder.of(seat, 2));
                sell(seat);
            });
        })).isInstanceOf(TransactionLostException.class);
        assertNothingStored();
    }

    @ParameterizedTest
    @MethodSource(INNODB)
    void transactRejectsARetryAtTheFence(Database chosen) {
        use(chosen);
        assertThatThrownBy(() -> Fence.MYSQL.transact(database.pool(), FixedHolder.of(seat, 1), connection -> {
            Database.sell(connection, order, "buyer");
            deadlock(() -> Fence.MYSQL.guard(connection, FixedHolder.of(other, 1)));
            Fence.MYSQL.guard(connection, FixedHolder.of(other, 1));
            return Database.sellIfFree(connection, seat, "buyer");
        })).isInstanceOf(TransactionLostException.class);
        assertNothingStored();
    }

    @ParameterizedTest
    @MethodSource(INNODB)
    void hibernateRejectsARetryAtTheFence(Database chosen) {
        use(chosen);
        try (EntityManagerFactory factory = HibernateFenceTest.newFactory(database.pool(), Map.of());
                EntityManager entities = factory.createEntityManager()) {
            entities.getTransaction().begin();
            entities.unwrap(Session.class).doWork(connection -> Database.sell(connection, order, "buyer"));
            deadlock(() -> HibernateFence.guard(entities, FixedHolder.of(other, 1)));
            assertThat(entities.getTransaction().getRollbackOnly()).isTrue();
            entities.getTransaction().rollback();
        }
        assertNothingStored();
    }
}
