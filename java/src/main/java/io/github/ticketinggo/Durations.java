package io.github.ticketinggo;

import java.time.Duration;

/** Arithmetic that {@link Duration} lacks. */
final class Durations {
    private Durations() {}

    static Duration min(Duration a, Duration b) {
        return a.compareTo(b) <= 0 ? a : b;
    }

    static Duration max(Duration a, Duration b) {
        return a.compareTo(b) >= 0 ? a : b;
    }

    /** Rounds up to nanoseconds, and cuts a longer time to about 292 years. */
    static Duration ofSeconds(double seconds) {
        return Duration.ofNanos((long) Math.ceil(seconds * 1e9));
    }

    static Duration requirePositive(String name, Duration time) {
        if (time.isNegative() || time.isZero()) {
            throw new InvalidRequestException(name + " must be positive, not " + time);
        }
        return time;
    }

    /** Rounds a positive duration up. */
    static long wholeSeconds(String name, Duration time) {
        return min(requirePositive(name, time), Deadline.FOREVER).plusSeconds(1).minusNanos(1).toSeconds();
    }
}
