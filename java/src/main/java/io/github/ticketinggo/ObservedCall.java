package io.github.ticketinggo;

import java.time.Duration;
import java.time.Instant;
import org.jspecify.annotations.Nullable;

/**
 * A finished call of the HTTP API, with all its retries. A lock makes several calls, some of them in the background.
 *
 * @param operation {@code create}, {@code wait}, {@code read}, {@code renew}, {@code change}, {@code delete}, {@code lookup},
 *     {@code map} or {@code semaphore}
 * @param result {@code ok}, {@code waiting} if the reservation is still queued, or the server's error code. Without a decision, it is
 *     {@code timeout} if the caller's time ran out, {@code canceled} after an interrupt or a close, {@code unexpected} if the address
 *     does not lead to a trusted Ticketing server, and otherwise {@code indeterminate}.
 * @param member the address of the last attempt, or an empty string if there was none
 * @param id the reservation's ID, or an empty string if the operation has none
 * @param start when the call began
 * @param duration how long it took, including a long poll
 * @param failure what it threw, if anything
 */
public record ObservedCall(
        String operation, String result, String member, String id, Instant start, Duration duration, @Nullable Throwable failure) {
    /** Returns when the call ended. */
    public Instant end() {
        return start.plus(duration);
    }
}
