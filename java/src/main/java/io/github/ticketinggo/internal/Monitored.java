package io.github.ticketinggo.internal;

import io.github.ticketinggo.ObservedCall;
import java.util.function.Consumer;
import java.util.function.Function;

/** What Spring needs to monitor a client that the application has built. */
public interface Monitored {
    /** The ID that a probe reads. No reservation needs to have it. */
    String PROBE_ID = "ticketing-health-check";

    /**
     * Adds an observer. It gets each call's operation beforehand, on the caller's thread, where it must not block. The consumer that it
     * returns gets the finished call on another thread.
     */
    void observe(Function<String, Consumer<ObservedCall>> observer);

    /**
     * Checks that a leader answers and accepts the token, without waiting for the end of an outage. Observers do not see this call.
     *
     * @throws io.github.ticketinggo.TicketingException otherwise
     */
    void probe();
}
