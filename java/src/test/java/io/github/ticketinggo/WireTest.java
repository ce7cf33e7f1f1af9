package io.github.ticketinggo;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.lang.management.ManagementFactory;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.URI;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.ForkJoinPool;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Checks the client's requests against a scripted server. tests/clientsuite injects faults in front of the real one. */
class WireTest {
    private record Seen(String method, URI uri, boolean asksToUpgrade, Fields body) {}

    private interface Script {
        void answer(Seen request, HttpExchange exchange) throws Exception;
    }

    private final List<Seen> seen = new CopyOnWriteArrayList<>();
    private final ExecutorService threads = Executors.newCachedThreadPool();
    private volatile Script script = (request, exchange) -> held(exchange, 900);
    private volatile Script deletions = (request, exchange) -> exchange.sendResponseHeaders(204, -1);
    private HttpServer server;
    private Ticketing ticketing;

    @BeforeEach
    void start() throws IOException {
        server = HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
        server.setExecutor(threads);
        server.createContext("/", this::serve);
        server.start();
        ticketing = Ticketing.at("localhost:" + server.getAddress().getPort()).streams(false).build();
    }

    @AfterEach
    void stop() {
        ticketing.close();
        server.stop(0);
        threads.shutdownNow();
    }

    private void serve(HttpExchange exchange) throws IOException {
        try (exchange) {
            Fields body = Fields.parse(new String(exchange.getRequestBody().readAllBytes(), UTF_8)).orElse(Fields.NONE);
            Seen request = new Seen(
                    exchange.getRequestMethod(), exchange.getRequestURI(), exchange.getRequestHeaders().containsKey("Upgrade"), body);
            seen.add(request);
            if (request.method().equals("DELETE")) {
                deletions.answer(request, exchange);
            } else {
                script.answer(request, exchange);
            }
        } catch (Exception e) {
            throw new IOException(e);
        }
    }

    private static void held(HttpExchange exchange, double seconds) throws IOException {
        respond(exchange, Json.write(Map.of("serial", "7", "state", "held", "keys", List.of("a"), "token", "3", "expires_in_seconds", seconds)));
    }

    private static void respond(HttpExchange exchange, String body) throws IOException {
        respond(exchange, 200, body);
    }

    private static void respond(HttpExchange exchange, int status, String body) throws IOException {
        exchange.getResponseHeaders().add("Content-Type", "application/json");
        exchange.sendResponseHeaders(status, body.length());
        exchange.getResponseBody().write(body.getBytes(UTF_8));
    }

    private List<Seen> seen(String method) {
        return seen.stream().filter(request -> request.method().equals(method)).toList();
    }

    @Test
    void aLockSendsTimesThatDropDeadWaiters() throws Exception {
        ticketing.lock("a", Waits.PATIENCE).close();
        assertThat(seen.get(0).body().integer("claim_seconds")).hasValue(3);
        assertThat(seen.get(0).body().integer("idle_seconds")).hasValue(6);
    }

    @Test
    void aPromptGrantCostsTwoRequests() throws Exception {
        // With the default times, a JVM that starts slowly would give up on the first attempt.
        ticketing.lock(Request.keys("a").claim(Waits.PATIENCE).idle(Waits.PATIENCE), Waits.PATIENCE).close();
        assertThat(seen.get(0).uri()).hasQuery("wait=1.0");
        assertThat(seen("POST")).isEmpty();
        assertThat(seen("DELETE").get(0).uri()).hasQuery("serial=7");
    }

    @Test
    void aGrantAtTheEndOfALongPollIsAskedForAgain() throws Exception {
        script = (request, exchange) -> held(exchange, request.method().equals("PUT") ? 1e-6 : 900);
        try (Hold hold = ticketing.lock("a", Waits.PATIENCE)) {
            assertThat(hold.remaining()).isGreaterThan(Duration.ofMinutes(5));
        }
    }

    @Test
    void anInterruptDuringTheCreationEndsWhatItCreates() {
        CountDownLatch interrupted = new CountDownLatch(1);
        script = (request, exchange) -> {
            interrupted.await();
            held(exchange, 900);
        };
        Future<Hold> lock = Waits.inThread(() -> ticketing.lock("a", Waits.PATIENCE));
        Waits.until(() -> !seen.isEmpty());
        lock.cancel(true);
        interrupted.countDown();
        Waits.until(() -> !seen("DELETE").isEmpty());
        assertThat(seen("DELETE").get(0).uri()).hasPath(seen.get(0).uri().getPath());
    }

    @Test
    void aBrokenConnectionIsRetriedWithTheSameIdOverHttp11() throws Exception {
        script = (request, exchange) -> {
            if (seen.size() > 1) {
                held(exchange, 900);
            }
        };
        ticketing.lock("a", Waits.PATIENCE).close();
        assertThat(seen("PUT")).hasSizeGreaterThan(1);
        assertThat(seen).noneMatch(Seen::asksToUpgrade).allMatch(request -> request.uri().getPath().equals(seen.get(0).uri().getPath()));
    }

