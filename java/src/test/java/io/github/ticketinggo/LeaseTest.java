package io.github.ticketinggo;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import io.github.ticketinggo.spring.TicketingLockRegistry;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.time.Duration;
import java.util.ConcurrentModificationException;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.Lock;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Checks what holds and reservations report when a response is late, and when time passes in which no timer runs. */
class LeaseTest {
    /** Dwarfs any stall of the machine, which can only shorten what the client reports. */
    private static final Duration LEASE = Duration.ofMillis(9_000_100);
    private static final Duration DELAY = Duration.ofMillis(100);

    /** Real time and a leap of either clock. Its tasks run only when a test runs them. */
    private static final class LeapingClock implements LeaseClock {
        final Queue<Runnable> tasks = new ConcurrentLinkedQueue<>();
        volatile Duration wallLeap = Duration.ZERO;
        volatile Duration monotonicLeap = Duration.ZERO;

        @Override
        public Moment now() {
            Moment real = SystemClock.read();
            return new Moment(real.monotonicNanos() + monotonicLeap.toNanos(), real.wallMillis() + wallLeap.toMillis());
        }

        @Override
        public Scheduled schedule(Duration delay, Runnable task) {
            tasks.add(task);
            return () -> tasks.remove(task);
        }

        @Override
        public void close() {
            tasks.clear();
        }
    }

    private record Answer(int status, String state, Duration lease, Duration delay) {}

    private static final Answer LATE_GRANT = new Answer(200, "held", LEASE, DELAY);
    private static final Answer SHORTER_GRANT = new Answer(200, "held", LEASE.dividedBy(2), Duration.ZERO);
    private static final Answer WAITING = new Answer(202, "waiting", Duration.ZERO, Duration.ZERO);
    private static final Answer BAD_GATEWAY = new Answer(502, "", Duration.ZERO, Duration.ZERO);

    private final LeapingClock clock = new LeapingClock();
    private final Queue<Answer> answers = new ConcurrentLinkedQueue<>();
    private final List<LeaseLostException> losses = new CopyOnWriteArrayList<>();
    private HttpServer server;
    private Ticketing ticketing;

    /** The client has a key prefix, because that transport passes the time of the send on. */
    @BeforeEach
    void start() throws IOException {
        server = HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
        server.createContext("/", this::serve);
        server.start();
        Transport http = new HttpTransport(List.of("http://localhost:" + server.getAddress().getPort()),
                "", null, null, Waits.PATIENCE, false);
        ticketing = new Client(new PrefixedTransport(http, "shop:"), clock, new Refusals(true));
    }

    @AfterEach
    void stop() {
        ticketing.close();
        server.stop(0);
    }

    /** A release reveals nothing. Without an answer in the queue, any other request finds the reservation gone. */
    private void serve(HttpExchange exchange) throws IOException {
        try (exchange) {
            exchange.getRequestBody().readAllBytes();
            if (exchange.getRequestMethod().equals("DELETE")) {
                exchange.sendResponseHeaders(204, -1);
                return;
            }
            Answer answer = answers.poll();
            if (answer == null) {
                respond(exchange, 404, Map.of("code", "not_found"));
                return;
            }
            TimeUnit.NANOSECONDS.sleep(answer.delay().toNanos());
            double seconds = answer.lease().toMillis() / 1000.0;
            respond(exchange, answer.status(),
                    Map.of("serial", "7", "state", answer.state(), "keys", List.of("shop:a"), "token", "3", "expires_in_seconds", seconds));
        } catch (InterruptedException e) {
            throw new IOException(e);
        }
    }

    private static void respond(HttpExchange exchange, int status, Map<String, Object> fields) throws IOException {
        byte[] body = Json.write(fields).getBytes(UTF_8);
        exchange.sendResponseHeaders(status, body.length);
        exchange.getResponseBody().write(body);
    }

    private Hold lock(Answer... script) throws InterruptedException {
        answers.addAll(List.of(script));
        return ticketing.lock(Request.keys("a").claim(LEASE).idle(LEASE), Waits.PATIENCE);
    }

    private void assertCountedFromTheSend(Holder holder) {
        Duration most = LEASE.minus(DELAY);
        assertThat(holder.remaining()).isBetween(most.minus(Waits.PATIENCE), most);
        clock.wallLeap = most.plusMillis(1); // the wall clock has whole milliseconds
        assertThat(holder.remaining()).isZero();
        clock.wallLeap = Duration.ZERO;
    }

