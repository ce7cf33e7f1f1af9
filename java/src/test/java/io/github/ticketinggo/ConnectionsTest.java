package io.github.ticketinggo;

import static java.nio.charset.StandardCharsets.US_ASCII;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ProxySelector;
import java.net.ServerSocket;
import java.net.Socket;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ForkJoinPool;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Plays the server by hand, on raw sockets. */
class ConnectionsTest {
    private static final String HELD = "{\"serial\":\"7\",\"state\":\"held\"}";
    private static final String RESPONSE = "HTTP/1.1 200 OK\r\nContent-Length: " + HELD.length() + "\r\n\r\n" + HELD;
    private static final String DELETED = "HTTP/1.1 204 No Content\r\n\r\n";

    /** Reads a reservation twice, in a JVM with a hosts file of its own. */
    static final class Reader {
        private Reader() {}

        public static void main(String[] arguments) {
            try (Ticketing ticketing = Ticketing.at(arguments[0]).retryFor(Waits.PATIENCE).streams(false).build()) {
                ticketing.get("first");
                System.out.println("serial " + ticketing.get("second").orElseThrow().serial());
            }
        }
    }

    private record Peer(Socket socket, BufferedReader input) {
        /** Returns the request line, and skips the rest of the head. */
        String request() {
            return input.lines().takeWhile(line -> !line.isEmpty()).toList().get(0);
        }

        void respond(String response) throws IOException {
            socket.getOutputStream().write(response.getBytes(US_ASCII));
        }
    }

    private final List<AutoCloseable> opened = new ArrayList<>();
    private ServerSocket server;
    private Ticketing ticketing;

    @BeforeEach
    void start() throws IOException {
        server = listen("127.0.0.1", 0);
        ticketing = client("127.0.0.1:" + server.getLocalPort());
    }

    @AfterEach
    void stop() throws Exception {
        for (AutoCloseable resource : opened) {
            resource.close();
        }
    }

    /** It makes one attempt per call. */
    private Ticketing client(String address) {
        Ticketing client = Ticketing.at(address).retryFor(Duration.ofNanos(1)).streams(false).build();
        opened.add(client);
        return client;
    }

    private ServerSocket listen(String host, int port) throws IOException {
        ServerSocket socket = new ServerSocket(port, 50, InetAddress.getByName(host));
        socket.setSoTimeout((int) Waits.PATIENCE.toMillis());
        opened.add(socket);
        return socket;
    }

    private Peer accept(ServerSocket listener) throws IOException {
        Socket socket = listener.accept();
        socket.setSoTimeout((int) Waits.PATIENCE.toMillis());
        opened.add(socket);
        return new Peer(socket, new BufferedReader(new InputStreamReader(socket.getInputStream(), US_ASCII)));
    }

    private Future<Optional<Reservation>> read() {
        return Waits.inThread(() -> ticketing.get("a"));
    }

    private Peer readOnNewConnection() throws IOException {
        Future<Optional<Reservation>> call = read();
        Peer peer = accept(server);
        peer.request();
        peer.respond(RESPONSE);
        assertThat(Waits.result(call)).isPresent();
        return peer;
    }

    @Test
    void aBlockedCallRunsNoOtherTaskOfItsPool() throws IOException {
        ForkJoinPool pool = new ForkJoinPool(1);
        opened.add(pool::shutdownNow);
        AtomicBoolean calling = new AtomicBoolean();
        CompletableFuture<Boolean> ranInsideTheCall = new CompletableFuture<>();
        pool.execute(() -> {
            Thread caller = Thread.currentThread();
            Runnable other = () -> ranInsideTheCall.complete(calling.get() && caller.equals(Thread.currentThread()));
            Future<?> _ = CompletableFuture.runAsync(other, pool);
            calling.set(true);
            ticketing.get("a");
            calling.set(false);
        });
        Peer peer = accept(server);
        peer.request();
        peer.respond(RESPONSE);
        assertThat(Waits.result(ranInsideTheCall)).isFalse();
    }

    @Test
    void aRequestThatBreaksAReusedConnectionIsNotSentAgainUnnoticed() throws IOException {
        Peer peer = readOnNewConnection();
        Future<Optional<Reservation>> call = read();
        assertThat(peer.request()).isEqualTo("GET /v1/reservations/a HTTP/1.1");
        peer.socket().close();
        assertThatThrownBy(() -> Waits.result(call)).isInstanceOf(IndeterminateException.class).hasRootCauseInstanceOf(IOException.class);
    }

    @Test
    void anIdleConnectionThatWasClosedOrWrittenToCostsNoAttempt() throws IOException {
        readOnNewConnection().socket().close();
        readOnNewConnection().respond("HTTP/1.1 408 Request Timeout\r\n\r\n");
        readOnNewConnection();
    }

    @Test
    void aResetConnectionTakesItsIdleSiblingsWithIt() throws IOException {
        Future<Optional<Reservation>> slow = read();
        Peer last = accept(server);
        last.request();
        Peer sibling = readOnNewConnection();
        last.respond(RESPONSE);
        Waits.result(slow);

        Future<Optional<Reservation>> call = read();
        last.request();
        last.socket().setSoLinger(true, 0);
        last.socket().close();
        assertThatThrownBy(() -> Waits.result(call)).isInstanceOf(IndeterminateException.class);
        assertThat(sibling.input().read()).isEqualTo(-1);
        readOnNewConnection();
    }

