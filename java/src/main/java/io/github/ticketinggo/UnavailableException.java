package io.github.ticketinggo;

import java.time.Duration;
import java.util.List;
import org.jspecify.annotations.Nullable;

/** The keys or the permit could not be granted, because others have them or are ahead in the queue. */
public class UnavailableException extends TicketingException {
    private static final long serialVersionUID = 1L;

    private final String[] keys;

    /** Creates an exception that names the keys. */
    public UnavailableException(String message, List<String> keys) {
        this(message, keys, null, null);
    }

    UnavailableException(String message, List<String> keys, @Nullable Throwable cause, @Nullable Duration retryAfter) {
        super(message, cause, retryAfter);
        this.keys = keys.toArray(String[]::new);
    }

    /** Returns the taken keys. After a timeout these are all the requested ones, and for a semaphore or a pick there are none. */
    public final List<String> keys() {
        return List.of(keys);
    }
}
