package io.github.ticketinggo.spring;

import static java.nio.charset.StandardCharsets.US_ASCII;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.github.ticketinggo.InMemoryTicketing;
import io.github.ticketinggo.KeyState;
import io.github.ticketinggo.LockKeys;
import io.github.ticketinggo.Ticketing;
import io.github.ticketinggo.Waits;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.util.List;
import java.util.concurrent.Future;
import java.util.concurrent.locks.Lock;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.boot.autoconfigure.AutoConfigurations;
import org.springframework.boot.test.context.FilteredClassLoader;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;

/** An application's clients: one for each of two tenants, or the configured one. */
class LockedClientsTest {
    /** It is public so that a filtering class loader can proxy it. */
    public static class DefaultOffice {
        @Locked(keys = "'seat'")
        public void sell(Runnable work) {
            work.run();
        }
    }

    static class NamedOffice {
        @Locked(keys = "'seat'", client = "${office.client:theater}")
        public void sell(Runnable work) {
            work.run();
        }
    }

    private final InMemoryTicketing arena = new InMemoryTicketing();
    private final InMemoryTicketing theater = new InMemoryTicketing();
    private final ApplicationContextRunner runner =
            new ApplicationContextRunner().withConfiguration(AutoConfigurations.of(TicketingAutoConfiguration.class));

    private ApplicationContextRunner tenants(boolean arenaIsPrimary) {
        return runner.withBean("arena", Ticketing.class, () -> arena, bean -> bean.setPrimary(arenaIsPrimary))
                .withBean("theater", Ticketing.class, () -> theater);
    }

    private void assertSeat(KeyState inArena, KeyState inTheater) {
        assertThat(arena.lookup(List.of("seat"))).containsEntry("seat", inArena);
        assertThat(theater.lookup(List.of("seat"))).containsEntry("seat", inTheater);
    }

    @Test
    void aMethodLocksWithTheClientThatItNamesOrWithThePrimaryOne() {
        tenants(true).withBean(DefaultOffice.class).withBean(NamedOffice.class).run(started -> {
            DefaultOffice ofArena = started.getBean(DefaultOffice.class);
            NamedOffice ofTheater = started.getBean(NamedOffice.class);
            ofArena.sell(() -> assertSeat(KeyState.HELD, KeyState.FREE));
            ofTheater.sell(() -> assertSeat(KeyState.FREE, KeyState.HELD));
            ofArena.sell(() -> ofTheater.sell(() -> assertSeat(KeyState.HELD, KeyState.HELD)));
            assertSeat(KeyState.FREE, KeyState.FREE);

            Lock lock = started.getBean(TicketingLockRegistry.class).obtain("seat");
            assertThat(lock.tryLock()).isTrue();
            assertSeat(KeyState.HELD, KeyState.FREE);
            lock.unlock();
        });
    }

    @Test
    void methodsThatNameTheirClientsNeedNoPrimaryOne() {
        tenants(false).withBean(NamedOffice.class).run(started -> {
            assertThat(started).doesNotHaveBean(TicketingLockRegistry.class);
            started.getBean(NamedOffice.class).sell(() -> assertSeat(KeyState.FREE, KeyState.HELD));
        });
    }

    @Test
    void anAmbiguousClientFailsTheStartWithTheCure() {
        tenants(false).withBean(DefaultOffice.class).run(failed -> assertThat(failed).getFailure()
                .hasMessageContainingAll("DefaultOffice.sell", "[arena, theater]", "@Locked(client = ", "@Primary"));
    }

    @Test
    void aLazyBeanFailsWhenItIsCreated() {
        tenants(false).withBean("office", DefaultOffice.class, DefaultOffice::new, bean -> bean.setLazyInit(true))
                .run(started -> assertThatThrownBy(() -> started.getBean("office")).hasMessageContaining("@Primary"));
    }

    @ParameterizedTest
    @ValueSource(strings = {"theatre", "ticketingLockKeys"})
    void aWrongNameFailsTheStart(String name) {
        tenants(true).withBean(NamedOffice.class).withPropertyValues("office.client=" + name).run(failed -> assertThat(failed).getFailure()
                .hasMessageContainingAll("NamedOffice.sell", '"' + name + '"', "[arena, theater]"));
    }

    @Test
    void ambiguousLockKeysFailTheStart() {
        tenants(true).withBean(DefaultOffice.class)
                .withBean("short", LockKeys.class, () -> new LockKeys("a:"))
                .withBean("long", LockKeys.class, () -> new LockKeys("theater:"))
                .withClassLoader(new FilteredClassLoader("org.springframework.integration"))
                .run(failed -> assertThat(failed).getFailure().hasMessageContainingAll("[short, long]", "longest prefix"));
    }

    @ParameterizedTest
    @CsvSource({"ticketing.token=, GET /v1/stream", "ticketing.streams=false, GET /v1/reservations/cart"})
    void theConfiguredClientUsesStreamsUnlessTheyAreOff(String property, String request) throws IOException {
        try (ServerSocket server = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
            runner.withPropertyValues("ticketing.addresses=localhost:" + server.getLocalPort(), property).run(started -> {
                Future<?> caller = Waits.inThread(() -> started.getBean(Ticketing.class).get("cart"));
                try (Socket connection = server.accept()) {
                    assertThat(new BufferedReader(new InputStreamReader(connection.getInputStream(), US_ASCII)).readLine()).startsWith(request);
                } finally {
                    caller.cancel(true);
                }
            });
        }
    }

    @Test
    void monitoringLibrariesAreOptional() {
        tenants(true).withBean(DefaultOffice.class)
                .withClassLoader(new FilteredClassLoader("io.micrometer", "org.springframework.boot.actuate", "org.springframework.boot.health"))
                .run(started -> {
                    assertThat(started).doesNotHaveBean("ticketingClientObservations").doesNotHaveBean("ticketingHealthContributor");
                    started.getBean(DefaultOffice.class).sell(() -> assertSeat(KeyState.HELD, KeyState.FREE));
                });
    }
}
