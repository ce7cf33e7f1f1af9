package io.github.ticketinggo;

/** The token is missing or wrong, or the server does not allow the key, the semaphore or the host name. */
public final class NotAllowedException extends TicketingException {
    private static final long serialVersionUID = 1L;

    /** Creates an exception with a message. */
    public NotAllowedException(String message) {
        super(message);
    }
}
