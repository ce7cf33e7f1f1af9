package io.github.ticketinggo;

import java.io.IOException;
import java.lang.System.Logger.Level;
import java.net.InetAddress;
import java.net.SocketTimeoutException;
import java.time.Duration;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.SequencedSet;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/** Serves the calls that find no current stream to an endpoint. It dials, and lets them wait or fall back, as {@link Fallback} says. */
final class Dials {
    private static final class Waiting {
        final Attempt attempt;
        /** Whether something has happened since it last looked. */
        volatile boolean stirred;

        // Guarded by the Dials. Either one ends the wait.
        @Nullable Carrier carrier;
        @Nullable IOException failure;

        Waiting(Attempt attempt) {
            this.attempt = attempt;
        }

        void stir() {
            stirred = true;
            attempt.wake();
        }
    }

    private final Connections connections;
    private final Streams streams;
    private final Encoder encoder;
    private final LeaseClock clock;
    private final long originNanos = System.nanoTime();

    // Guarded by this.
    private final Fallback fallback = new Fallback(this::warn);
    private final SequencedSet<Dial> inFlight = new LinkedHashSet<>();
    private final SequencedSet<Waiting> waiting = new LinkedHashSet<>();
    /** Of single requests that a stream would serve sooner. */
    private final Set<Attempt> connecting = new HashSet<>();
    private @Nullable Attempt connectingProbe;
    /** Whether a stream has been barren since the last one opened. Streams that fail together count as one failure. */
    private boolean blamed;
    private boolean closed;

    Dials(Connections connections, Streams streams, Encoder encoder, LeaseClock clock) {
        this.connections = connections;
        this.streams = streams;
        this.encoder = encoder;
        this.clock = clock;
    }

    /** Returns what carries the call. Nothing of it is sent yet. */
    Carrier await(Call call, Attempt attempt) throws IOException, InterruptedException {
        Waiting caller = new Waiting(attempt);
        try {
            for (Duration pause = advance(caller, call); pause != null; pause = advance(caller, call)) {
                attempt.await(() -> caller.stirred, attempt.connecting.cap(pause));
                if (!caller.stirred && attempt.connecting.passed()) {
                    attempt.dropLongPoll();
                    throw new SocketTimeoutException();
                }
            }
        } catch (IOException | InterruptedException e) {
            withdraw(caller);
            throw e;
        }
        Carrier carrier = outcome(caller);
        if (carrier == Carrier.Single.PROBE) {
            attempt.dropLongPoll();
            call.longPoll = Duration.ZERO;
            call.leave = false;
        }
        attempt.resume(call);
        return carrier;
    }

    /** Until {@link #judge}, aborts a single request's try to connect if a stream opens. The probe also fails with a dial. */
    synchronized void watch(Attempt attempt, boolean probe) {
        connecting.add(attempt);
        if (probe) {
            connectingProbe = attempt;
        }
    }

    /** Records how a single request has ended, as {@link Fallback#judge} takes it. */
    synchronized void judge(Attempt attempt, int ending, @Nullable IOException failure, boolean probe) {
        connecting.remove(attempt);
        Fallback.Reaction reaction = fallback.judge(now(), ending, probe);
        if (reaction == Fallback.Reaction.TRIAL) {
            dial(true);
        } else if (reaction == Fallback.Reaction.FAIL) {
            failWaiting(failure == null ? new IOException("another call got HTTP " + ending) : failure);
        }
        if (probe && !waiting.isEmpty()) {
            waiting.getFirst().stir();
        }
    }

    synchronized void delivered() {
        fallback.delivered();
    }

    synchronized void barren() {
        if (!blamed && !streams.hasCurrent()) { // beside a current stream, it was an extra one
            blamed = true;
            fallback.barren(now());
            stirWaiting();
        }
    }

    synchronized void close() {
        closed = true;
        abortDials();
    }

    /** Returns how long the caller waits before it asks again, or null once its wait has ended. */
    private synchronized @Nullable Duration advance(Waiting caller, Call call) {
        caller.stirred = false;
        if (caller.carrier != null || caller.failure != null) {
            return null;
        }
        double now = now();
        caller.carrier = streams.take(call);
        if (caller.carrier == null) {
            Fallback.Step step = route(caller, call, now);
            if (step.way() == Fallback.Way.WAIT) {
                waiting.add(caller);
                return Durations.ofSeconds(step.until() - now);
            }
        }
        waiting.remove(caller);
        return null;
    }