    @Test
    void aProxyMayRepeatRetryAfterAndNameTheIdentityEncoding() throws IOException {
        Future<Optional<Reservation>> call = read();
        Peer peer = accept(server);
        peer.request();
        peer.respond("HTTP/1.1 429 Busy\r\nRetry-After: 1\r\nRetry-After: 2\r\nTransfer-Encoding: identity\r\nContent-Length: 0\r\n\r\n");
        assertThatThrownBy(() -> Waits.result(call))
                .isInstanceOfSatisfying(BusyException.class, busy -> assertThat(busy.retryAfter()).contains(Duration.ofSeconds(1)));
    }

    @Test
    void hostOmitsOnlyADefaultPort() {
        Map.of("http://locks.test:80", "locks.test", "https://locks.test:443/a", "locks.test", "http://locks.test:", "locks.test",
                "http://locks.test:443", "locks.test:443", "http://[::1]:80", "[::1]", "https://[::1]:80", "[::1]:80")
                .forEach((url, host) -> assertThat(new Endpoint(URI.create(url), null, null).requestStart("GET", "/"))
                        .contains("\r\nHost: " + host + "\r\n"));
    }

    @Test
    void aProxyThatTheCallerNamesIsUsedWithoutTls() throws IOException {
        String origin = "http://127.0.0.1:" + listen("127.0.0.1", 0).getLocalPort() + "/locks";
        Ticketing proxied = Ticketing.at(origin).proxy(ProxySelector.of((InetSocketAddress) server.getLocalSocketAddress())).streams(false).build();
        opened.add(proxied);
        Future<?> _ = Waits.inThread(() -> proxied.get("a"));
        assertThat(accept(server).request()).isEqualTo("GET " + origin + "/v1/reservations/a HTTP/1.1");
    }

    @Test
    void closingTheClientEndsItsCallsAndConnections() throws IOException {
        Future<Optional<Reservation>> call = read();
        Peer busy = accept(server);
        busy.request();
        Peer idle = readOnNewConnection();
        ticketing.close();
        assertThatThrownBy(() -> Waits.result(call)).isInstanceOf(IllegalStateException.class);
        assertThat(busy.input().read()).isEqualTo(-1);
        assertThat(idle.input().read()).isEqualTo(-1);
    }

    @Test
    void aServerThatNeitherReadsNorRespondsTimesOut() {
        HttpTransport transport = new HttpTransport(List.of("http://127.0.0.1:" + server.getLocalPort()),
                "", null, null, Duration.ofNanos(1), false);
        opened.add(transport::close);
        List<String> moreThanTheBuffersHold = IntStream.range(0, 16).mapToObj(i -> "k".repeat(1 << 20)).toList();
        Call call = new Call(Operation.LOOKUP, "").body(Map.of("keys", moreThanTheBuffersHold));
        call.slack = Duration.ofMillis(300);
        assertThatThrownBy(() -> Waits.elsewhere(() -> transport.call(call))).hasMessageContaining("did not respond in time");
    }

    @Test
    void anInterruptedLockDeletesAgainIfItsPutMayArriveLate() throws IOException {
        Request key = Request.keys("a").queue(false);
        Thread caller = new Thread(() -> assertThatThrownBy(() -> ticketing.lock(key, Waits.PATIENCE)).isInstanceOf(InterruptedException.class));
        caller.start();
        String put = accept(server).request();
        caller.interrupt();
        Peer peer = accept(server);
        for (int i = 0; i < 2; i++) {
            assertThat(peer.request()).isEqualTo(put.replace("PUT", "DELETE"));
            assertThat(caller.isAlive()).isTrue();
            peer.respond(DELETED);
        }
    }

    @Test
    void theJvmsProxyIsUsedOnlyAsATunnel() throws IOException {
        ProxySelector before = ProxySelector.getDefault();
        ProxySelector.setDefault(ProxySelector.of((InetSocketAddress) server.getLocalSocketAddress()));
        ServerSocket direct = listen("127.0.0.1", 0);
        int origin = direct.getLocalPort();
        try {
            Ticketing plain = client("http://127.0.0.1:" + origin + "/locks/");
            Ticketing secure = client("https://127.0.0.1:" + origin);
            Future<?> unused = Waits.inThread(() -> plain.get("a"));
            assertThat(accept(direct).request()).isEqualTo("GET /locks/v1/reservations/a HTTP/1.1");
            unused = Waits.inThread(() -> secure.get("a"));
            Peer tunnel = accept(server);
            assertThat(tunnel.request()).isEqualTo("CONNECT 127.0.0.1:" + origin + " HTTP/1.1");
            tunnel.respond("HTTP/1.1 200 OK\r\n\r\n");
            assertThat(tunnel.input().read()).as("the type of a TLS handshake record").isEqualTo(22);
        } finally {
            ProxySelector.setDefault(before);
        }
    }

    @Test
    void aHostsNextAddressIsTriedAfterARefusalAndAfterAFailure(@TempDir Path directory) throws IOException {
        // No other test may use these addresses, because one of its connections could occupy the server's port there.
        ServerSocket withoutLeader = listen("127.2.0.3", server.getLocalPort());
        Path hosts = Files.writeString(directory.resolve("hosts"), "127.2.0.2 nodes.test\n127.2.0.3 nodes.test\n127.0.0.1 nodes.test\n");
        try (Child reader = new Child(new ProcessBuilder(Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                "-Djdk.net.hosts.file=" + hosts, "-cp", System.getProperty("java.class.path"),
                Reader.class.getName(), "nodes.test:" + server.getLocalPort()))) {
            Peer failing = accept(withoutLeader);
            failing.request();
            failing.respond("HTTP/1.1 503 Service Unavailable\r\nContent-Length: 0\r\n\r\n");
            Peer working = accept(server);
            for (String id : List.of("first", "second")) {
                assertThat(working.request()).contains(id);
                working.respond(RESPONSE);
            }
            assertThat(reader.awaitLine("serial")).isEqualTo("serial 7");
        }
    }
}
