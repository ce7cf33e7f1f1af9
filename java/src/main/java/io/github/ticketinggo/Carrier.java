package io.github.ticketinggo;

/** What carries a call that fits a stream: a stream of the caller's own, a shared one that it has joined, or a single request. */
sealed interface Carrier permits Connection, SharedStream, Carrier.Single {
    /** A probe finds out for the calls that wait whether the server is alive. */
    enum Single implements Carrier { REQUEST, PROBE }
}
