package io.github.ticketinggo;

import java.time.Duration;
import org.jspecify.annotations.Nullable;

/**
 * A successful response.
 *
 * @param ended why a deleted reservation is gone, if the server knows
 * @param sent when the last attempt began
 * @param took how long the last attempt took
 * @param retried whether there was an earlier attempt
 */
record Reply(Fields body, @Nullable String ended, LeaseClock.Moment sent, Duration took, boolean retried) {
    Duration expiresIn() {
        return body.duration("expires_in_seconds").orElse(Duration.ZERO);
    }
}
