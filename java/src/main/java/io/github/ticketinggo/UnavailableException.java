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

    /** Describes the refusal of a creation or a change with this body. The server's own advice is for callers who write JSON. */
    static UnavailableException refused(Operation operation, Fields request, List<String> taken) {
        if (request.integer("pick").isPresent()) {
            return new UnavailableException("no list has " + request.integer("pick").getAsInt() + " consecutive available keys", taken);
        }
        String keys = taken.isEmpty() ? "one of the keys " + Json.write(request.texts("keys")) : "the keys " + Json.write(taken);
        String problem = request.text("semaphore")
                .map(name -> "no permit of " + Json.write(name) + " is available")
                .orElse("others hold or wait for " + keys);
        String advice = operation == Operation.CHANGE
                ? "the cart is unchanged, so choose other keys"
                : "to wait in line, give lock a time to wait, or use Request.queue(true)";
        return new UnavailableException(problem + "; " + advice, taken);
    }

    /** Returns the taken keys. After a timeout these are all the requested ones, and for a semaphore or a pick there are none. */
    public final List<String> keys() {
        return List.of(keys);
    }
}
