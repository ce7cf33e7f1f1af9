package io.github.ticketinggo;

/** A reservation that is still waiting cannot be renewed or changed. */
public final class NotHeldException extends TicketingException {
    private static final long serialVersionUID = 1L;

    /** Creates an exception with a message. */
    public NotHeldException(String message) {
        super(message);
    }
}
