package io.github.ticketinggo;

import java.time.Duration;
import org.jspecify.annotations.Nullable;

/** No leader answered in time, or the thread was interrupted. The call may have taken effect, and is safe to repeat. */
public final class IndeterminateException extends TicketingException {
    private static final long serialVersionUID = 1L;

    /** Creates an exception, for example for {@link InMemoryTicketing#failNext(TicketingException)}. */
    public IndeterminateException(String message) {
        super(message);
    }

    IndeterminateException(String message, @Nullable Throwable cause, @Nullable Duration retryAfter) {
        super(message, cause, retryAfter);
    }

    static IndeterminateException unanswered(Exception cause) {
        return new IndeterminateException("no answer from a leader, so the outcome is unknown: " + cause.getMessage(), cause, null);
    }

    static IndeterminateException interrupted(InterruptedException cause) {
        return new IndeterminateException("interrupted, so the outcome is unknown", cause, null);
    }
}
