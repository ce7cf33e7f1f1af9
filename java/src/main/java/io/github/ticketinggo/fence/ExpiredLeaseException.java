package io.github.ticketinggo.fence;

/** The holder has no lease left, whether or not a successor has reached the database. */
public final class ExpiredLeaseException extends StaleTokenException {
    private static final long serialVersionUID = 1L;

    /** Creates an exception with a message. */
    public ExpiredLeaseException(String message) {
        super(message);
    }
}
