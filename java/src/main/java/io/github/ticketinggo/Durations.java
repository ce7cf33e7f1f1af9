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
