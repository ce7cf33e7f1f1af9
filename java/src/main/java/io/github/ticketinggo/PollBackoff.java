package io.github.ticketinggo;

import java.time.Duration;
import java.util.concurrent.ThreadLocalRandom;

/** Spreads the retries of a waiter over an outage, which may span many calls. */
final class PollBackoff {
    /** The longest idle time that is too short to spend on a backoff. */
    private static final Duration SHORT_IDLE = Duration.ofSeconds(10);

    private final Duration limit;
    private final Duration delay;
    private boolean failed;
    private long firstFailureNanos;

    /** The claim time sets no limit, because it counts from the expected poll. */
    PollBackoff(Duration interval, Duration idle) {
        this.limit = Durations.min(interval, idle.dividedBy(4));
        this.delay = idle.compareTo(SHORT_IDLE) <= 0 ? idle : Duration.ZERO;
    }

    /** Returns the least pause after a failed attempt. Both times are of {@link System#nanoTime}. */
    Duration pause(long sentNanos, long nowNanos) {
        if (!failed) {
            failed = true;
            firstFailureNanos = nowNanos;
        }
        Duration outage = Duration.ofNanos(nowNanos - firstFailureNanos);
        if (outage.compareTo(delay) < 0) {
            return Duration.ZERO;
        }
        Duration spacing = Durations.min(outage.dividedBy(2), limit);
        long jitterNanos = ThreadLocalRandom.current().nextLong(spacing.toNanos() / 3 + 1);
        return spacing.minusNanos(jitterNanos).minusNanos(nowNanos - sentNanos);
    }
}
