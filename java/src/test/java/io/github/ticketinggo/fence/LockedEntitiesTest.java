package io.github.ticketinggo.fence;

import static io.github.ticketinggo.fence.FenceTest.SERVERS;
import static io.github.ticketinggo.fence.HibernateFenceTest.openInView;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.zaxxer.hikari.HikariDataSource;
import io.github.ticketinggo.InMemoryTicketing;
import io.github.ticketinggo.LeaseLostException;
import io.github.ticketinggo.Request;
import io.github.ticketinggo.Reservation;
import io.github.ticketinggo.Waits;
import io.github.ticketinggo.spring.Locked;
import io.github.ticketinggo.spring.TicketingAutoConfiguration;
import jakarta.persistence.EntityManager;
import jakarta.persistence.EntityManagerFactory;
import java.time.Duration;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Future;
import java.util.function.Consumer;
import java.util.logging.Logger;
import java.util.logging.SimpleFormatter;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import org.springframework.context.annotation.AnnotationConfigApplicationContext;
import org.springframework.context.annotation.Configuration;
import org.springframework.core.env.SystemEnvironmentPropertySource;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.orm.jpa.JpaTransactionManager;
import org.springframework.orm.jpa.SharedEntityManagerCreator;
import org.springframework.transaction.TransactionExecutionListener;
import org.springframework.transaction.annotation.EnableTransactionManagement;
import org.springframework.transaction.annotation.Transactional;
import org.springframework.transaction.support.TransactionTemplate;

/** Fenced {@code @Locked} methods with Hibernate, in the forms that applications give them. */
@Tag("servers")
class LockedEntitiesTest {
    record Order(List<Seat> seats) {}

    static class Sales {
        @Locked(keys = "#id", prefix = "seat-", waitFor = "4m", fenced = true)
        @Transactional
        public void byId(long id, Runnable work) {
            work.run();
        }

        @Locked(keys = "#seat.id()", prefix = "seat-", fenced = true)
        @Transactional
        public void byEntity(Seat seat, Consumer<Seat> work) {
            work.accept(seat);
        }

        @Locked(keys = "#order.seats.![id]", prefix = "seat-", fenced = true)
        @Transactional
        public void byOrder(Order order, Consumer<Seat> work) {
            order.seats().forEach(work);
        }

        @Locked(keys = "#id", prefix = "seat-", fenced = true)
        @Transactional
        public void withArgument(long id, Object argument, Runnable work) {
            work.run();
        }

        @Locked(keys = "#entity.id", prefix = "seat-")
        @Transactional
        public void guarded(Object entity, SpringFence fence, Runnable work) {
            fence.guard();
            work.run();
        }

        @Locked(keys = "#show.id", prefix = "show-", fenced = true)
        @Transactional
        public void byShow(Show show, Runnable work) {
            work.run();
        }
    }

    @Configuration(proxyBeanMethods = false)
    @EnableTransactionManagement
    static class Transactions {}

    private static final Map<Database, AnnotationConfigApplicationContext> CONTEXTS = new EnumMap<>(Database.class);

    private Database database;
    private AnnotationConfigApplicationContext context;
    private InMemoryTicketing ticketing;
    private EntityManagerFactory factory;
    private EntityManager entities;
    private Sales sales;
    private long seat;

    private static AnnotationConfigApplicationContext start(Database database) {
        return start(database.newPool(2), Sales.class);
    }

    static AnnotationConfigApplicationContext start(HikariDataSource pool, Class<?> sales) {
        AnnotationConfigApplicationContext context = new AnnotationConfigApplicationContext();
        EntityManagerFactory factory = HibernateFenceTest.newFactory(pool, Map.of());
        JpaTransactionManager transactions = new JpaTransactionManager(factory);
        context.registerBean(HikariDataSource.class, () -> pool);
        context.registerBean(JpaTransactionManager.class, () -> transactions);
        context.registerBean(InMemoryTicketing.class, InMemoryTicketing::new);
        context.register(Transactions.class, sales, TicketingAutoConfiguration.class);
        context.refresh();
        transactions.addListener(context.getBean(TransactionExecutionListener.class));
        return context;
    }

    @AfterAll
    static void stop() {
        CONTEXTS.values().forEach(AnnotationConfigApplicationContext::close);
    }

    private void use(Database chosen) {
        database = chosen;
        context = CONTEXTS.computeIfAbsent(chosen, LockedEntitiesTest::start);
        ticketing = context.getBean(InMemoryTicketing.class);
        factory = context.getBean(JpaTransactionManager.class).getEntityManagerFactory();
        entities = SharedEntityManagerCreator.createSharedEntityManager(factory);
        sales = context.getBean(Sales.class);
        seat = database.newSeat();
    }

