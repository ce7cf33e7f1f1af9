package io.github.ticketinggo.fence;

/** A transaction of a {@link Fence#once} holder has already committed, so the work is done. */
public final class RepeatedTokenException extends StaleTokenException {
    private static final long serialVersionUID = 1L;

    /** Creates an exception with a message. */
    public RepeatedTokenException(String message) {
        super(message);
    }
}
