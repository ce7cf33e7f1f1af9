package io.github.ticketinggo.spring;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.github.ticketinggo.CurrentHolds;
import io.github.ticketinggo.InMemoryTicketing;
import io.github.ticketinggo.InvalidRequestException;
import io.github.ticketinggo.KeyState;
import io.github.ticketinggo.LeaseLostException;
import io.github.ticketinggo.Request;
import io.github.ticketinggo.Ticketing;
import io.github.ticketinggo.UnavailableException;
import io.github.ticketinggo.Waits;
import io.github.ticketinggo.fence.Fence;
import io.github.ticketinggo.fence.SpringFence;
import io.github.ticketinggo.fence.StaleTokenException;
import io.github.ticketinggo.fence.UnsafeFenceException;
import jakarta.annotation.PostConstruct;
import jakarta.annotation.PreDestroy;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executors;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Consumer;
import java.util.logging.Logger;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.mockito.Mockito;
import org.springframework.beans.factory.DisposableBean;
import org.springframework.beans.factory.InitializingBean;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.autoconfigure.AutoConfigurations;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.boot.test.util.TestPropertyValues;
import org.springframework.context.annotation.AnnotationConfigApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.context.annotation.Import;
import org.springframework.context.annotation.Lazy;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.transaction.annotation.Transactional;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;
import org.springframework.transaction.support.TransactionTemplate;
import org.springframework.web.context.request.async.DeferredResult;
import reactor.core.publisher.Mono;

/** A Boot application with SQLite and the in-memory double. */
class LockedTest {
    record Order(List<?> seatIds) {}

    static class Shop {
        @Locked(keys = "#order.seatIds", prefix = "seat-", waitFor = "${shop.wait}", lease = "1m")
        @Transactional
        public void sell(Order order, Runnable work) {
            work.run();
        }

        @Locked(keys = "#ids")
        public List<String> keysOf(long... ids) {
            return CurrentHolds.innermost().keys();
        }

        @Locked(keys = "'seat-' + #p0[0]")
        public List<String> joinedKeyOf(List<?> values) {
            return CurrentHolds.innermost().keys();
        }

        @Locked(keys = "#ids.!['seat-' + #this.replace('-', '')]")
        public List<String> projectedKeysOf(List<String> ids) {
            return CurrentHolds.innermost().keys();
        }

        @Locked(keys = "'seat-' + #typo")
        public void misspelled(long seat) {}

        @Locked(keys = "'cart'")
        @Transactional
        public void checkOut(Consumer<Shop> withItself) {
            withItself.accept(this);
        }
    }

    static class Office {
        @Autowired
        @Lazy
        Office self;

        @Locked(keys = "#seat", prefix = "seat-", fenced = true)
        @Transactional
        public void sell(String seat, Runnable work) {
            work.run();
        }

        public void sellThroughItsBean(List<String> seats) {
            seats.forEach(seat -> self.sell(seat, () -> {}));
        }

        @Locked(keys = "'office'", fenced = true)
        public void withoutTransaction() {}

        @Locked(keys = "'office'")
        @Transactional
        public void forgetful(Runnable work) {
            work.run();
        }

        @Locked(keys = "'office'")
        public void withTransactionInside(Runnable work) {
            transaction(work);
        }

        @Locked(keys = "'office'")
        public void withoutWrites() {}

        @Locked(keys = "#key")
        public void byTheRule(String key, Runnable work) {
            work.run();
        }

        @Locked(keys = "#key", failIfLost = Locked.FailIfLost.ALWAYS)
        public void alwaysFailing(String key, Runnable work) {
            work.run();
        }

        @Locked(keys = "#key", failIfLost = Locked.FailIfLost.NEVER)
        @Transactional
        public void neverFailing(String key, Runnable work) {
            work.run();
        }
    }

    static class Fenced {
        @Locked(keys = "#seat", fenced = true)
        public void sell(String seat) {}
    }

