package io.github.ticketinggo;

import java.time.Duration;

/** Carries calls to a server: over HTTP, or to the in-memory double. */
interface Transport {
    /**
     * Sends a call until a server decides it.
     *
     * @throws TicketingException if the server rejects it, or if its outcome stays unknown
     * @throws IllegalStateException if the transport no longer accepts it
     */
    Reply exchange(Call call) throws InterruptedException;

    /** Like {@link #exchange}, for calls that do not declare an interrupt. */
    default Reply call(Call call) {
        try {
            return exchange(call);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw IndeterminateException.interrupted(e);
        }
    }

    /** Returns how long a call is retried. */
    Duration retryFor();

    /** Returns a key as the server knows it. */
    default String serverKey(String key) {
        return key;
    }

    /** Fails all current and future calls, except those that end a reservation. */
    void acceptOnlyReleases();

    /** Fails all current and future calls. */
    void close();

    static IllegalStateException closedError() {
        return new IllegalStateException("the Ticketing client is closed");
    }
}
