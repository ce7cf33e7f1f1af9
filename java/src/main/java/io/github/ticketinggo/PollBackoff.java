package io.github.ticketinggo;

import java.time.Duration;
import java.util.concurrent.ThreadLocalRandom;

/** Spreads the retries of a waiter over an outage, which may span many calls. */
final class PollBackoff {
    private final Duration limit;
    private boolean failed;
    private long firstFailureNanos;

    PollBackoff(Duration limit) {
        this.limit = limit;
    }

    /** Returns the least pause after a failed attempt. Both times are of {@link System#nanoTime}. */
    Duration pause(long sentNanos, long nowNanos) {
        if (!failed) {
            failed = true;
            firstFailureNanos = nowNanos;
        }
        Duration spacing = Durations.min(Duration.ofNanos(nowNanos - firstFailureNanos).dividedBy(2), limit);
        long jitterNanos = ThreadLocalRandom.current().nextLong(spacing.toNanos() / 3 + 1);
        return spacing.minusNanos(jitterNanos).minusNanos(nowNanos - sentNanos);
    }
}