    private void transaction(Runnable body) {
        new TransactionTemplate(context.getBean(JpaTransactionManager.class)).executeWithoutResult(status -> body.run());
    }

    /** Outside a transaction or a view, the result is detached. */
    private Seat load(long id) {
        return entities.find(Seat.class, id);
    }

    private void sell(long id, String buyer) {
        sales.byId(id, () -> sellIfFree(load(id), buyer));
    }

    private static void sellIfFree(Seat seat, String buyer) {
        if (seat.buyer == null) {
            seat.buyer = buyer;
        }
    }

    private void sellAndSave(Seat given) {
        sellIfFree(given, "second");
        entities.merge(given);
    }

    private void updateIfFree(Seat given) {
        if (given.buyer == null) {
            entities.createQuery("UPDATE Seat SET buyer = 'second' WHERE id = ?1").setParameter(1, given.id).executeUpdate();
        }
    }

    @ParameterizedTest
    @MethodSource(SERVERS)
    void anOutdatedDetachedSeatIsNotSoldAgain(Database chosen) {
        use(chosen);
        Consumer<Seat> copyOver = given -> {
            sellIfFree(given, "second");
            load(given.id).buyer = given.buyer;
        };
        for (Consumer<Seat> work : List.<Consumer<Seat>>of(this::sellAndSave, this::updateIfFree, entities::merge, copyOver)) {
            long id = database.newSeat();
            Seat detached = load(id);
            Order order = new Order(List.of(load(seat), load(id)));
            sell(id, "first");
            assertThatThrownBy(() -> sales.byEntity(detached, work)).isInstanceOf(OutdatedSnapshotException.class)
                    .hasMessageContainingAll("detached", "TICKETING_FENCE_OUTDATED=warn");
            assertThatThrownBy(() -> sales.byOrder(order, work)).isInstanceOf(OutdatedSnapshotException.class);
            assertThat(database.buyer(id)).isEqualTo("first");
            assertThat(database.buyer(seat)).isNull();
        }
    }

    @ParameterizedTest
    @MethodSource(SERVERS)
    void anOutdatedSeatBesideItsIdIsNotSoldAgain(Database chosen) {
        use(chosen);
        Seat single = load(seat);
        Seat listed = load(seat);
        Seat unused = load(seat);
        sell(seat, "first");
        assertThatThrownBy(() -> sales.withArgument(seat, single, () -> sellAndSave(single))).isInstanceOf(OutdatedSnapshotException.class);
        assertThatThrownBy(() -> sales.withArgument(seat, List.of(listed), () -> sellAndSave(listed))).isInstanceOf(OutdatedSnapshotException.class);
        sales.withArgument(seat, unused, () -> {});
        assertThat(database.buyer(seat)).isEqualTo("first");
    }

    @ParameterizedTest
    @MethodSource(SERVERS)
    void aMethodThatCallsGuardMaySaveAnEditButNotSellAgain(Database chosen) {
        use(chosen);
        SpringFence fence = context.getBean(SpringFence.class);
        Seat outdated = load(seat);
        Seat edited = load(seat);
        edited.buyer = "edit";
        sales.guarded(edited, fence, () -> entities.merge(edited));
        assertThat(database.buyer(seat)).isEqualTo("edit");

        Runnable sellByQuery = () -> entities.createQuery("UPDATE Seat SET buyer = 'second' WHERE id = ?1")
                .setParameter(1, outdated.id)
                .executeUpdate();
        assertThatThrownBy(() -> sales.guarded(outdated, fence, sellByQuery)).isInstanceOf(OutdatedSnapshotException.class);
        assertThatThrownBy(() -> sales.guarded(outdated, fence, () -> sellAndSave(outdated))).isInstanceOf(OutdatedSnapshotException.class);
        assertThat(database.buyer(seat)).isEqualTo("edit");
    }

    /** Returns the warnings of the work, as if there had been none before. */
    private static List<String> warningsOf(Runnable work) {
        List<String> warnings = new ArrayList<>();
        Logger log = Logger.getLogger(SpringFence.class.getName());
        DetachedWarnings.WARNED.clear();
        log.setFilter(warning -> !warnings.add(new SimpleFormatter().formatMessage(warning)));
        try {
            work.run();
        } finally {
            log.setFilter(null);
        }
        return warnings;
    }

