package io.github.ticketinggo;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatExceptionOfType;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.github.ticketinggo.fence.Fence;
import io.github.ticketinggo.spring.Locked;
import io.github.ticketinggo.spring.TicketingAutoConfiguration;
import io.github.ticketinggo.spring.TicketingLockRegistry;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.DriverManager;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicReference;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.springframework.beans.factory.DisposableBean;
import org.springframework.boot.autoconfigure.AutoConfigurations;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.datasource.SingleConnectionDataSource;

@Tag("servers")
class DaemonTest extends Contract {
    private static Daemon daemon;

    @BeforeAll
    static void start() {
        daemon = new Daemon(Map.of());
    }

    @AfterAll
    static void stop() {
        daemon.close();
    }

    @BeforeEach
    void open() {
        ticketing = daemon.client().build();
        admin = daemon.admin();
    }

    @Override
    void takeAway(String key, long token) throws Exception {
        daemon.forceRelease(key, token);
    }

    @Override
    void letExpire(String key) {
        Waits.until(() -> state(key) == KeyState.FREE);
    }

    @Test
    void abandoningReleasesOnlyTheCallersHoldsAndReportsTheOthersAsLost() throws Exception {
        Duration lease = Duration.ofMinutes(15);
        Ticketing other = daemon.client().build();
        Hold job = Waits.elsewhere(() -> other.lock(Request.keys(a).lease(lease), Waits.PATIENCE));
        Future<Hold> closer = Waits.inThread(() -> {
            Hold own = other.lock(Request.keys(b).lease(lease), Waits.PATIENCE);
            other.abandon();
            return own;
        });
        Waits.until(() -> job.remaining().isZero() && state(b) == KeyState.FREE);
        assertThat(state(a)).isEqualTo(KeyState.HELD);
        assertThatThrownBy(job::close).isInstanceOf(LeaseLostException.class);
        assertThat(state(a)).isEqualTo(KeyState.FREE);
        assertThatThrownBy(Waits.result(closer)::close).isInstanceOf(LeaseLostException.class);
    }

    @Test
    void aClosedClientLeavesOnlyItsReservations() throws Exception {
        Duration lease = Duration.ofMinutes(15);
        Ticketing other = daemon.client().build();
        other.lock(Request.keys(a).lease(lease), Waits.PATIENCE);
        other.create(b, Request.keys(b).lease(lease));
        Future<Hold> waiter = Waits.inThread(() -> other.lock(Request.keys(b, c).idle(lease), lease));
        Waits.until(() -> state(c) == KeyState.QUEUED);
        other.close();
        assertThatThrownBy(() -> Waits.result(waiter)).isInstanceOf(IllegalStateException.class);
        Waits.until(() -> ticketing.lookup(List.of(a, b, c)).equals(Map.of(a, KeyState.FREE, b, KeyState.HELD, c, KeyState.FREE)));
    }

    @Test
    void theKeyPrefixAppliesToCartsLocksLookupsAndTheFence() {
        new ApplicationContextRunner()
                .withConfiguration(AutoConfigurations.of(TicketingAutoConfiguration.class))
                .withPropertyValues("ticketing.addresses=" + daemon.address, "ticketing.token=" + Daemon.TOKEN, "ticketing.key-prefix=shop/")
                .run(context -> {
                    Ticketing shop = context.getBean(Ticketing.class);
                    Reservation cart = shop.create(a, Request.keys(a).lease(Duration.ofMinutes(15)));
                    cart.change(List.of(cart.keys().get(0), b));
                    assertThat(shop.get(a).orElseThrow().keys()).containsExactlyInAnyOrder(a, b);
                    assertThat(shop.lookup(List.of(b, c))).isEqualTo(Map.of(b, KeyState.HELD, c, KeyState.FREE));
                    assertThat(state("shop/" + a)).isEqualTo(KeyState.HELD);
                    assertThat(context.getBean(TicketingLockRegistry.class).obtain(a).tryLock()).isFalse();
                    assertThatExceptionOfType(UnavailableException.class)
                            .isThrownBy(() -> shop.lock(List.of(b, c), Duration.ZERO))
                            .withMessageContaining("the keys [\"%s\"];", b)
                            .satisfies(e -> assertThat(e.keys()).containsExactly(b));
                    try (Hold hold = shop.lock(c, Duration.ZERO); Connection database = DriverManager.getConnection("jdbc:sqlite::memory:")) {
                        JdbcTemplate jdbc = new JdbcTemplate(new SingleConnectionDataSource(database, true));
                        jdbc.execute(Fence.SQLITE.schema());
                        Fence.SQLITE.transact(jdbc.getDataSource(), Fence.once(hold), connection -> true);
                        assertThat(jdbc.queryForList("SELECT CAST(name AS TEXT) FROM ticketing_fence", String.class)).containsExactly("shop/" + c);
                    }
                    shop.lock(context.getBean(LockKeys.class).of("x".repeat(128)), Duration.ZERO).close();
                });
    }

    static class Jobs {
        @Locked(keys = "#key")
        public void run(String key, Runnable work) {
            work.run();
        }
    }

