package io.github.ticketinggo;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpsConfigurator;
import com.sun.net.httpserver.HttpsParameters;
import com.sun.net.httpserver.HttpsServer;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.file.Path;
import java.security.KeyStore;
import java.time.Duration;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.Phaser;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import java.util.stream.IntStream;
import javax.net.ssl.KeyManagerFactory;
import javax.net.ssl.SSLContext;
import javax.net.ssl.TrustManagerFactory;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Counts the TLS connections that a caller costs who leaves a creation. The server answers everything else. */
class LeavingCallerTest {
    private static final int IDLE_CONNECTIONS = 6;
    private static final String PASSWORD = "of-the-test";
    private static final byte[] HELD = "{\"serial\":\"7\",\"state\":\"held\"}".getBytes(UTF_8);
    private static SSLContext tls;

    private final AtomicInteger connections = new AtomicInteger();
    private final AtomicInteger creations = new AtomicInteger();
    private final AtomicInteger deletions = new AtomicInteger();
    private final Phaser crowd = new Phaser(IDLE_CONNECTIONS);
    private final ExecutorService threads = Executors.newCachedThreadPool();
    private HttpsServer server;

    @BeforeAll
    static void issueCertificate(@TempDir Path directory) throws Exception {
        Path file = directory.resolve("keys.p12");
        Process keytool = new ProcessBuilder(Path.of(System.getProperty("java.home"), "bin", "keytool").toString(), "-genkeypair",
                "-keyalg", "EC", "-dname", "CN=test", "-ext", "san=ip:127.0.0.1", "-keystore", file.toString(), "-storepass", PASSWORD).start();
        assertThat(keytool.waitFor()).isZero();
        KeyStore store = KeyStore.getInstance(file.toFile(), PASSWORD.toCharArray());
        KeyManagerFactory keys = KeyManagerFactory.getInstance(KeyManagerFactory.getDefaultAlgorithm());
        keys.init(store, PASSWORD.toCharArray());
        TrustManagerFactory trust = TrustManagerFactory.getInstance(TrustManagerFactory.getDefaultAlgorithm());
        trust.init(store);
        tls = SSLContext.getInstance("TLS");
        tls.init(keys.getKeyManagers(), trust.getTrustManagers(), null);
    }

    @BeforeEach
    void start() throws IOException {
        server = HttpsServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
        server.setHttpsConfigurator(new HttpsConfigurator(tls) {
            @Override
            public void configure(HttpsParameters parameters) {
                connections.incrementAndGet();
                super.configure(parameters);
            }
        });
        server.setExecutor(threads);
        server.createContext("/", this::serve);
        server.start();
    }

    @AfterEach
    void stop() {
        crowd.forceTermination();
        server.stop(0);
        threads.shutdownNow();
    }

    private void serve(HttpExchange exchange) throws IOException {
        if (exchange.getRequestMethod().equals("PUT")) {
            creations.incrementAndGet();
            return;
        }
        try (exchange) {
            exchange.getRequestBody().readAllBytes();
            if (exchange.getRequestMethod().equals("DELETE")) {
                exchange.sendResponseHeaders(204, -1);
                deletions.incrementAndGet();
                return;
            }
            if (exchange.getRequestURI().getPath().endsWith("/crowd")) {
                crowd.arriveAndAwaitAdvance();
            }
            exchange.sendResponseHeaders(200, HELD.length);
            exchange.getResponseBody().write(HELD);
        }
    }

    private static void useConnectionsAtOnce(Ticketing ticketing) {
        IntStream.range(0, IDLE_CONNECTIONS).mapToObj(i -> Waits.inThread(() -> ticketing.get("crowd"))).toList().forEach(Waits::result);
    }

    /** A stall can make the server look silent, so a round may be repeated. */
    private void expectOneNewConnection(Consumer<Ticketing> departure) {
        Waits.until(() -> {
            try (Ticketing ticketing = Ticketing.at("127.0.0.1:" + server.getAddress().getPort()).tls(tls).streams(false).build()) {
                useConnectionsAtOnce(ticketing);
                connections.set(0);
                creations.set(0);
                deletions.set(0);
                departure.accept(ticketing);
                Waits.until(() -> deletions.get() >= 3); // at least one is a sweep
                useConnectionsAtOnce(ticketing);
                return connections.get() == 1;
            }
        });
    }

    @Test
    void aDeadlineCostsOnlyItsOwnConnection() {
        expectOneNewConnection(ticketing -> {
            Future<Hold> lock = Waits.inThread(() -> ticketing.lock("a", Duration.ofMillis(200)));
            Waits.until(() -> ticketing.get("other").isPresent() && lock.isDone());
            assertThatThrownBy(() -> Waits.result(lock)).isInstanceOf(IndeterminateException.class);
        });
    }

    @Test
    void anInterruptCostsOnlyItsOwnConnection() {
        expectOneNewConnection(ticketing -> {
            Future<Hold> lock = Waits.inThread(() -> ticketing.lock("a", Waits.PATIENCE));
            Waits.until(() -> creations.get() > 0);
            lock.cancel(true);
        });
    }

    /** A listener whose backlog is full drops further connection attempts, as a vanished host does. */
    @Test
    void interruptedLocksLeaveAnAddressThatNeverConnects() throws IOException {
        String healthy = "127.0.0.1:" + server.getAddress().getPort();
        try (ServerSocket full = new ServerSocket(0, 1, InetAddress.getLoopbackAddress());
                Socket first = new Socket(full.getInetAddress(), full.getLocalPort());
                Socket second = new Socket(first.getInetAddress(), first.getPort());
                Ticketing ticketing = Ticketing.at("127.0.0.1:" + second.getPort() + "," + healthy).tls(tls).streams(false).build()) {
            Waits.until(() -> {
                Future<Hold> lock = Waits.inThread(() -> ticketing.lock("a", Waits.PATIENCE));
                assertThatThrownBy(() -> lock.get(300, TimeUnit.MILLISECONDS)).isInstanceOf(TimeoutException.class);
                lock.cancel(true);
                return creations.get() > 0;
            });
        }
    }
}
