package io.github.ticketinggo;

import java.time.Duration;

/** A lower bound of a lease, counted from the sending of the request that reported it. */
record Lease(LeaseClock.Moment sent, Duration length) {
    Duration remainingAt(LeaseClock.Moment now) {
        return Durations.max(Duration.ZERO, length.minus(now.since(sent)));
    }
}
