package io.github.ticketinggo;

import java.time.Duration;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/** A request was willing to queue, but got no grant in time. It is not in the queue any more. */
public class WaitTimeoutException extends UnavailableException {
    private static final long serialVersionUID = 1L;

    /** Creates an exception that names the requested keys. */
    public WaitTimeoutException(String message, List<String> keys) {
        super(message, keys);
    }

    WaitTimeoutException(String message, List<String> keys, @Nullable IndeterminateException outage) {
        super(outage == null ? message : message + ": " + outage.getMessage(), keys, outage, null);
    }

    WaitTimeoutException(String message, @Nullable Duration retryAfter) {
        super(message, List.of(), null, retryAfter);
    }

    /** Returns the cause if the servers had stopped responding when the wait ended. The keys may then be free. */
    public Optional<IndeterminateException> outage() {
        return getCause() instanceof IndeterminateException outage ? Optional.of(outage) : Optional.empty();
    }
}