    /** Like an executor that awaits its tasks, the bean has no dependency on the client. */
    @Test
    void locksOutlastABeanThatWaitsForItsJobsAtShutdown() {
        CompletableFuture<Void> shutdown = new CompletableFuture<>();
        AtomicReference<Future<?>> job = new AtomicReference<>();
        List<KeyState> atShutdown = new ArrayList<>();
        DisposableBean queue = () -> {
            shutdown.complete(null);
            Waits.result(job.get());
        };
        new ApplicationContextRunner()
                .withBean(DisposableBean.class, () -> queue)
                .withBean(Jobs.class)
                .withConfiguration(AutoConfigurations.of(TicketingAutoConfiguration.class))
                .withPropertyValues("ticketing.addresses=" + daemon.address, "ticketing.token=" + Daemon.TOKEN)
                .run(context -> {
                    Jobs jobs = context.getBean(Jobs.class);
                    context.getBean(Ticketing.class).lock(c, Duration.ZERO);
                    job.set(CompletableFuture.runAsync(() -> {
                        jobs.run(a, () -> {
                            shutdown.join();
                            atShutdown.add(state(a));
                        });
                        jobs.run(b, () -> atShutdown.add(state(b)));
                    }));
                    Waits.until(() -> state(a) == KeyState.HELD);
                });
        assertThat(atShutdown).containsExactly(KeyState.HELD, KeyState.HELD);
        assertThat(List.of(state(a), state(b), state(c))).containsOnly(KeyState.FREE);
    }

    @Test
    void closingTheContextLeavesAKeyToItsJobUntilTheClientIsClosed() throws Exception {
        Ticketing own = daemon.client().build();
        Hold job = Waits.result(Waits.inThread(() -> own.lock(Request.keys(a).lease(Duration.ofMinutes(15)), Waits.PATIENCE)));
        new ApplicationContextRunner()
                .withBean(Ticketing.class, () -> own)
                .withConfiguration(AutoConfigurations.of(TicketingAutoConfiguration.class))
                .run(context -> job.check());
        assertThatThrownBy(job::check).isInstanceOf(LeaseLostException.class);
        assertThat(state(a)).isEqualTo(KeyState.HELD);
        own.close();
        assertThat(state(a)).isEqualTo(KeyState.FREE);
    }

    @Test
    void aWrongTokenIsRejectedAndNotShown() {
        try (Ticketing stranger = daemon.client().token("wrong-secret").build()) {
            assertThatThrownBy(() -> stranger.lock(a, Waits.PATIENCE))
                    .isInstanceOf(NotAllowedException.class)
                    .hasMessageNotContaining("wrong-secret");
        }
    }

    @Test
    void anOpeningTimeReachesTheWaiter() {
        Instant opening = Instant.now().plus(1, ChronoUnit.HOURS).truncatedTo(ChronoUnit.SECONDS);
        admin.setSemaphore(a, new Controls().capacity(1).rate("50/s").openAt(opening).shuffle(true));
        Reservation waiter = ticketing.create(a, Request.semaphore(a));
        assertThat(waiter.blocked()).contains("not_open");
        assertThat(waiter.openAt()).contains(opening);
        admin.setSemaphore(a, new Controls().rate("unlimited").openNow());
        Waits.until(() -> waiter.poll() == Reservation.State.HELD);
    }

    private static Path issue(Path directory, String name, String... options) throws Exception {
        List<String> command = new ArrayList<>(List.of("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256",
                "-nodes", "-subj", "/CN=" + name, "-out", name + ".pem", "-keyout", name + ".key"));
        command.addAll(List.of(options));
        assertThat(new ProcessBuilder(command).directory(directory.toFile()).start().waitFor()).isZero();
        return directory.resolve(name + ".pem");
    }

    @Test
    void tlsVerifiesTheCertificateAndTheHostName(@TempDir Path directory) throws Exception {
        Path authority = issue(directory, "authority");
        Path certificate = issue(directory, "server", "-CA", "authority.pem", "-CAkey", "authority.key",
                "-addext", "subjectAltName=IP:127.0.0.1", "-addext", "basicConstraints=CA:FALSE");
        try (Daemon secure = new Daemon(Map.of("TLS_CERT", certificate.toString(), "TLS_KEY", directory.resolve("server.key").toString()));
                Ticketing trusting = secure.client().tls(authority).build();
                Ticketing pinning = secure.client().tls(certificate.toString()).build();
                Ticketing wrongAuthority = secure.client().tls(issue(directory, "other")).build();
                Ticketing systemRoots = secure.client().tls().build();
                Ticketing namedRoots = secure.client().tls("system-roots").build();
                Ticketing plain = daemon.client().tls("off").build();
                Ticketing wrongName = Ticketing.at(secure.address.replace("127.0.0.1", "localhost")).tls(authority).build();
                Ticketing plainServer = daemon.client().tls(authority).build()) {
            trusting.lock(a, Waits.PATIENCE).close();
            pinning.lock(a, Waits.PATIENCE).close();
            plain.lock(a, Waits.PATIENCE).close();
            assertThatThrownBy(() -> secure.client().tls("insecure-skip-verify")).isInstanceOf(InvalidRequestException.class);
            for (Ticketing client : List.of(wrongAuthority, systemRoots, namedRoots, wrongName, plainServer)) {
                // A lock's short timeout could end a slow handshake first, and leave the outcome unknown.
                assertThatThrownBy(() -> client.create(a, Request.keys(a))).isInstanceOf(UntrustedServerException.class);
            }
        }
    }
}