    static class CallsItself extends Fenced {
        public void sellAll(List<String> seats) {
            seats.forEach(seat -> sell(seat.strip()));
        }
    }

    static class RefersToItself extends Fenced {
        public void sellAll(List<String> seats) {
            seats.forEach(this::sell);
        }
    }

    static class Counter<T> {
        @Locked(keys = "#p0")
        @Transactional
        public void sell(T seat) {
            guard();
        }
    }

    static class SeatCounter extends Counter<String> {
        @Override
        public void sell(String seat) {
            super.sell(seat);
        }
    }

    static class Kiosk {
        @Locked(keys = "#p0")
        @Transactional
        public void sell(String seat) {
            guard();
        }

        @Locked(keys = "'kiosk'")
        @Transactional
        public void sellDirectly(String seat) {
            sell(seat);
        }
    }

    @Configuration(proxyBeanMethods = false)
    @EnableAutoConfiguration
    @Import({Shop.class, Office.class, SeatCounter.class})
    static class Application {
        @Bean
        Kiosk spiedKiosk() {
            return Mockito.spy(new Kiosk());
        }

        @Bean
        InMemoryTicketing ticketing() {
            return new InMemoryTicketing();
        }
    }

    static class ReturnsFuture {
        @Locked(keys = "1")
        public CompletableFuture<String> sell() {
            return new CompletableFuture<>();
        }
    }

    static class ReturnsPublisher {
        @Locked(keys = "1")
        public Mono<String> sell() {
            return Mono.empty();
        }
    }

    static class ReturnsCallable {
        @Locked(keys = "1")
        public Callable<String> sell() {
            return () -> "sold";
        }
    }

    static class ReturnsDeferredResult {
        static class Receipt extends DeferredResult {}

        @Locked(keys = "1")
        public Optional<Receipt> sell() {
            return Optional.of(new Receipt());
        }
    }

    static class FinalMethod {
        @Locked(keys = "1")
        public final void sell() {}
    }

    static class WaitWithoutUnit {
        @Locked(keys = "1", waitFor = "3")
        public void sell() {}
    }

    static class LoadsAtStart {
        @PostConstruct
        @Locked(keys = "1")
        public void load() {}
    }

    static class SavesAtEnd {
        @PreDestroy
        @Locked(keys = "1")
        public void save() {}
    }

    static class Initializing implements InitializingBean {
        @Override
        @Locked(keys = "1")
        public void afterPropertiesSet() {}
    }

    static class Disposable implements DisposableBean {
        @Override
        @Locked(keys = "1")
        public void destroy() {}
    }

    static class Stock {
        public void open() {}

        @Locked(keys = "1")
        public void open(String door) {}

        @Locked(keys = "1")
        public void count() {}
    }

    private static AnnotationConfigApplicationContext context;
    private static InMemoryTicketing ticketing;
    private static Shop shop;

    private final String seat = UUID.randomUUID().toString();
    private final String key = "seat-" + seat;
    private final Order order = new Order(List.of(seat));

    @BeforeAll
    static void start(@TempDir Path directory) {
        context = new AnnotationConfigApplicationContext();
        TestPropertyValues.of("spring.datasource.url=jdbc:sqlite:" + directory.resolve("shop.db"), "shop.wait=0s")
                .applyTo(context);
        context.register(Application.class);
        context.refresh();
        context.getBean(JdbcTemplate.class).execute(Fence.SQLITE.schema());
        ticketing = context.getBean(InMemoryTicketing.class);
        shop = context.getBean(Shop.class);
    }

    @AfterAll
    static void stop() {
        context.close();
    }

    private KeyState state() {
        return ticketing.lookup(List.of(key)).get(key);
    }

    private static void transaction(Runnable body) {
        context.getBean(TransactionTemplate.class).executeWithoutResult(status -> body.run());
    }

    private static void guard() {
        context.getBean(SpringFence.class).guard();
    }

