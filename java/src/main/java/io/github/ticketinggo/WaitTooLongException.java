package io.github.ticketinggo;

import java.time.Duration;
import org.jspecify.annotations.Nullable;

/**
 * The wait for a permit would be longer than {@link Request#maxWait}, so the request did not queue. This is no outage. Try again
 * after {@link #retryAfter}, and not at once.
 */
public final class WaitTooLongException extends WaitTimeoutException {
    private static final long serialVersionUID = 1L;

    /** Creates an exception, for example for {@link InMemoryTicketing#failNext(TicketingException)}. */
    public WaitTooLongException(String message, @Nullable Duration retryAfter) {
        super(message, retryAfter);
    }
}
