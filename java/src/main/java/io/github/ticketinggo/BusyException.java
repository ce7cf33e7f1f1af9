package io.github.ticketinggo;

import java.time.Duration;
import org.jspecify.annotations.Nullable;

/** The server or a proxy is at a limit. Try again after {@link #retryAfter}. */
public final class BusyException extends TicketingException {
    private static final long serialVersionUID = 1L;

    /** Creates an exception with optional advice on when to try again. */
    public BusyException(String message, @Nullable Duration retryAfter) {
        super(message, null, retryAfter);
    }
}