    @Test
    void theLockOutlastsTheMethodsTransaction() {
        List<KeyState> atCommit = new ArrayList<>();
        shop.sell(order, () -> {
            guard();
            assertThat(CurrentHolds.innermost().remaining()).isEqualTo(Duration.ofMinutes(1));
            TransactionSynchronizationManager.registerSynchronization(new TransactionSynchronization() {
                @Override
                public void afterCompletion(int status) {
                    atCommit.add(state());
                }
            });
        });
        assertThat(atCommit).containsExactly(KeyState.HELD);
        assertThat(state()).isEqualTo(KeyState.FREE);
        assertThat(CurrentHolds.all()).isEmpty();
    }

    @Test
    void theLockOutlastsTheCallersTransaction() {
        transaction(() -> {
            shop.sell(order, LockedTest::guard);
            shop.sell(order, LockedTest::guard);
            assertThat(state()).isEqualTo(KeyState.HELD);
        });
        assertThat(state()).isEqualTo(KeyState.FREE);
    }

    @Test
    void aKnownLossRollsTheCallersTransactionBack() {
        assertThatThrownBy(() -> transaction(() -> {
            shop.sell(order, () -> ticketing.expire(key));
            ticketing.advance(Duration.ofSeconds(10));
        })).isInstanceOf(LeaseLostException.class);
    }

    @Test
    void aKnownLossRollsTheMethodsOwnTransactionBack() {
        JdbcTemplate jdbc = context.getBean(JdbcTemplate.class);
        jdbc.execute("CREATE TABLE sales (seat text)");
        assertThatThrownBy(() -> shop.sell(order, () -> {
            jdbc.update("INSERT INTO sales VALUES (?)", seat);
            ticketing.expire(key);
            ticketing.advance(Duration.ofSeconds(10));
        })).isInstanceOf(LeaseLostException.class);
        assertThat(jdbc.queryForList("SELECT seat FROM sales")).isEmpty();
    }

    @Test
    void aLossDoesNotFailAFencedMethodThatHasCommitted() {
        Office office = context.getBean(Office.class);
        office.sell(seat, () -> ticketing.expire(key)); // only the release reveals it
        office.byTheRule(key, this::commitAndLose);
        assertThat(state()).isEqualTo(KeyState.FREE);
    }

    @Test
    void aKnownLossStillRollsAFencedTransactionBack() {
        assertThatThrownBy(() -> context.getBean(Office.class).sell(seat, this::lose)).isInstanceOf(LeaseLostException.class);
    }

    @Test
    void aLaterFenceThatRollsBackLetsALossFailTheMethod() {
        Runnable declined = () -> {
            guard();
            throw new IllegalStateException("declined");
        };
        assertThatThrownBy(() -> context.getBean(Office.class).byTheRule(key, () -> {
            transaction(LockedTest::guard);
            assertThatThrownBy(() -> transaction(declined)).hasMessage("declined");
            lose();
        })).isInstanceOf(LeaseLostException.class);
    }

    @Test
    void theAnnotationOverridesWhetherALossFails() {
        Office office = context.getBean(Office.class);
        assertThatThrownBy(() -> office.alwaysFailing(key, this::commitAndLose)).isInstanceOf(LeaseLostException.class);
        office.neverFailing(key, this::lose);
        transaction(() -> office.neverFailing(key, this::lose));
    }

    private void commitAndLose() {
        transaction(LockedTest::guard);
        lose();
    }

    private void lose() {
        ticketing.expire(key);
        ticketing.advance(Duration.ofSeconds(10));
    }

    @Test
    void aHolderThatWasOvertakenIsFencedOut() {
        assertThatThrownBy(() -> shop.sell(order, () -> {
            ticketing.expire(key);
            Waits.elsewhere(Executors.callable(() -> shop.sell(order, LockedTest::guard)));
            guard();
        })).isInstanceOf(StaleTokenException.class);
    }