    private Fallback.Step route(Waiting caller, Call call, double now) {
        SharedStream old = streams.joinOld();
        Fallback.Step step = fallback.route(now, caller.attempt.limitSeconds(), call.isUrgent(), old != null);
        if (step.dials()) {
            dial(false);
        }
        if (old != null && step.way() != Fallback.Way.OLD) {
            old.leave();
        }
        caller.carrier = switch (step.way()) {
            case WAIT -> null;
            case OLD -> old;
            case PROBE -> Carrier.Single.PROBE;
            case SINGLE -> Carrier.Single.REQUEST;
        };
        return step;
    }

    private synchronized Carrier outcome(Waiting caller) throws IOException {
        if (caller.carrier == null) {
            throw caller.failure == null ? new IOException("no stream has opened") : caller.failure;
        }
        return caller.carrier;
    }

    /** A stream may have been handed to the caller while it was leaving. */
    private synchronized void withdraw(Waiting caller) {
        waiting.remove(caller);
        if (caller.carrier instanceof SharedStream shared) {
            shared.leave();
        } else if (caller.carrier instanceof Connection own) {
            connections.keep(own);
        }
    }

    private void dial(boolean trial) {
        if (closed) {
            return;
        }
        InetAddress overdue = trial || inFlight.isEmpty() ? null : inFlight.getLast().peer();
        if (overdue != null) {
            connections.avoid(overdue);
        }
        Dial dial = new Dial(connections, encoder, clock);
        inFlight.add(dial);
        dial.start(() -> connected(dial, trial), outcome -> ended(dial, trial, outcome));
    }

    private synchronized void connected(Dial dial, boolean trial) {
        if (trial && inFlight.contains(dial)) {
            fallback.trialConnected(now());
            stirWaiting();
        }
    }

    private synchronized void ended(Dial dial, boolean trial, Dial.Outcome outcome) {
        boolean wanted = inFlight.remove(dial);
        if (!wanted) {
            if (outcome instanceof Dial.Opened(Connection surplus)) {
                surplus.close();
            }
            return;
        }
        switch (outcome) {
            case Dial.Opened(Connection stream) -> opened(stream);
            case Dial.Refused(int status) -> fallback.refused(now(), status, trial);
            case Dial.Unanswered(String failure) -> fallback.unanswered(now(), failure, trial);
            case Dial.Unreachable(IOException failure) -> {
                fallback.unreachable(now(), trial);
                failWaiting(failure);
                failProbe(failure);
            }
            case Dial.NotConnectedInTime _ -> { }
        }
        if (fallback.hasFallenBack()) {
            streams.retireOld();
        }
        stirWaiting();
    }

    /** The waiting calls get the stream even if it ends at once. Otherwise they would dial again without a pause. */
    private void opened(Connection stream) {
        fallback.opened();
        blamed = false;
        abortDials();
        connections.prefer(stream.peer());
        if (waiting.size() > 1 || !streams.hasFewCalls()) {
            SharedStream shared = new SharedStream(stream, false);
            for (Waiting caller : waiting) {
                caller.carrier = shared.join() ? shared : null;
            }
            streams.share(shared);
        } else if (waiting.isEmpty()) {
            connections.keep(stream);
        } else {
            waiting.getFirst().carrier = stream;
        }
        streams.retireOld();
        connecting.forEach(Attempt::abort);
        stirWaiting();
        waiting.clear();
    }

    private void failWaiting(IOException failure) {
        waiting.forEach(caller -> caller.failure = failure);
        stirWaiting();
        waiting.clear();
    }

    private void failProbe(IOException failure) {
        if (connectingProbe != null && connecting.contains(connectingProbe)) {
            connectingProbe.abortCause = failure;
            connectingProbe.abort();
        }
    }

    private void stirWaiting() {
        waiting.forEach(Waiting::stir);
    }

    private void abortDials() {
        inFlight.forEach(Dial::abort);
        inFlight.clear();
    }

    private double now() {
        return (System.nanoTime() - originNanos) / 1e9;
    }

    private void warn(String cause) {
        String message = "no stream to {0}, because {1}; sending single requests, which cost more; see docs/STREAMS.md";
        System.getLogger(Ticketing.class.getName()).log(Level.WARNING, message, connections.endpoint, cause);
    }
}
