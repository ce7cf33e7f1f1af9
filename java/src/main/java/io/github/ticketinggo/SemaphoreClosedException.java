package io.github.ticketinggo;

/** The semaphore is closed. A waiter keeps its position until it idles out. */
public final class SemaphoreClosedException extends TicketingException {
    private static final long serialVersionUID = 1L;

    private final String reason;

    /** Creates an exception with the operator's reason. */
    public SemaphoreClosedException(String message, String reason) {
        super(message);
        this.reason = reason;
    }

    /** Returns the operator's reason, such as "sold out". */
    public String reason() {
        return reason;
    }
}