    @Test
    void aFencedMethodRunsOnlyAfterItsFence() {
        Office office = context.getBean(Office.class);
        JdbcTemplate jdbc = context.getBean(JdbcTemplate.class);
        office.sellThroughItsBean(List.of(seat));
        assertThat(jdbc.update("UPDATE ticketing_fence SET token = token + 1000 WHERE CAST(name AS TEXT) = ?", key)).isOne();
        AtomicBoolean ran = new AtomicBoolean();
        assertThatThrownBy(() -> office.sell(seat, () -> ran.set(true))).isInstanceOf(StaleTokenException.class);
        assertThat(ran).isFalse();
        assertThatThrownBy(office::withoutTransaction).isInstanceOf(UnsafeFenceException.class).hasMessageContaining("@Transactional");
    }

    @Test
    void aCommitWithoutAFenceWarnsOncePerMethod() {
        Office office = context.getBean(Office.class);
        List<Object> warned = new ArrayList<>();
        Logger log = Logger.getLogger(Locked.class.getName());
        log.setFilter(warning -> warned.add(warning.getParameters()[1]));
        try {
            office.sell(seat, () -> {});
            office.forgetful(LockedTest::guard);
            office.withTransactionInside(LockedTest::guard);
            office.withoutWrites();
            assertThat(warned).isEmpty();
            for (int i = 0; i < 2; i++) {
                office.forgetful(() -> {});
                office.withTransactionInside(() -> {});
            }
            assertThat(warned).containsExactly("forgetful", "withTransactionInside");
        } finally {
            log.setFilter(null);
        }
    }

    @Test
    void aSelfInvokedMethodCannotPassTheFenceWithItsCallersKeys() {
        assertThatThrownBy(() -> shop.checkOut(itself -> itself.sell(order, LockedTest::guard)))
                .isInstanceOf(UnsafeFenceException.class)
                .hasMessageContaining("Shop.sell");
        assertThatThrownBy(() -> shop.checkOut(itself -> itself.checkOut(again -> guard()))).isInstanceOf(UnsafeFenceException.class);
        shop.checkOut(itself -> shop.sell(order, LockedTest::guard));
    }

    @Test
    void aBridgeOrACallOfSuperIsNoSelfInvocation() {
        Counter<String> counter = context.getBean(SeatCounter.class);
        counter.sell(seat);
        shop.checkOut(itself -> counter.sell(seat));
    }

    @Test
    void aSpyIsNoSelfInvocationAndHidesNone() {
        Kiosk kiosk = context.getBean(Kiosk.class);
        kiosk.sell(seat);
        assertThatThrownBy(() -> kiosk.sellDirectly(seat)).isInstanceOf(UnsafeFenceException.class);
    }

    @Test
    void aFailingMethodReleasesItsLock() {
        assertThatThrownBy(() -> shop.sell(order, () -> {
            throw new IllegalStateException("declined");
        })).hasMessage("declined");
        assertThat(state()).isEqualTo(KeyState.FREE);
    }

    @Test
    void withoutTheLockTheMethodDoesNotRun() {
        AtomicBoolean ran = new AtomicBoolean();
        ticketing.create(seat, Request.keys(key));
        assertThatThrownBy(() -> shop.sell(order, () -> ran.set(true))).isInstanceOf(UnavailableException.class);
        Thread.currentThread().interrupt();
        assertThatThrownBy(() -> shop.sell(order, () -> ran.set(true))).hasCauseInstanceOf(InterruptedException.class);
        assertThat(Thread.interrupted()).isTrue();
        assertThat(ran).isFalse();
    }

    @Test
    void aCollectionBecomesOneKeySet() {
        assertThat(shop.keysOf(1, 2, 1)).containsExactly("1", "2");
        shop.sell(new Order(List.of("row A")), () -> assertThat(CurrentHolds.innermost().keys()).containsExactly("seat-row%20A"));
    }

    @Test
    void onlyNamesAreJoined() {
        assertThat(shop.joinedKeyOf(List.of(12L))).containsExactly("seat-12");
        assertThat(shop.projectedKeysOf(List.of("A-1", "A-2"))).containsExactly("seat-A1", "seat-A2");
        for (Object noName : List.of(List.of(1, 2), new long[] {1, 2}, new Object())) {
            assertThatThrownBy(() -> shop.joinedKeyOf(List.of(noName))).isInstanceOf(InvalidRequestException.class);
        }
    }

