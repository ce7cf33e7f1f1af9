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
import java.nio.file.Path;
import java.security.KeyStore;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicInteger;
import javax.net.ssl.KeyManagerFactory;
import javax.net.ssl.SSLContext;
import javax.net.ssl.TrustManagerFactory;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Checks that the releases of a closing client have every guard of its earlier requests. Each request needs a new connection. */
class LastPathTest {
    private static final char[] PASSWORD = "password".toCharArray();
    private static final String SIMILAR_HOSTS = "dns:xlocalhost,dns:localhost.test,dns:a.localhost,dns:localhos,ip:127.0.0.10";

    private static SSLContext own;
    private static SSLContext similar;
    /** Trusts both certificates. */
    private static SSLContext trust;

    private final List<String> requests = new CopyOnWriteArrayList<>();
    private final AtomicInteger handshakes = new AtomicInteger();
    private final AtomicInteger failingReleases = new AtomicInteger();
    private HttpsServer server;

    @BeforeAll
    static void issueCertificates(@TempDir Path directory) throws Exception {
        KeyStore roots = KeyStore.getInstance(KeyStore.getDefaultType());
        roots.load(null, null);
        own = issue(directory, "own", "dns:localhost", roots);
        similar = issue(directory, "similar", SIMILAR_HOSTS, roots);
        TrustManagerFactory managers = TrustManagerFactory.getInstance(TrustManagerFactory.getDefaultAlgorithm());
        managers.init(roots);
        trust = SSLContext.getInstance("TLS");
        trust.init(null, managers.getTrustManagers(), null);
    }

    private static SSLContext issue(Path directory, String name, String hosts, KeyStore roots) throws Exception {
        Path file = directory.resolve(name + ".p12");
        Process keytool = new ProcessBuilder(Path.of(System.getProperty("java.home"), "bin", "keytool").toString(), "-genkeypair",
                "-alias", name, "-keyalg", "EC", "-dname", "CN=" + name, "-ext", "san=" + hosts,
                "-keystore", file.toString(), "-storepass", new String(PASSWORD)).start();
        assertThat(keytool.waitFor()).isZero();
        KeyStore keys = KeyStore.getInstance(file.toFile(), PASSWORD);
        roots.setCertificateEntry(name, keys.getCertificate(name));
        KeyManagerFactory managers = KeyManagerFactory.getInstance(KeyManagerFactory.getDefaultAlgorithm());
        managers.init(keys, PASSWORD);
        SSLContext context = SSLContext.getInstance("TLS");
        context.init(managers.getKeyManagers(), null, null);
        return context;
    }

    @BeforeEach
    void start() throws IOException {
        listen(own, 0);
    }

    @AfterEach
    void stop() {
        server.stop(0);
    }

    private void listen(SSLContext certificate, int port) throws IOException {
        server = HttpsServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), port), 0);
        server.setHttpsConfigurator(new HttpsConfigurator(certificate) {
            @Override
            public void configure(HttpsParameters parameters) {
                handshakes.incrementAndGet();
                super.configure(parameters);
            }
        });
        server.createContext("/", this::serve);
        server.start();
    }

    private void presentSimilarCertificate() throws IOException {
        int port = server.getAddress().getPort();
        server.stop(0);
        handshakes.set(0);
        listen(similar, port);
    }

    private void serve(HttpExchange exchange) throws IOException {
        try (exchange) {
            exchange.getRequestBody().readAllBytes();
            String method = exchange.getRequestMethod();
            requests.add(method + " " + exchange.getRequestURI() + " " + exchange.getRequestHeaders().getFirst("Authorization"));
            exchange.getResponseHeaders().add("Connection", "close");
            if (method.equals("DELETE")) {
                exchange.sendResponseHeaders(failingReleases.getAndDecrement() > 0 ? 404 : 204, -1);
                return;
            }
            List<String> keys = List.of("shop:a", "shop:shop:b", "shop-c", "xshop:d");
            byte[] body = Json.write(Map.of("serial", "7", "state", "held", "keys", keys, "token", "3", "expires_in_seconds", 900)).getBytes(UTF_8);
            exchange.sendResponseHeaders(200, body.length);
            exchange.getResponseBody().write(body);
        }
    }

    private Ticketing client(String host) {
        return Ticketing.at("https://" + host + ":" + server.getAddress().getPort() + "/shop")
                .token("secret").keyPrefix("shop:").tls(trust).streams(false).build();
    }

    private static Hold lock(Ticketing ticketing) throws InterruptedException {
        return ticketing.lock(Request.keys("a").claim(Waits.PATIENCE).idle(Waits.PATIENCE), Waits.PATIENCE);
    }

    private List<String> releases() {
        return requests.stream().filter(request -> request.startsWith("DELETE")).toList();
    }

    /** A proxy's page answers the first release, so the second comes from the background. */
    @ParameterizedTest
    @ValueSource(strings = {"close", "abandon", "hold"})
    void theLastReleaseHasTheTokenThePrefixAndTheSerial(String ending) throws Exception {
        failingReleases.set(1);
        try (Ticketing ticketing = client("localhost")) {
            Hold hold = lock(ticketing);
            switch (ending) {
                case "close" -> ticketing.close();
                case "abandon" -> ticketing.abandon();
                default -> hold.close();
            }
        }
        String path = requests.get(0).split("[ ?]", -1)[1];
        assertThat(path).startsWith("/shop/v1/reservations/");
        assertThat(releases()).containsOnly("DELETE " + path + "?serial=7 Bearer secret");
    }

    @Test
    void aClosingClientVerifiesTheHost() throws Exception {
        Ticketing ticketing = client("localhost");
        lock(ticketing);
        presentSimilarCertificate();
        Future<?> closing = Waits.inThread(() -> {
            ticketing.close();
            return null;
        });
        Waits.until(() -> handshakes.get() >= 2 || closing.isDone());
        assertThat(handshakes.get()).isPositive();
        assertThat(releases()).isEmpty();
    }

    @ParameterizedTest
    @ValueSource(strings = {"localhost", "127.0.0.1"})
    void aCertificateOfASimilarHostIsRejected(String host) throws Exception {
        presentSimilarCertificate();
        try (Ticketing ticketing = client(host)) {
            assertThatThrownBy(() -> ticketing.get("a")).isInstanceOf(UntrustedServerException.class);
        }
        assertThat(requests).isEmpty();
    }

    @Test
    void onlyTheWholeKeyPrefixIsRemovedAndOnlyOnce() throws Exception {
        try (Ticketing ticketing = client("localhost"); Hold hold = lock(ticketing)) {
            assertThat(hold.keys()).containsExactly("a", "shop:b", "shop-c", "xshop:d");
            assertThat(hold.serverKeys()).containsExactly("shop:a", "shop:shop:b", "shop-c", "xshop:d");
        }
    }
}
