package io.github.ticketinggo;

import java.io.IOException;
import org.jspecify.annotations.Nullable;

/** Sends attempts to one endpoint: on a stream (docs/STREAMS.md) where it can, and otherwise as single requests. */
final class Route {
    final Connections connections;
    final Silence silence = new Silence();
    private final Streams streams;
    private final Dials dials;
    private final Encoder encoder;
    private final LeaseClock clock;

    Route(Endpoint endpoint, Encoder encoder, LeaseClock clock) {
        this.connections = new Connections(endpoint, clock);
        this.streams = new Streams(connections, encoder, clock);
        this.dials = new Dials(connections, streams, encoder, clock);
        this.encoder = encoder;
        this.clock = clock;
    }

    /** Sends a call that fits a stream. */
    Response stream(Call call, Attempt attempt) throws IOException, InterruptedException {
        streams.beginCall();
        try {
            Response response = null;
            while (response == null) {
                Carrier open = streams.take(call);
                response = switch (open == null ? dials.await(call, attempt) : open) {
                    case Connection own -> onOwnStream(own, call, attempt);
                    case SharedStream shared -> onSharedStream(shared, call, attempt);
                    case Carrier.Single single -> fallBack(single == Carrier.Single.PROBE, call, attempt);
                };
            }
            return response;
        } finally {
            streams.endCall();
        }
    }

    /** Sends a call as a single request. */
    Response request(Call call, Attempt attempt) throws IOException, InterruptedException {
        return exchange(connect(attempt, new Attempt(attempt.deadline)), call, attempt);
    }

    /** Gives up the idle connections, and the shared streams that are older than an attempt which has met silence. */
    void distrust(Attempt attempt) {
        connections.discardIdle();
        streams.distrustSince(attempt.deadline.startNanos());
    }

    void close() {
        dials.close();
        streams.close();
        connections.close();
    }

    private Response onOwnStream(Connection own, Call call, Attempt attempt) throws IOException {
        boolean unproven = own.isUnprovenStream();
        try {
            return exchange(own, call, attempt);
        } finally {
            if (unproven && !own.isUnprovenStream()) {
                dials.delivered();
            } else if (unproven && !Thread.currentThread().isInterrupted()) {
                dials.barren();
            }
        }
    }

    private Response onSharedStream(SharedStream shared, Call call, Attempt attempt) throws IOException, InterruptedException {
        attempt.peer = shared.peer();
        try {
            return shared.call(call, attempt);
        } finally {
            shared.leave();
            boolean unproven = shared.isUnproven();
            if (!unproven && shared.claimCredit()) {
                dials.delivered();
            } else if (unproven && !shared.isSound() && shared.claimBlame()) {
                dials.barren();
            }
        }
    }

    /** Sends a single request in place of a call on a stream. Returns null, and sends nothing, if a stream opens before it connects. */
    private @Nullable Response fallBack(boolean probe, Call call, Attempt attempt) throws IOException, InterruptedException {
        Attempt connecting = new Attempt(attempt.deadline);
        int ending = Fallback.TIMED_OUT;
        IOException failure = null;
        dials.watch(connecting, probe);
        try {
            Response response = exchange(connect(attempt, connecting), call, attempt);
            ending = response.status();
            return response;
        } catch (IOException e) {
            if (attempt.hasTimedOut() || Thread.currentThread().isInterrupted()) {
                throw e;
            }
            if (connecting.isAborted() && !attempt.sent) {
                IOException cause = connecting.abortCause;
                if (cause != null) {
                    throw cause;
                }
                attempt.resume(call);
                return null;
            }
            ending = Fallback.FAILED;
            failure = e;
            throw e;
        } finally {
            dials.judge(connecting, ending, failure, probe);
        }
    }

    /** Returns an idle plain connection or a new one. An abort of either attempt ends the wait for it, and only that. */
    private Connection connect(Attempt attempt, Attempt connecting) throws IOException, InterruptedException {
        Connection idle = connections.takeIdle(false, Connection::close);
        if (idle != null) {
            return idle;
        }
        attempt.unblockWith(connecting::abort);
        LeaseClock.Scheduled timeout = clock.schedule(attempt.deadline.left(), attempt::abort);
        try {
            Connection connection = connections.open(connecting);
            boolean intact = connecting.finish();
            if (!intact) {
                connection.close();
                throw new IOException("the connection was closed before its first request");
            }
            return connection;
        } finally {
            timeout.cancel();
            attempt.peer = connecting.peer;
        }
    }

    /** Sends the call on a connection or stream of the caller's own. Closing an unanswered one tells the server that the caller has left. */
    private Response exchange(Connection connection, Call call, Attempt attempt) throws IOException {
        attempt.peer = connection.peer();
        attempt.unblockWith(connection::close);
        LeaseClock.Scheduled timeout = clock.schedule(attempt.deadline.left(), attempt::abort);
        boolean answered = false;
        try {
            attempt.sent = true;
            Response response = connection.isStream()
                    ? connection.call(call, attempt.longPoll)
                    : connection.send(encoder.request(connections.endpoint, call, attempt.longPoll));
            answered = true;
            return response;
        } finally {
            timeout.cancel();
            boolean intact = attempt.finish();
            if (answered && intact && connection.reusable()) {
                connections.keep(connection);
            } else if (answered && intact && connection.isStream()) {
                streams.keepAsOld(connection);
            } else {
                connection.close();
            }
        }
    }
}