    @ParameterizedTest
    @ValueSource(strings = {"create", "get", "poll", "await", "renew", "renew longer", "change"})
    void everyCallCountsItsLeaseFromTheSend(String call) throws Exception {
        for (List<Answer> script : List.of(List.of(WAITING, LATE_GRANT), List.of(WAITING, BAD_GATEWAY, LATE_GRANT))) {
            answers.addAll(script);
            Reservation reservation = ticketing.get("a").orElseThrow();
            switch (call) {
                case "create" -> reservation = ticketing.create("a", Request.keys("a").lease(LEASE.multipliedBy(2)));
                case "get" -> reservation = ticketing.get("a").orElseThrow();
                case "poll" -> reservation.poll();
                case "await" -> reservation.await(Waits.PATIENCE);
                case "renew" -> reservation.renew();
                case "renew longer" -> reservation.renew(LEASE.multipliedBy(2));
                default -> reservation.change(List.of("a"));
            }
            assertCountedFromTheSend(reservation);
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {"creation", "poll", "renew", "renew longer", "automatic renewal"})
    void aHoldCountsItsLeaseFromTheSend(String way) throws Exception {
        Answer[] script = switch (way) {
            case "creation" -> new Answer[] {LATE_GRANT};
            case "poll" -> new Answer[] {WAITING, LATE_GRANT};
            default -> new Answer[] {SHORTER_GRANT, BAD_GATEWAY, LATE_GRANT};
        };
        try (Hold hold = lock(script)) {
            switch (way) {
                case "renew" -> hold.renew();
                case "renew longer" -> hold.renew(LEASE.multipliedBy(2));
                case "automatic renewal" -> clock.tasks.remove().run();
                default -> assertThat(answers).isEmpty();
            }
            assertCountedFromTheSend(hold);
        }
    }

    /** The server would still grant and renew, so only the client's clock can tell. */
    @ParameterizedTest
    @ValueSource(strings = {"check", "renew", "renew longer", "lock", "tryLock", "close", "close inner"})
    void eachCallIsTheFirstToNoticeASuspend(String call) throws Exception {
        Hold outer = lock(SHORTER_GRANT);
        outer.onLost(losses::add);
        Hold hold = call.equals("close inner") ? lock() : outer;
        answers.add(LATE_GRANT);
        clock.wallLeap = LEASE;
        assertThatThrownBy(() -> {
            switch (call) {
                case "check" -> hold.check();
                case "renew" -> hold.renew();
                case "renew longer" -> hold.renew(LEASE);
                case "lock" -> lock();
                case "tryLock" -> ticketing.tryLock("a", Duration.ZERO);
                default -> hold.close();
            }
        }).isInstanceOf(LeaseLostException.class);
        assertThat(answers).hasSize(1);
        assertThat(losses).hasSize(call.equals("close") ? 0 : 1);
        assertThat(hold.remaining()).isZero();
    }

    @Test
    void aRenewalThatRunsAfterASuspendReportsTheLoss() throws Exception {
        lock(SHORTER_GRANT, LATE_GRANT).onLost(losses::add);
        clock.wallLeap = LEASE;
        clock.tasks.remove().run();
        assertThat(losses).hasSize(1);
        assertThat(answers).hasSize(1);
    }

    @Test
    void anActionThatIsRegisteredAfterASuspendRunsAtOnce() throws Exception {
        Hold hold = lock(SHORTER_GRANT);
        clock.wallLeap = LEASE;
        hold.onLost(losses::add);
        assertThat(losses).hasSize(1);
    }

    @Test
    void aLockOfTheRegistryNoticesASuspend() {
        answers.add(SHORTER_GRANT);
        Lock lock = new TicketingLockRegistry(ticketing, new LockKeys("shop:")).obtain("a");
        lock.lock();
        clock.wallLeap = LEASE;
        assertThatThrownBy(lock::unlock).isInstanceOf(ConcurrentModificationException.class);
    }

    @Test
    void aWallClockThatIsSetBackAddsNoLease() throws Exception {
        Hold hold = lock(SHORTER_GRANT);
        clock.monotonicLeap = LEASE;
        clock.wallLeap = LEASE.negated();
        assertThat(hold.remaining()).isZero();
        assertThatThrownBy(hold::close).isInstanceOf(LeaseLostException.class);
    }

    @Test
    void aReservationWhoseLeaseHasPassedAsksTheServer() {
        answers.add(SHORTER_GRANT);
        Reservation cart = ticketing.get("a").orElseThrow();
        clock.wallLeap = LEASE;
        assertThatThrownBy(() -> cart.await(Waits.PATIENCE)).isInstanceOf(NotFoundException.class);
    }

    @Test
    void theSystemClockReadsBothClocks() {
        long wallMillis = System.currentTimeMillis();
        long monotonicNanos = System.nanoTime();
        LeaseClock.Moment read = SystemClock.read();
        assertThat(read.wallMillis()).isBetween(wallMillis, System.currentTimeMillis());
        assertThat(read.monotonicNanos()).isBetween(monotonicNanos, System.nanoTime());
    }
}
