package io.github.ticketinggo.fence;

import io.github.ticketinggo.TicketingException;

/** A later holder has passed the fence. Roll back, and acquire the keys again. */
public class StaleTokenException extends TicketingException {
    private static final long serialVersionUID = 1L;

    /** Creates an exception with a message. */
    public StaleTokenException(String message) {
        super(message);
    }
}
