package io.github.ticketinggo;

import java.util.List;

/** A lock was queued, but was not granted in time. It has left the queue. */
public final class WaitTimeoutException extends UnavailableException {
    private static final long serialVersionUID = 1L;

    /** Creates an exception that names the requested keys. */
    public WaitTimeoutException(String message, List<String> keys) {
        super(message, keys);
    }
}
