package io.github.ticketinggo;

/** The response is not one of Ticketing, such as a redirect or the page of a proxy. */
public final class UnexpectedResponseException extends TicketingException {
    private static final long serialVersionUID = 1L;

    /** Creates an exception with a message. */
    public UnexpectedResponseException(String message) {
        super(message);
    }
}
