package io.github.ticketinggo;

/** The ID is in use for a different request, or the state of a reservation or semaphore does not allow the change. */
public final class ConflictException extends TicketingException {
    private static final long serialVersionUID = 1L;

    /** Creates an exception with a message. */
    public ConflictException(String message) {
        super(message);
    }
}
