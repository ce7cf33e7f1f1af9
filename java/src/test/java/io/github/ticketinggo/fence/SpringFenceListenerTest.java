package io.github.ticketinggo.fence;

import static io.github.ticketinggo.fence.FenceTest.SERVERS;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowable;

import java.sql.Connection;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.MethodSource;
import org.springframework.context.PayloadApplicationEvent;
import org.springframework.dao.DataAccessException;
import org.springframework.jdbc.datasource.DataSourceTransactionManager;
import org.springframework.orm.jpa.JpaTransactionManager;
import org.springframework.orm.jpa.SharedEntityManagerCreator;
import org.springframework.transaction.PlatformTransactionManager;
import org.springframework.transaction.UnexpectedRollbackException;
import org.springframework.transaction.event.TransactionPhase;
import org.springframework.transaction.event.TransactionalApplicationListener;
import org.springframework.transaction.support.TransactionTemplate;

/** Listeners that run before the commit, and after the fence's own callback. */
@Tag("servers")
class SpringFenceListenerTest {
    private static final Map<Database, JpaTransactionManager> JPA = new HashMap<>();

    private final List<TransactionPhase> endings = new ArrayList<>();
    private Database database;
    private PlatformTransactionManager transactions;
    private long seat;
    private long ticket;

    static Stream<Arguments> withAndWithoutJpa() {
        return Database.selected().stream().flatMap(database -> Stream.of(Arguments.of(database, false), Arguments.of(database, true)));
    }

    private void use(Database chosen, boolean jpa) {
        database = chosen;
        transactions = jpa ? jpa() : new DataSourceTransactionManager(database.pool());
        seat = database.newSeat();
        ticket = database.newSeat();
    }

    private JpaTransactionManager jpa() {
        return JPA.computeIfAbsent(database, key -> new JpaTransactionManager(HibernateFenceTest.newFactory(key.pool(), Map.of())));
    }

    private void transaction(Runnable body, Runnable listener) {
        new TransactionTemplate(transactions).executeWithoutResult(status -> {
            body.run();
            on(TransactionPhase.BEFORE_COMMIT, listener);
            on(TransactionPhase.AFTER_COMMIT, () -> endings.add(TransactionPhase.AFTER_COMMIT));
            on(TransactionPhase.AFTER_ROLLBACK, () -> endings.add(TransactionPhase.AFTER_ROLLBACK));
        });
    }

    private void on(TransactionPhase phase, Runnable listener) {
        TransactionalApplicationListener.forPayload(phase, Runnable::run).onApplicationEvent(new PayloadApplicationEvent<>(this, listener));
    }

    private void sellSeat() {
        new SpringFence(database.pool()).guard(FixedHolder.of(seat, 1));
        database.jdbc().update("UPDATE seats SET buyer = 'buyer' WHERE id = ?", seat);
    }

    /** Hibernate writes this only during the commit. */
    private void storeTicket() {
        if (transactions instanceof JpaTransactionManager jpa) {
            SharedEntityManagerCreator.createSharedEntityManager(jpa.getEntityManagerFactory()).find(Seat.class, ticket).buyer = "buyer";
        } else {
            database.jdbc().update("UPDATE seats SET buyer = 'buyer' WHERE id = ?", ticket);
        }
    }

    /** Does what a deadlock does on InnoDB. */
    private void loseTransaction() {
        database.jdbc().execute((Connection connection) -> {
            connection.rollback();
            return null;
        });
    }

    private void assertRolledBack(Runnable body, Runnable listener) {
        assertThatThrownBy(() -> transaction(body, listener)).isInstanceOf(UnexpectedRollbackException.class);
        assertThat(endings).containsExactly(TransactionPhase.AFTER_ROLLBACK);
        assertThat(database.buyer(ticket)).isNull();
    }

    @ParameterizedTest
    @MethodSource("withAndWithoutJpa")
    void aListenersWritesCommitWithTheSale(Database chosen, boolean jpa) {
        use(chosen, jpa);
        transaction(this::sellSeat, this::storeTicket);
        assertThat(endings).containsExactly(TransactionPhase.AFTER_COMMIT);
        assertThat(List.of(database.buyer(seat), database.buyer(ticket))).containsOnly("buyer");
    }

    @ParameterizedTest
    @MethodSource("withAndWithoutJpa")
    void aListenerThatLosesTheTransactionCommitsNothing(Database chosen, boolean jpa) {
        use(chosen, jpa);
        assertRolledBack(this::sellSeat, () -> {
            loseTransaction();
            Throwable _ = catchThrowable(this::storeTicket); // PostgreSQL refuses it
        });
    }

    @ParameterizedTest
    @MethodSource("withAndWithoutJpa")
    void aFenceThatAListenerSetsIsCheckedToo(Database chosen, boolean jpa) {
        use(chosen, jpa);
        assertRolledBack(() -> {}, () -> {
            sellSeat();
            loseTransaction();
            Throwable _ = catchThrowable(this::storeTicket); // PostgreSQL refuses it
        });
    }

    @ParameterizedTest
    @MethodSource("withAndWithoutJpa")
    void aStaleListenerCannotCommitEvenIfItCatchesTheException(Database chosen, boolean jpa) {
        use(chosen, jpa);
        database.sellElsewhere(FixedHolder.of(seat, 2), seat, "successor");
        assertRolledBack(() -> {}, () -> {
            assertThatThrownBy(this::sellSeat).isInstanceOf(StaleTokenException.class);
            storeTicket();
        });
    }

    @ParameterizedTest
    @MethodSource("withAndWithoutJpa")
    void noListenerRunsInATransactionThatIsAlreadyLost(Database chosen, boolean jpa) {
        use(chosen, jpa);
        Runnable body = () -> {
            sellSeat();
            loseTransaction();
        };
        assertThatThrownBy(() -> transaction(body, () -> endings.add(TransactionPhase.BEFORE_COMMIT))).isInstanceOf(TransactionLostException.class);
        assertThat(endings).containsExactly(TransactionPhase.AFTER_ROLLBACK);
    }

    /** Only PostgreSQL gives up the whole transaction after a failed statement. */
    @ParameterizedTest
    @MethodSource(SERVERS)
    void aCaughtDuplicateKeyNeverHidesALostSale(Database chosen) {
        use(chosen, false);
        Runnable listener = () -> assertThatThrownBy(() -> database.jdbc().update("INSERT INTO seats (id) VALUES (?)", ticket))
                .isInstanceOf(DataAccessException.class);
        if (database == Database.POSTGRESQL) {
            assertRolledBack(this::sellSeat, listener);
        } else {
            transaction(this::sellSeat, listener);
            assertThat(database.buyer(seat)).isEqualTo("buyer");
        }
    }
}
