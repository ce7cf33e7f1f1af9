package io.github.ticketinggo;

import java.time.Instant;
import java.util.Optional;

/**
 * What buyers may know about a semaphore.
 *
 * @param state whether it grants permits
 * @param openAt the opening time, if one was set
 * @param reason why it is closed
 * @param capacity the limit of held and offered permits
 * @param inside the number of held and offered permits
 * @param waiting the number of waiters, including those who are away
 */
public record SemaphoreStatus(State state, Optional<Instant> openAt, Optional<String> reason, int capacity, int inside, int waiting) {
    /** Whether a semaphore grants permits. */
    public enum State {
        /** It grants permits. */
        OPEN,
        /** It queues buyers until its opening time. */
        NOT_OPEN,
        /** It queues buyers until it is resumed. */
        PAUSED,
        /** It rejects buyers. */
        CLOSED
    }

    static SemaphoreStatus of(Fields body) {
        return new SemaphoreStatus(
                body.constant("state", State.class),
                body.time("open_at"),
                body.text("reason"),
                body.integer("capacity").orElse(0),
                body.integer("inside").orElse(0),
                body.integer("waiting").orElse(0));
    }
}
