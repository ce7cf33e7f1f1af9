package io.github.ticketinggo.fence;

import io.github.ticketinggo.TicketingException;

/** The fence could not protect the work in the way that it was called. The message names the call that does. */
public final class UnsafeFenceException extends TicketingException {
    private static final long serialVersionUID = 1L;

    /** Creates an exception with a message. */
    public UnsafeFenceException(String message) {
        super(message);
    }
}
