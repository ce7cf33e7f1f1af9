package io.github.ticketinggo;

import java.time.Duration;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import org.jspecify.annotations.Nullable;

/** Repeats a {@link WaitTooLongException} for a moment, so that most of a crowd costs no request. */
final class Refusals {
    /** Divides {@link Request#maxWait} into the time for which a refusal is repeated. The queue barely shrinks meanwhile. */
    private static final int SHARE = 10;
    /** Bounds that time, because an operator may open the semaphore at any moment. */
    private static final Duration MAX_TIME = Duration.ofSeconds(1);
    /** Keeps a caller that retries at once from starving other virtual threads. */
    private static final long PAUSE_MILLIS = 1;

    private record Refusal(String message, @Nullable Duration retryAfter, Duration maxWait, Deadline expiry) {}

    private final boolean enabled;
    /** By semaphore. */
    private final Map<String, Refusal> latest = new ConcurrentHashMap<>();

    Refusals(boolean enabled) {
        this.enabled = enabled;
    }

    /** Throws if a recent request was refused that would have waited as long. */
    void recall(Request request) throws InterruptedException {
        Duration maxWait = request.waitLimit();
        if (maxWait == null) {
            return;
        }
        Refusal last = latest.get(semaphore(request));
        if (last != null && maxWait.compareTo(last.maxWait()) <= 0 && !last.expiry().passed()) {
            Thread.sleep(PAUSE_MILLIS);
            throw new WaitTooLongException(last.message(), last.retryAfter());
        }
    }

    void remember(Request request, WaitTooLongException refusal) {
        Duration maxWait = request.waitLimit();
        if (!enabled || maxWait == null) {
            return;
        }
        Duration lasts = Durations.min(maxWait.dividedBy(SHARE), MAX_TIME);
        String message = String.valueOf(refusal.getMessage());
        latest.values().removeIf(old -> old.expiry().passed());
        latest.put(semaphore(request), new Refusal(message, refusal.retryAfter().orElse(null), maxWait, Deadline.after(lasts)));
    }

    private static String semaphore(Request request) {
        return request.fields().text("semaphore").orElseThrow();
    }
}