    @ParameterizedTest
    @MethodSource(SERVERS)
    void theWarningNeedsNoRaceAndComesOnce(Database chosen) {
        use(chosen);
        Seat unrelated = load(database.newSeat());
        Runnable save = () -> sales.byId(seat, () -> sellAndSave(unrelated));
        assertThat(warningsOf(() -> List.of(save, save).forEach(Runnable::run))).singleElement().asString()
                .contains("sellAndSave(LockedEntitiesTest.java:", "saves a detached " + Seat.class.getName(), "load it by its ID");
        assertThat(warningsOf(() -> sales.byEntity(load(seat), this::updateIfFree))).singleElement().asString()
                .contains("Sales.byEntity", "never loads it");
    }

    @ParameterizedTest
    @MethodSource(SERVERS)
    void aMethodThatFollowsTheRuleGetsNoWarning(Database chosen) {
        use(chosen);
        assertThat(warningsOf(() -> {
            sales.byEntity(load(seat), given -> {
                Seat current = load(given.id);
                Ticket merged = new Ticket(-seat, null);
                Ticket persisted = new Ticket(-database.newSeat(), null);
                entities.merge(merged);
                entities.persist(persisted);
                entities.flush();
                entities.clear();
                List.of(current, merged, persisted).forEach(entities::merge);
            });
            openInView(factory, () -> sales.byEntity(load(seat), this::sellAndSave));
            Seat unfenced = load(seat);
            transaction(() -> entities.merge(unfenced));
        })).isEmpty();
    }

    @ParameterizedTest
    @MethodSource(SERVERS)
    void theSwitchLeavesOnlyTheWarning(Database chosen) {
        use(chosen);
        Seat outdated = load(seat);
        sell(seat, "first");
        try (AnnotationConfigApplicationContext lenient = new AnnotationConfigApplicationContext()) {
            Map<String, Object> variables = Map.of("TICKETING_FENCE_OUTDATED", "warn");
            lenient.getEnvironment().getPropertySources().addFirst(new SystemEnvironmentPropertySource("variables", variables));
            lenient.getBeanFactory().registerSingleton("pool", context.getBean(HikariDataSource.class));
            lenient.getBeanFactory().registerSingleton("transactionManager", context.getBean(JpaTransactionManager.class));
            lenient.getBeanFactory().registerSingleton("memory", ticketing);
            lenient.register(Transactions.class, Sales.class, TicketingAutoConfiguration.class);
            lenient.refresh();
            Sales switched = lenient.getBean(Sales.class);
            assertThat(warningsOf(() -> switched.byEntity(outdated, given -> {}))).hasSize(1);
            assertThat(warningsOf(() -> switched.byEntity(outdated, this::sellAndSave))).hasSize(1);
        }
        assertThat(database.buyer(seat)).isEqualTo("second");
        assertThatThrownBy(() -> Outdated.parse("off")).hasMessageContaining("must be error or warn");
    }

    @ParameterizedTest
    @MethodSource(SERVERS)
    void aSeatThatARollbackDetachedIsNotSoldAgain(Database chosen) {
        use(chosen);
        openInView(factory, () -> {
            Seat second = load(seat);
            assertThatThrownBy(() -> sales.byId(database.newSeat(), () -> {
                throw new IllegalStateException("sold");
            })).hasMessage("sold");
            database.jdbc().update("UPDATE seats SET buyer = 'first' WHERE id = ?", seat);
            assertThatThrownBy(() -> sales.byEntity(second, this::sellAndSave)).isInstanceOf(OutdatedSnapshotException.class);
        });
        assertThat(database.buyer(seat)).isEqualTo("first");
    }

    @ParameterizedTest
    @MethodSource(SERVERS)
    void aDetachedSeatThatIsCurrentOrReloadedWorks(Database chosen) {
        use(chosen);
        Seat outdated = load(seat);
        sales.byEntity(load(seat), this::sellAndSave);
        assertThat(database.buyer(seat)).isEqualTo("second");

        outdated.code = "edit-" + seat;
        sales.byEntity(outdated, given -> {
            Seat current = load(given.id);
            assertThat(current.buyer).isEqualTo("second");
            current.buyer = null;
            current.code = given.code;
            entities.merge(current);
            entities.flush();
            entities.clear();
        });
        assertThat(load(seat).buyer).isNull();
        assertThat(load(seat).code).isEqualTo("edit-" + seat);
    }