    @Test
    void aWaiterBacksOffInAnOutage() throws Exception {
        script = (request, exchange) -> {
            if (request.method().equals("PUT")) {
                respond(exchange, Json.write(Map.of("serial", "7", "state", "waiting", "poll_after_seconds", 30)));
            } else {
                exchange.sendResponseHeaders(502, -1);
            }
        };
        Reservation waiter = ticketing.create("b", Request.semaphore("door"));
        assertThat(waiter.await(Duration.ofSeconds(3))).isFalse();
        // Pauses of 0.1 to 0.2 s would make at least 15. Load only lowers the number.
        assertThat(seen("POST")).hasSizeBetween(1, 14);
    }

    @Test
    void renewalNeedsNoThreadOfTheCommonPool() throws Exception {
        script = (request, exchange) -> held(exchange, request.uri().getPath().endsWith("/renew") ? 900 : 12);
        CountDownLatch blocked = new CountDownLatch(1);
        for (int i = 0; i < 2 * ForkJoinPool.getCommonPoolParallelism(); i++) {
            ForkJoinPool.commonPool().execute(new FutureTask<>(() -> blocked.await(5, TimeUnit.MINUTES)));
        }
        try (Hold hold = ticketing.lock("a", Waits.PATIENCE)) {
            Waits.until(() -> hold.remaining().toMinutes() > 5);
        } finally {
            blocked.countDown();
        }
    }

    /** The client retries for longer than the test waits. */
    @Test
    void noReportOfALossWaitsForASilentServer() throws Exception {
        CountDownLatch healed = new CountDownLatch(1);
        script = (request, exchange) -> {
            if (request.uri().getPath().endsWith("/renew")) {
                healed.await();
            }
            held(exchange, 1);
        };
        deletions = (request, exchange) -> {
            healed.await();
            exchange.sendResponseHeaders(204, -1);
        };
        try (Ticketing patient = Ticketing.at("localhost:" + server.getAddress().getPort()).retryFor(Duration.ofDays(1)).streams(false).build()) {
            Hold hold = patient.lock("a", Waits.PATIENCE);
            assertThatThrownBy(() -> Waits.elsewhere(Executors.callable(() -> hold.renew()))).isInstanceOf(LeaseLostException.class);
            assertThatThrownBy(() -> Waits.elsewhere(Executors.callable(hold::close))).isInstanceOf(LeaseLostException.class);
            Waits.until(() -> !seen("DELETE").isEmpty());
            healed.countDown();
        }
    }

    /** The client retries other calls for longer than the test waits. */
    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void aLockThatDoesNotWaitDoesNotWaitForTheEndOfAnOutage(boolean silent) {
        script = (request, exchange) -> {
            if (silent) {
                new CountDownLatch(1).await();
            }
            exchange.sendResponseHeaders(503, -1);
        };
        deletions = script;
        Ticketing patient = Ticketing.at("localhost:" + server.getAddress().getPort()).retryFor(Duration.ofDays(1)).streams(false).build();
        try (patient) {
            assertThatThrownBy(() -> Waits.elsewhere(() -> patient.tryLock("a", Duration.ZERO))).isInstanceOf(IndeterminateException.class);
            assertThat(seen("PUT")).hasSizeLessThanOrEqualTo(2);
            deletions = (request, exchange) -> exchange.sendResponseHeaders(204, -1);
        }
    }

    /** A stall can use up the lock's time, so a round may be repeated. */
    @Test
    void aLockThatDoesNotWaitPassesASilentAndABrokenAddress() {
        script = (request, exchange) -> {
            String path = request.uri().getPath();
            if (path.startsWith("/silent/")) {
                new CountDownLatch(1).await();
            } else if (path.startsWith("/v1/")) {
                held(exchange, 900);
            }
        };
        String address = "localhost:" + server.getAddress().getPort();
        Waits.until(() -> {
            try (Ticketing client = Ticketing.at(address + "/silent," + address + "/broken," + address).streams(false).build()) {
                return client.tryLock("a", Duration.ZERO).isPresent();
            } catch (IndeterminateException e) {
                return false;
            }
        });
    }

    @ParameterizedTest
    @CsvSource({"PT1.6S, 1.6", "PT0.000001S, 0.001", "P7D, 604800.0", "P8D, absent"})
    void maxWaitIsSentUnroundedWithinTheServersRange(Duration maxWait, String header) {
        script = (request, exchange) -> {
            String sent = exchange.getRequestHeaders().getOrDefault("Ticketing-Max-Wait", List.of("absent")).get(0);
            respond(exchange, Json.write(Map.of("serial", sent, "state", "waiting")));
        };
        assertThat(ticketing.create("a", Request.semaphore("door").maxWait(maxWait).lease(Waits.PATIENCE)).serial()).isEqualTo(header);
    }

