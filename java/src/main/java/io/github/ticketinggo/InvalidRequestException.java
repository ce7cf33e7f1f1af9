package io.github.ticketinggo;

/** The client or the server rejected an argument. */
public final class InvalidRequestException extends TicketingException {
    private static final long serialVersionUID = 1L;

    /** Creates an exception with a message. */
    public InvalidRequestException(String message) {
        super(message);
    }
}
