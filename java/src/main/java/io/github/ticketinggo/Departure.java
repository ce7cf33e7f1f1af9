package io.github.ticketinggo;

import java.time.Duration;
import java.time.temporal.ChronoUnit;

/**
 * Lets the server end a lock's wait, a margin before its deadline. In an overloaded queue, the first waiter is the one whose time is
 * just ending. If it left only at its deadline, every grant would cross its DELETE, and pass on to the next such waiter.
 */
record Departure(Deadline deadline) {
    /** A short wait uses a tenth of its length. */
    private static final Duration MAX_MARGIN = Duration.ofMillis(250);

    /** Makes a long poll the last one, if it would end within the margin, or too shortly before it for another. */
    void adjust(Call poll) {
        Duration left = deadline.left().minus(margin()).truncatedTo(ChronoUnit.MILLIS);
        Duration reach = Durations.min(poll.longPoll.plus(MAX_MARGIN), Waiter.MAX_POLL);
        if (!poll.longPoll.isZero() && left.toMillis() > 0 && left.compareTo(reach) <= 0) {
            poll.longPoll = left;
            poll.leave = true;
        }
    }

    /** Reports whether the failure says that the server has ended the wait. It allows for a server whose clock is fast. */
    boolean explains(NotFoundException failure) {
        boolean removed = failure.ended().orElse("").equals("removed");
        return !removed && deadline.left().compareTo(margin().multipliedBy(2).plusMillis(1)) < 0;
    }

    private Duration margin() {
        return Durations.min(Duration.ofNanos(deadline.length().toNanos() / 10), MAX_MARGIN);
    }
}