    private void refuseAll(String retryAfter) {
        script = (request, exchange) -> {
            exchange.getResponseHeaders().add("Retry-After", retryAfter);
            respond(exchange, 429, Json.write(Map.of("code", "wait_too_long")));
        };
    }

    /** With the default times, a JVM that starts slowly would repeat the creation. */
    private static Request permit(String semaphore, Duration maxWait) {
        return Request.semaphore(semaphore).maxWait(maxWait).claim(Waits.PATIENCE).idle(Waits.PATIENCE);
    }

    @Test
    void aRefusalIsRepeatedOnlyToLocksOfItsSemaphoreThatAllowNoMore() throws Exception {
        refuseAll("3600");
        Request first = permit("door", Duration.ofDays(1));
        Waits.until(() -> { // a stall may outlast the memory
            int sent = seen.size();
            assertThatThrownBy(() -> ticketing.lock(first, Waits.PATIENCE))
                    .isInstanceOfSatisfying(WaitTooLongException.class, e -> assertThat(e.retryAfter()).contains(Duration.ofHours(1)));
            return seen.size() == sent;
        });
        int before = seen.size();

        assertThatThrownBy(() -> ticketing.create("a", first)).isInstanceOf(WaitTooLongException.class);
        assertThat(ticketing.tryLock(permit("other", Duration.ofDays(1)), Waits.PATIENCE)).isEmpty();
        assertThat(ticketing.tryLock(permit("door", Duration.ofDays(2)), Waits.PATIENCE)).isEmpty();
        assertThat(seen).hasSize(before + 3);
    }

    @Test
    void aRepeatedRefusalLetsOtherThreadsRun() throws Exception {
        refuseAll("3600");
        Request request = permit("door", Duration.ofDays(1));
        Waits.until(() -> { // a stall may outlast the memory
            int sent = seen.size();
            long pauses = pausesOfThisThread();
            assertThat(ticketing.tryLock(request, Waits.PATIENCE)).isEmpty();
            return seen.size() == sent && pausesOfThisThread() > pauses;
        });
    }

    private static long pausesOfThisThread() {
        return ManagementFactory.getThreadMXBean().getThreadInfo(Thread.currentThread().threadId()).getWaitedCount();
    }

    @Test
    void aRefusalIsNotRepeatedToALockWithoutAWait() throws Exception {
        refuseAll("3600");
        Request request = permit("door", Duration.ofDays(1));
        assertThat(ticketing.tryLock(request, Waits.PATIENCE)).isEmpty();
        script = (received, exchange) -> held(exchange, 900);
        assertThat(ticketing.tryLock(request, Duration.ZERO)).isPresent();
    }

    @ParameterizedTest
    @CsvSource({"P1D", "PT1S"})
    void aRefusalIsSoonForgotten(Duration maxWait) throws Exception {
        refuseAll("3600");
        assertThat(ticketing.tryLock(permit("door", maxWait), Waits.PATIENCE)).isEmpty();
        script = (request, exchange) -> held(exchange, 900);
        Waits.until(() -> ticketing.tryLock(permit("door", maxWait), Waits.PATIENCE).isPresent());
    }

    @Test
    void aRefusalIsATimeoutWithoutAnOutageAlsoUnderAKeyPrefix() throws Exception {
        refuseAll("17");
        Request permit = permit("door", Duration.ofSeconds(1));
        try (Ticketing shop = Ticketing.at("localhost:" + server.getAddress().getPort()).keyPrefix("shop/").streams(false).build()) {
            assertThatThrownBy(() -> shop.lock(permit, Waits.PATIENCE)).isInstanceOfSatisfying(WaitTimeoutException.class, refusal -> {
                assertThat(refusal).isInstanceOf(WaitTooLongException.class);
                assertThat(refusal.retryAfter()).contains(Duration.ofSeconds(17));
                assertThat(refusal.outage()).isEmpty();
            });
            assertThat(shop.tryLock(permit, Waits.PATIENCE)).isEmpty();
        }
        assertThat(seen).allMatch(request -> request.method().equals("PUT"));
    }

    @Test
    void anEndlessResponseIsCutOff() {
        script = (request, exchange) -> respond(exchange, " ".repeat(2 << 20));
        try (Ticketing impatient = Ticketing.at("localhost:" + server.getAddress().getPort()).retryFor(Duration.ofMillis(1)).streams(false).build()) {
            assertThatThrownBy(() -> impatient.get("a")).isInstanceOf(IndeterminateException.class).hasMessageNotContaining("truncated");
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {"", " , ", "ftp://localhost", "http://user:secret@localhost", "localhost:1?secret", "localhost:99999", "[::1"})
    void aBadAddressIsRejectedAndNotShown(String address) {
        assertThatThrownBy(() -> Ticketing.at(address).build()).isInstanceOf(InvalidRequestException.class).hasMessageNotContaining("secret");
    }
}
