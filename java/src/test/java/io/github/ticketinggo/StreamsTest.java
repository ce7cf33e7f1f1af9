package io.github.ticketinggo;

import static java.nio.charset.StandardCharsets.US_ASCII;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Future;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Plays a server with streams by hand. The shared suite checks how long a fallback lasts, and what it logs. */
class StreamsTest {
    private static final String OPENED = "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: ticketing-stream\r\n\r\n";
    private static final String DELETED = "HTTP/1.1 204 No Content\r\n\r\n";
    private static final String BYE = "{\"n\":0,\"bye\":true}\n";

    private record Peer(Socket socket, BufferedReader input) {
        List<String> head() {
            return input.lines().takeWhile(line -> !line.isEmpty()).toList();
        }

        void write(String text) throws IOException {
            socket.getOutputStream().write(text.getBytes(US_ASCII));
        }
    }

    private record Single(Peer peer, String line) {}

    private final List<AutoCloseable> opened = new ArrayList<>();
    private ServerSocket server;
    private HttpTransport transport;

    /** The transport makes one attempt per call. */
    @BeforeEach
    void start() throws IOException {
        server = new ServerSocket(0, 50, InetAddress.getLoopbackAddress());
        server.setSoTimeout((int) Waits.PATIENCE.toMillis());
        transport = new HttpTransport(List.of("http://127.0.0.1:" + server.getLocalPort() + "/locks"),
                "secret", null, null, Duration.ofNanos(1), true);
        opened.add(transport::close);
        opened.add(server);
    }

    @AfterEach
    void stop() throws Exception {
        for (AutoCloseable resource : opened) {
            resource.close();
        }
    }

    private Peer accept() throws IOException {
        Socket socket = server.accept();
        socket.setSoTimeout((int) Waits.PATIENCE.toMillis());
        socket.setTcpNoDelay(true);
        opened.add(socket);
        return new Peer(socket, new BufferedReader(new InputStreamReader(socket.getInputStream(), US_ASCII)));
    }

    /** It responds before it reads, because the client waits only briefly. */
    private Peer acceptStream() throws IOException {
        Peer peer = accept();
        peer.write(OPENED);
        assertThat(peer.head()).startsWith("GET /locks/v1/stream HTTP/1.1")
                .contains("Authorization: Bearer secret", "Connection: Upgrade", "Upgrade: ticketing-stream");
        return peer;
    }

    /** Leaves the upgrades that precede it unanswered. */
    private Single acceptSingle() throws IOException {
        while (true) {
            Peer peer = accept();
            String line = peer.head().get(0);
            if (!line.contains("/v1/stream ")) {
                return new Single(peer, line);
            }
        }
    }

    private Future<Reply> send(Call call) {
        return Waits.inThread(() -> transport.exchange(call));
    }

    private static Call release() {
        return new Call(Operation.END, "a").serial("7");
    }

    private Peer releaseOnNewStream(String before, String after) throws IOException {
        Call call = release();
        Future<Reply> reply = send(call);
        Peer peer = acceptStream();
        assertThat(peer.input().readLine()).isEqualTo("{\"n\":1,\"op\":\"delete\",\"id\":\"a\",\"serial\":\"7\"}");
        peer.write(before + "{\"n\":1,\"status\":204,\"ended\":\"released\"}\n" + after);
        assertThat(Waits.result(reply).ended()).isEqualTo("released");
        assertThat(call.inDoubt).isFalse();
        return peer;
    }

    @Test
    void aCallAndItsReplyCarryWhatHeadersWould() throws IOException {
        Peer peer = releaseOnNewStream("", "");
        Call call = new Call(Operation.CREATE, "a\"%").body(Map.of("semaphore", "é\n")).longPoll(Duration.ofMillis(1500));
        call.leave = true;
        call.maxWait = Duration.ofSeconds(2);
        Future<Reply> reply = send(call);
        assertThat(Json.write(Fields.parse(peer.input().readLine()).orElseThrow().values())).isEqualTo(
                "{\"n\":2.0,\"op\":\"create\",\"id\":\"a\\\"%\",\"wait\":1.5,\"leave\":true,"
                        + "\"max_wait\":2.0,\"semaphore\":" + Json.write("é\n") + "}");
        peer.write("{\"n\":2,\"status\":429,\"code\":\"busy\",\"retry_after_seconds\":3}\n");
        assertThatThrownBy(() -> Waits.result(reply))
                .isInstanceOfSatisfying(BusyException.class, busy -> assertThat(busy.retryAfter()).contains(Duration.ofSeconds(3)));
    }

