package io.github.ticketinggo;

import java.time.Duration;

/** A point in real, monotonic time. */
record Deadline(long startNanos, Duration length) {
    /** Longer times are cut to this, so that arithmetic in nanoseconds cannot overflow. */
    static final Duration FOREVER = Duration.ofDays(100 * 365);

    static Deadline after(Duration length) {
        if (length.isNegative()) {
            throw new InvalidRequestException("a time to wait must not be negative");
        }
        return new Deadline(System.nanoTime(), Durations.min(length, FOREVER));
    }

    static Deadline never() {
        return after(FOREVER);
    }

    static Deadline earlier(Deadline a, Deadline b) {
        return a.left().compareTo(b.left()) <= 0 ? a : b;
    }

    Duration left() {
        return Durations.max(Duration.ZERO, length.minusNanos(System.nanoTime() - startNanos));
    }

    boolean passed() {
        return left().isZero();
    }

    /** Returns the given time, or what is left if that is less. */
    Duration cap(Duration time) {
        return Durations.min(time, left());
    }
}
