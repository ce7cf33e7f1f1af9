package io.github.ticketinggo;

import java.time.Duration;
import java.util.OptionalLong;

/**
 * Judges a server by the attempts that callers abandon. Callers with short time limits would otherwise never leave a frozen one,
 * because no attempt of theirs times out. All times are of {@link System#nanoTime}.
 */
final class Silence {
    /** How long a server may owe a response to callers who have left. */
    private static final Duration LIMIT = Duration.ofMillis(100);

    private volatile long heardNanos = System.nanoTime();
    /** When the first abandoned attempt was due. It is outdated once a later response has been heard. Guarded by this. */
    private OptionalLong owedNanos = OptionalLong.empty();

    void hear(long nowNanos) {
        heardNanos = nowNanos;
    }

    /** Records an attempt whose caller has left, and reports whether the server counts as silent. */
    synchronized boolean abandon(long dueNanos, long nowNanos) {
        if (nowNanos - dueNanos < 0 || heardNanos - dueNanos > 0) {
            return false;
        }
        if (owedNanos.isEmpty() || heardNanos - owedNanos.getAsLong() > 0 || dueNanos - owedNanos.getAsLong() < 0) {
            owedNanos = OptionalLong.of(dueNanos);
        }
        return nowNanos - owedNanos.getAsLong() > LIMIT.toNanos();
    }
}
