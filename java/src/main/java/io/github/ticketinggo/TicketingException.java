package io.github.ticketinggo;

import java.time.Duration;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/** A failure of Ticketing or its client. The subclasses tell the kinds apart. */
public class TicketingException extends RuntimeException {
    private static final long serialVersionUID = 1L;

    private final @Nullable Duration retryAfter;

    /** Creates an exception without a cause. */
    public TicketingException(String message) {
        this(message, null, null);
    }

    /** Creates an exception with an optional cause. */
    public TicketingException(String message, @Nullable Throwable cause) {
        this(message, cause, null);
    }

    TicketingException(String message, @Nullable Throwable cause, @Nullable Duration retryAfter) {
        super(message, cause);
        this.retryAfter = retryAfter;
    }

    /** Returns when to try again, if the server gave advice. */
    public final Optional<Duration> retryAfter() {
        return Optional.ofNullable(retryAfter);
    }
}