    @Test
    void aStreamThatHasEndedOrSaidByeLeavesNoReleaseInDoubt() throws IOException {
        Peer before = releaseOnNewStream(BYE, "");
        Peer after = releaseOnNewStream("", BYE);
        assertThat(before.input().read()).isEqualTo(-1);
        releaseOnNewStream("", "").write(BYE);
        assertThat(after.input().read()).isEqualTo(-1);
        releaseOnNewStream("", "").socket().close();
        Peer idle = releaseOnNewStream("", "");
        transport.close();
        assertThat(idle.input().read()).isEqualTo(-1);
    }

    @Test
    void anInterruptClosesOnlyItsOwnStream() throws IOException {
        Future<Reply> leaving = send(new Call(Operation.WAIT, "b").longPoll(Duration.ofSeconds(30)));
        Peer left = acceptStream();
        left.input().readLine();
        Future<Reply> staying = send(release());
        Peer other = acceptStream();
        other.input().readLine();
        leaving.cancel(true);
        assertThat(left.input().read()).isEqualTo(-1);
        other.write("{\"n\":1,\"status\":204}\n");
        assertThat(Waits.result(staying).retried()).isFalse();
    }

    @ParameterizedTest
    @ValueSource(strings = {"", "HTTP/1.1 101 X\r\nUpgrade: websocket\r\n\r\n", "HTTP/1.1 426 X\r\nConnection: close\r\nContent-Length: 0\r\n\r\n"})
    void aFailedUpgradeCostsNoAttempt(String response) throws IOException {
        Future<Reply> reply = send(release());
        accept().write(response);
        Single single = acceptSingle();
        assertThat(single.line()).isEqualTo("DELETE /locks/v1/reservations/a?serial=7 HTTP/1.1");
        single.peer().write(DELETED);
        assertThat(Waits.result(reply).retried()).isFalse();
    }

    @Test
    void aLongPollBehindAHungDialUsesALaterOneAndEndsWhenItWouldHave() throws IOException {
        Future<Reply> _ = send(new Call(Operation.WAIT, "probe").longPoll(Duration.ofSeconds(20)));
        assertThat(acceptSingle().line()).isEqualTo("POST /locks/v1/reservations/probe/wait HTTP/1.1");
        Future<Reply> _ = send(new Call(Operation.WAIT, "a").longPoll(Duration.ofSeconds(20)));
        accept(); // the second dial or the third
        Fields poll = Fields.parse(acceptStream().input().readLine()).orElseThrow();
        assertThat(poll.text("id")).contains("a");
        assertThat(poll.duration("wait").orElseThrow()).isBetween(Duration.ofSeconds(10), Duration.ofMillis(19_950));
    }

    @Test
    void aLoneCallerBehindAHungDialUsesTheStreamThatSaidBye() throws IOException {
        Peer old = releaseOnNewStream(BYE, "");
        Future<Reply> reply = send(release());
        int number = Fields.parse(old.input().readLine()).orElseThrow().integer("n").orElseThrow();
        old.write("{\"n\":" + number + ",\"status\":204}\n");
        assertThat(Waits.result(reply).retried()).isFalse();
    }

    @Test
    void newStreamsThatFailTogetherCauseNoFallback() throws IOException {
        releaseOnNewStream("", "").socket().close();
        Future<Reply> firstReply = send(release());
        Peer first = acceptStream();
        first.input().readLine();
        Future<Reply> secondReply = send(release());
        Peer second = acceptStream();
        second.input().readLine();
        first.socket().close();
        second.socket().close();
        assertThatThrownBy(() -> Waits.result(firstReply)).isInstanceOf(IndeterminateException.class);
        assertThatThrownBy(() -> Waits.result(secondReply)).isInstanceOf(IndeterminateException.class);
        releaseOnNewStream("", "");
    }

    @Test
    void aStreamThatDeliversNothingGivesWayToSingleRequests() throws IOException {
        Call call = release();
        call.retryFor = Waits.PATIENCE;
        Future<Reply> reply = send(call);
        Peer broken = acceptStream();
        broken.input().readLine();
        broken.socket().close();
        Peer single = accept();
        assertThat(single.head().get(0)).startsWith("DELETE ");
        single.write(DELETED);
        assertThat(Waits.result(reply).retried()).isTrue();
        assertThat(call.inDoubt).isTrue();
    }
}