    @Test
    void whatNamesNoKeysIsRejected() {
        List<List<?>> bad = Arrays.asList(
                null, List.of(), List.of(""), Arrays.asList("a", null), List.of(new Object()), IntStream.range(0, 17).boxed().toList());
        for (List<?> seatIds : bad) {
            assertThatThrownBy(() -> shop.sell(new Order(seatIds), () -> {})).isInstanceOf(InvalidRequestException.class);
        }
        assertThatThrownBy(() -> shop.misspelled(1)).hasMessageContaining("#typo");
    }

    @ParameterizedTest
    @ValueSource(classes = {
        ReturnsFuture.class, ReturnsPublisher.class, ReturnsCallable.class, ReturnsDeferredResult.class, FinalMethod.class, WaitWithoutUnit.class,
        CallsItself.class, RefersToItself.class, LoadsAtStart.class, SavesAtEnd.class, Initializing.class, Disposable.class
    })
    void aMethodThatWouldNotBeProtectedFailsTheStart(Class<?> bean) {
        new ApplicationContextRunner()
                .withConfiguration(AutoConfigurations.of(TicketingAutoConfiguration.class))
                .withBean(Ticketing.class, InMemoryTicketing::new)
                .withUserConfiguration(bean)
                .run(failed -> assertThat(failed).getFailure().hasMessageContaining("cannot apply @Locked"));
    }

    @Test
    void aCallbackOfTheBeanDefinitionFailsTheStartIfItIsLocked() {
        ApplicationContextRunner runner = new ApplicationContextRunner()
                .withConfiguration(AutoConfigurations.of(TicketingAutoConfiguration.class))
                .withBean(Ticketing.class, InMemoryTicketing::new);
        runner.withBean("stock", Stock.class, Stock::new, bean -> bean.setInitMethodName("count"))
                .run(failed -> assertThat(failed).getFailure().hasMessageContaining("as initMethod").hasMessageContaining("Ticketing.lock"));
        runner.withBean("stock", Stock.class, Stock::new, bean -> bean.setDestroyMethodName("count"))
                .run(failed -> assertThat(failed).getFailure().hasMessageContaining("as destroyMethod"));
        runner.withBean("stock", Stock.class, Stock::new, bean -> bean.setInitMethodName("open"))
                .run(started -> assertThat(started).hasNotFailed());
    }

    @Test
    void theSettingsConfigureAClientThatEndsWithTheContext() {
        AtomicReference<Ticketing> client = new AtomicReference<>();
        ApplicationContextRunner runner = new ApplicationContextRunner().withConfiguration(AutoConfigurations.of(TicketingAutoConfiguration.class));
        runner.withPropertyValues("ticketing.addresses=localhost:1,localhost:2", "ticketing.token=secret", "ticketing.retry-for=3").run(started -> {
            assertThat(started).hasSingleBean(TicketingLockRegistry.class).doesNotHaveBean(SpringFence.class);
            assertThat(started.getBean(TicketingProperties.class).retryFor()).isEqualTo(Duration.ofSeconds(3));
            assertThat(started.getBean(TicketingProperties.class).toString()).doesNotContain("secret");
            client.set(started.getBean(Ticketing.class));
        });
        assertThatThrownBy(() -> client.get().get("cart")).hasMessageContaining("closed");
        ApplicationContextRunner plain = runner.withPropertyValues("ticketing.addresses=http://localhost:1");
        for (String on : List.of("true", "system-roots")) {
            plain.withPropertyValues("ticketing.tls=" + on)
                    .run(failed -> assertThat(failed).getFailure().hasMessageContaining("although TLS is configured"));
        }
        for (String off : List.of("false", "off")) {
            plain.withPropertyValues("ticketing.tls=" + off).run(started -> assertThat(started).hasNotFailed());
        }
    }
}
