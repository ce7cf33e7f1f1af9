package io.github.ticketinggo;

/** {@link InMemoryTicketing} does not model this call. */
public final class UnsupportedCallException extends TicketingException {
    private static final long serialVersionUID = 1L;

    /** Creates an exception with a message. */
    public UnsupportedCallException(String message) {
        super(message);
    }
}
