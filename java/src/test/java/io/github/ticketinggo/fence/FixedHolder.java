package io.github.ticketinggo.fence;

import io.github.ticketinggo.Holder;
import java.time.Duration;
import java.util.List;

/** A holder that believes in its lease, as one does that stalls right after checking it. */
record FixedHolder(List<String> keys, long token, Duration remaining) implements Holder {
    static FixedHolder of(long seat, long token) {
        return new FixedHolder(List.of("seat-" + seat), token, Duration.ofMinutes(10));
    }

    FixedHolder withRemaining(Duration time) {
        return new FixedHolder(keys, token, time);
    }
}
