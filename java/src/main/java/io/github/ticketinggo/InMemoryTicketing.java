package io.github.ticketinggo;

import java.time.Duration;
import java.util.Collection;
import java.util.Map;
import java.util.Optional;

/**
 * A {@link Ticketing} for tests, which needs no server. It runs the real client against an in-memory lock table, with FIFO queues,
 * tokens, cart changes, seat maps, picks and semaphores.
 *
 * <p>Leases follow a manual clock, which only {@link #advance} moves. The time that a call waits for a grant is real. Waiters never
 * idle out or miss an offer, and semaphores have no rate, opening time or shuffle. It estimates no waits, so to test
 * {@link Request#maxWait}, pass a {@link WaitTooLongException} to {@link #failNext(TicketingException)}.
 */
public final class InMemoryTicketing implements Ticketing {
    private final ManualClock clock = new ManualClock();
    private final MemoryTransport transport = new MemoryTransport(clock);
    private final Client client = new Client(transport, clock, new Refusals(false)); // an injected refusal hits one call

    /** Creates an empty lock table. Its tokens start from the system's clock, so they exceed those of earlier tests. */
    public InMemoryTicketing() {}

    /** Returns the controls of this instance's semaphores. Closing them closes the lock table. */
    public TicketingAdmin admin() {
        return new TicketingAdmin(transport);
    }

    /** Lets time pass. Reservations expire when their lease ends. The calling thread renews open locks, and releases retired carts. */
    public void advance(Duration time) {
        transport.advance(Durations.requirePositive("the time to advance", time));
    }

    /**
     * Ends the lease on a key, as if its holder had stalled, and serves the next waiter. Like a stalled holder, a lock learns of it
     * only at its next renewal (see {@link #advance}) or when it is closed.
     *
     * @throws IllegalStateException if nobody holds the key
     */
    public void expire(String key) {
        transport.expire(key);
    }

    /** Makes the next request fail as in an outage: with an {@link IndeterminateException}, and without effect. */
    public void failNext() {
        failNext(new IndeterminateException("a failure injected by failNext"));
    }

    /** Makes the next request fail with the given exception, and without effect. Polls of waiters are exempt. Failures queue up. */
    public void failNext(TicketingException failure) {
        transport.failNext(failure);
    }

    /** Returns how many locks and reservations are queued for a key, so that a test can wait for another thread to block. */
    public int waiters(String key) {
        return transport.waiters(key);
    }

    @Override
    public Hold lock(Request request, Duration waitFor) throws InterruptedException {
        return client.lock(request, waitFor);
    }

    @Override
    public Reservation create(String id, Request request) {
        return client.create(id, request);
    }

    @Override
    public Optional<Reservation> get(String id) {
        return client.get(id);
    }

    @Override
    public Map<String, KeyState> lookup(Collection<String> keys) {
        return client.lookup(keys);
    }

    @Override
    public SeatMap seatMap(Collection<String> keys) {
        return client.seatMap(keys);
    }

    @Override
    public SemaphoreStatus semaphore(String name) {
        return client.semaphore(name);
    }

    @Override
    public SemaphoreDetails semaphoreDetails(String name) {
        return client.semaphoreDetails(name);
    }

    @Override
    public void close() {
        client.close();
    }

    /** The same as {@link #close}, because no other client can take the keys of this one. */
    @Override
    public void abandon() {
        close();
    }
}
