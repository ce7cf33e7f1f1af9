package io.github.ticketinggo;

import java.io.IOException;
import java.net.InetAddress;
import java.net.SocketTimeoutException;
import java.time.Duration;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/** One try to open a stream. It runs on one of the client's threads, so that no caller's leaving wastes a handshake. */
final class Dial {
    private static final Duration CONNECT_TIME = Durations.ofSeconds(Fallback.CONNECT_SECONDS);
    private static final Duration UPGRADE_TIME = Durations.ofSeconds(Fallback.UPGRADE_SECONDS);

    sealed interface Outcome {}

    record Opened(Connection stream) implements Outcome {}

    /** If the connection can serve a single request, it is among the idle ones. */
    record Refused(int status) implements Outcome {}

    record Unanswered(String failure) implements Outcome {}

    record Unreachable(IOException failure) implements Outcome {}

    record NotConnectedInTime() implements Outcome {}

    private final Connections connections;
    private final Encoder encoder;
    private final LeaseClock clock;
    private final Attempt attempt = new Attempt(Deadline.after(CONNECT_TIME));

    Dial(Connections connections, Encoder encoder, LeaseClock clock) {
        this.connections = connections;
        this.encoder = encoder;
        this.clock = clock;
    }

    void start(Runnable onConnection, Consumer<Outcome> onOutcome) {
        clock.schedule(Duration.ZERO, () -> onOutcome.accept(run(onConnection)));
    }

    /** Returns the IP address that it has reached, or is connecting to. */
    @Nullable InetAddress peer() {
        return attempt.peer;
    }

    void abort() {
        attempt.abort();
    }

    private Outcome run(Runnable onConnection) {
        Connection connection;
        LeaseClock.Scheduled limit = clock.schedule(CONNECT_TIME, attempt::abort);
        try {
            connection = connections.open(attempt);
        } catch (IOException e) {
            return attempt.isAborted() || e instanceof SocketTimeoutException ? new NotConnectedInTime() : new Unreachable(e);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            return new NotConnectedInTime();
        } finally {
            limit.cancel();
        }
        onConnection.run();
        return upgrade(connection);
    }

    private Outcome upgrade(Connection connection) {
        LeaseClock.Scheduled limit = clock.schedule(UPGRADE_TIME, attempt::abort);
        int status;
        try {
            status = connection.upgrade(encoder.upgrade(connections.endpoint));
        } catch (IOException e) {
            connection.close();
            if (Misses.LOCK_PORT.equals(e.getMessage())) {
                return new Unreachable(e);
            }
            return new Unanswered(attempt.isAborted() ? "timed out" : e.toString());
        } finally {
            limit.cancel();
        }
        boolean intact = attempt.finish();
        if (intact && connection.isStream()) {
            return new Opened(connection);
        }
        if (intact && connection.reusable()) {
            connections.keep(connection);
        } else {
            connection.close();
        }
        return intact ? new Refused(status) : new Unanswered("timed out");
    }
}
