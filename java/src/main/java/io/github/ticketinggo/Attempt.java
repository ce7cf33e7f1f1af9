package io.github.ticketinggo;

import java.net.InetAddress;
import java.nio.channels.AsynchronousCloseException;
import java.time.Duration;
import org.jspecify.annotations.Nullable;

/** One try of a call, which runs on the caller's thread. Another thread can abort it, whatever it is blocked on. */
final class Attempt {
    /** A shorter delay does not shorten a long poll. */
    private static final Duration LEAST_DELAY = Duration.ofMillis(50);
    private static final Duration LEAST_POLL = Duration.ofMillis(1);

    final Deadline deadline;

    // Guarded by this.
    private Runnable unblock = () -> {};
    private boolean aborted;

    // Only the caller's thread uses these.
    /** The IP address that it has reached, or is connecting to. */
    @Nullable InetAddress peer;
    @Nullable Connection connection;
    Duration longPoll;

    Attempt(Deadline deadline, Duration longPoll) {
        this.deadline = deadline;
        this.longPoll = longPoll;
    }

    /** Deducts a wait for a stream, so that the long poll ends when it would have. */
    void delayedBy(Duration delay) {
        if (!longPoll.isZero() && delay.compareTo(LEAST_DELAY) >= 0) {
            longPoll = Durations.max(longPoll.minus(delay), LEAST_POLL);
        }
    }

    /** Sets the action that ends the next blocking step. If the attempt is already aborted, this runs it and fails. */
    void unblockWith(Runnable action) throws AsynchronousCloseException {
        synchronized (this) {
            if (!aborted) {
                unblock = action;
                return;
            }
        }
        action.run();
        throw new AsynchronousCloseException();
    }

    void abort() {
        Runnable action;
        synchronized (this) {
            aborted = true;
            action = unblock;
        }
        action.run();
    }

    synchronized boolean isAborted() {
        return aborted;
    }

    /** Returns whether the connection is intact. If so, no later abort touches it, and it can serve another attempt. */
    synchronized boolean finish() {
        unblock = () -> {};
        return !aborted;
    }
}