    @ParameterizedTest
    @MethodSource(SERVERS)
    void anOutdatedCollectionOfADetachedEntityDecidesNothing(Database chosen) {
        use(chosen);
        database.jdbc().update("INSERT INTO shows VALUES (?)", -seat);
        Show show = entities.createQuery("FROM Show s LEFT JOIN FETCH s.tickets WHERE s.id = ?1", Show.class)
                .setParameter(1, -seat)
                .getSingleResult();
        sales.byShow(show, () -> entities.persist(new Ticket(-seat, show)));
        assertThatThrownBy(() -> sales.byShow(show, () -> entities.persist(new Ticket(-database.newSeat(), show))))
                .isInstanceOf(OutdatedSnapshotException.class);
        Runnable addAndSave = () -> {
            show.tickets.add(new Ticket(-database.newSeat(), show));
            entities.merge(show);
        };
        assertThatThrownBy(() -> sales.guarded(show, context.getBean(SpringFence.class), addAndSave)).isInstanceOf(OutdatedSnapshotException.class);
        assertThat(database.jdbc().queryForList("SELECT id FROM tickets WHERE show_id = ?", Long.class, -seat)).containsExactly(-seat);
    }

    @ParameterizedTest
    @MethodSource(SERVERS)
    void oneTransactionSellsSeveralSeatsBetweenChangesOfItsOwn(Database chosen) {
        use(chosen);
        long next = database.newSeat();
        long unlocked = database.newSeat();
        transaction(() -> {
            entities.persist(new Ticket(-seat, null));
            load(unlocked).buyer = "before";
            sell(seat, "ann");
            load(unlocked).buyer += ", between";
            sell(next, "ann");
        });
        assertThat(List.of(database.buyer(seat), database.buyer(next), database.buyer(unlocked))).containsExactly("ann", "ann", "before, between");
        assertThat(entities.find(Ticket.class, -seat)).isNotNull();
    }

    @ParameterizedTest
    @MethodSource(SERVERS)
    void aCallersChangeToAnOutdatedSeatIsNotWritten(Database chosen) {
        use(chosen);
        for (Consumer<Seat> change : List.<Consumer<Seat>>of(early -> sellIfFree(early, "second"), entities::remove)) {
            long id = database.newSeat();
            assertThatThrownBy(() -> transaction(() -> {
                change.accept(load(id));
                Waits.elsewhere(() -> {
                    sell(id, "first");
                    return null;
                });
                sell(id, "second");
            })).isInstanceOf(OutdatedSnapshotException.class);
            assertThat(database.buyer(id)).isEqualTo("first");
        }
    }

    @ParameterizedTest
    @MethodSource(SERVERS)
    void aWaiterInAViewKeepsItsEntitiesAndNoConnection(Database chosen) {
        use(chosen);
        Reservation first = ticketing.create("first", Request.keys("seat-" + seat));
        Future<Object> waiter = Waits.inThread(() -> {
            openInView(factory, () -> {
                Seat loaded = load(seat);
                sales.byId(seat, () -> sellIfFree(loaded, "waiter"));
            });
            return null;
        });
        Waits.until(() -> ticketing.waiters("seat-" + seat) == 1);
        assertThat(context.getBean(HikariDataSource.class).getHikariPoolMXBean().getActiveConnections()).isZero();
        first.end();
        Waits.result(waiter);
        assertThat(database.buyer(seat)).isEqualTo("waiter");
    }

    @ParameterizedTest
    @MethodSource(SERVERS)
    void aHolderWhoseConnectionWasEndedLearnsOfItsLostLease(Database chosen) {
        use(chosen);
        Runnable frozenSale = () -> sales.byId(seat, () -> {
            freeze();
            sellIfFree(load(seat), "frozen");
        });
        assertThatThrownBy(frozenSale::run).isInstanceOf(LeaseLostException.class);
        assertThatThrownBy(() -> transaction(frozenSale)).isInstanceOf(LeaseLostException.class);
        assertThat(database.buyer(seat)).isNull();
    }

    /** Does what a long pause leads to. */
    private void freeze() {
        boolean postgresql = database == Database.POSTGRESQL;
        JdbcTemplate own = new JdbcTemplate(context.getBean(HikariDataSource.class));
        Long id = own.queryForObject(postgresql ? "SELECT pg_backend_pid()" : "SELECT CONNECTION_ID()", Long.class);
        database.jdbc().execute(postgresql ? "SELECT pg_terminate_backend(" + id + ", 60000)" : "KILL " + id);
        ticketing.expire("seat-" + seat);
        ticketing.advance(Duration.ofSeconds(30));
    }
}
