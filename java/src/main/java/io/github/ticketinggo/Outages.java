package io.github.ticketinggo;

import java.lang.System.Logger.Level;
import java.time.Duration;

/** Logs once that an address has failed, and not again until it has answered. */
final class Outages {
    /** The least time between two warnings about an address that flaps. */
    static final Duration SPACING = Duration.ofSeconds(10);

    private final String address;
    private volatile boolean logged;

    // Guarded by this.
    private long nextNanos;

    /** All times are of {@link System#nanoTime}. */
    Outages(String address, long nowNanos) {
        this.address = address;
        this.nextNanos = nowNanos;
    }

    void answered() {
        if (logged) {
            logged = false;
        }
    }

    /** Records that the client has moved to the next address, which is the same one if it has no other. */
    void left(String next, String reason, long nowNanos) {
        if (claimWarning(nowNanos)) {
            String message = next.equals(address) ? "{0} is not answering, so calls are retried: {2}" : "leaving {0} for {1}: {2}";
            System.getLogger(Ticketing.class.getName()).log(Level.WARNING, message, address, next, reason);
        }
    }

    private synchronized boolean claimWarning(long nowNanos) {
        if (logged || nowNanos - nextNanos < 0) {
            return false;
        }
        logged = true;
        nextNanos = nowNanos + SPACING.toNanos();
        return true;
    }
}
