package io.github.ticketinggo;

/** The semaphore has not been created. */
public final class UnknownSemaphoreException extends TicketingException {
    private static final long serialVersionUID = 1L;

    /** Creates an exception with a message. */
    public UnknownSemaphoreException(String message) {
        super(message);
    }
}
