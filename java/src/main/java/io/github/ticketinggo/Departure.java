package io.github.ticketinggo;

import java.time.Duration;
import java.time.temporal.ChronoUnit;

/**
 * Lets the server end a lock's wait at its deadline. In an overloaded queue, the first waiter is the one whose time is just ending.
 * If it left with a DELETE, every grant would cross that DELETE, and pass on to the next such waiter.
 */
record Departure(Deadline deadline) {
    /** A poll grows by up to this much, because another might not start in time. */
    private static final Duration MAX_STRETCH = Duration.ofMillis(250);
    /** How early a server with a fast clock may end the wait. */
    private static final Duration CLOCK_ERROR = Duration.ofMillis(100);

    /** Makes a long poll the last one, if it would end at the deadline, or too shortly before it for another. */
    void adjust(Call poll) {
        Duration left = deadline.left().truncatedTo(ChronoUnit.MILLIS);
        Duration reach = Durations.min(poll.longPoll.plus(MAX_STRETCH), Waiter.MAX_POLL);
        if (!poll.longPoll.isZero() && !left.isZero() && left.compareTo(reach) <= 0) {
            poll.longPoll = left;
            poll.leave = true;
        }
    }

    /** Reports whether the failure says that the server has ended the wait. */
    boolean explains(NotFoundException failure) {
        boolean removed = failure.ended().orElse("").equals("removed");
        return !removed && deadline.left().compareTo(CLOCK_ERROR) < 0;
    }
}
