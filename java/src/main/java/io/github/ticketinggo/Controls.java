package io.github.ticketinggo;

import java.time.Instant;
import java.util.LinkedHashMap;
import java.util.Map;

/** Settings of a semaphore, for {@link TicketingAdmin#setSemaphore}. Those that are not named keep their values. Immutable. */
public final class Controls {
    private final Map<String, Object> body;

    /** Creates controls that change nothing. */
    public Controls() {
        this(Map.of());
    }

    private Controls(Map<String, Object> body) {
        this.body = body;
    }

    /** Limits held and offered permits. Lowering it evicts no one. */
    public Controls capacity(int permits) {
        return with("capacity", permits);
    }

    /** Limits grants, as in {@code 50/s} or {@code 600/m}. {@code unlimited} removes the limit. */
    public Controls rate(String rate) {
        return with("rate", rate);
    }

    /** Queues buyers until this time on the leader's clock. */
    public Controls openAt(Instant time) {
        return with("open_at", time.toString());
    }

    /** Opens the semaphore immediately. */
    public Controls openNow() {
        return with("open_at", "now");
    }

    /** Sets whether those who arrive before the opening are served in random order. */
    public Controls shuffle(boolean shuffle) {
        return with("shuffle", shuffle);
    }

    /** Sets the text for those who wait. An empty one removes it. */
    public Controls message(String message) {
        return with("message", message);
    }

    Map<String, Object> body() {
        return body;
    }

    private Controls with(String field, Object value) {
        Map<String, Object> changed = new LinkedHashMap<>(body);
        changed.put(field, value);
        return new Controls(changed);
    }
}
