package io.github.ticketinggo;

import java.time.Duration;
import java.util.Collection;
import java.util.Map;
import java.util.Optional;

/**
 * A client of Ticketing. One instance serves all threads.
 *
 * <pre>{@code
 * Ticketing ticketing = Ticketing.at("node1:5290,node2:5290").token(secret).build();
 * try (Hold seats = ticketing.lock(List.of("seat-12", "seat-13"), Duration.ofSeconds(3))) {
 *     System.out.println("holding " + seats.keys() + " with token " + seats.token());
 * }
 * }</pre>
 *
 * <p>A lock belongs to this process and is renewed until it is closed. A {@link Reservation} belongs to no process and lasts for
 * its lease, which suits a cart or a place in line. {@link io.github.ticketinggo.fence.Fence} shows how to sell a seat under either.
 *
 * <p>Calls fail with a {@link TicketingException}, and with {@link IllegalStateException} once the client is closed. A call that
 * does not declare {@link InterruptedException} reports an interrupt as {@link IndeterminateException}, and keeps the flag set.
 */
public interface Ticketing extends AutoCloseable {
    /** Starts to configure a client for a comma-separated list of addresses, each {@code HOST:PORT} or a URL. */
    static TicketingBuilder at(String addresses) {
        return new TicketingBuilder(addresses);
    }

    /** Locks one key, as {@link #lock(Request, Duration)} does. */
    default Hold lock(String key, Duration waitFor) throws InterruptedException {
        return lock(Request.keys(key), waitFor);
    }

    /** Locks all of the keys or none, as {@link #lock(Request, Duration)} does. */
    default Hold lock(Collection<String> keys, Duration waitFor) throws InterruptedException {
        return lock(Request.keys(keys), waitFor);
    }

    /**
     * Waits in FIFO order for keys or a permit, and renews the lease until the hold is closed. If the call fails, it leaves
     * nothing behind on the server. It returns within a second of a timeout or an interrupt.
     *
     * <p>A thread may lock keys again that it already has in one hold, and must close each result. Permits are not reentrant.
     *
     * @param waitFor how long to queue; with zero, the call neither queues nor waits for the end of an outage: it tries each address
     *     once and the first once more, for at most 3.5 s in all
     * @throws UnavailableException if there was no grant in time; see {@link WaitTimeoutException#outage}
     * @throws WaitTooLongException at once, if the wait would exceed {@link Request#maxWait}
     * @throws LeaseLostException if the thread already has the keys, but their lease is lost
     * @throws NotFoundException if the reservation ended before the call could return it, for example in an outage
     * @throws InvalidRequestException if the thread already has only some of the keys, or the request is a {@link Request#pick}
     */
    Hold lock(Request request, Duration waitFor) throws InterruptedException;

    /** Like {@link #lock(String, Duration)}, but returns nothing if there was no grant in time. */
    default Optional<Hold> tryLock(String key, Duration waitFor) throws InterruptedException {
        return tryLock(Request.keys(key), waitFor);
    }

    /** Like {@link #lock(Collection, Duration)}, but returns nothing if there was no grant in time. */
    default Optional<Hold> tryLock(Collection<String> keys, Duration waitFor) throws InterruptedException {
        return tryLock(Request.keys(keys), waitFor);
    }

    /** Like {@link #lock(Request, Duration)}, but returns nothing if there was no grant in time, or the wait would be too long. */
    default Optional<Hold> tryLock(Request request, Duration waitFor) throws InterruptedException {
        try {
            return Optional.of(lock(request, waitFor));
        } catch (UnavailableException e) {
            return Optional.empty();
        }
    }

    /**
     * Creates a reservation and returns without waiting for the grant. While the ID exists, the same request returns the same
     * reservation. After an {@link IndeterminateException} it may exist, so use an ID that the buyer's next request finds again.
     *
     * @param id 1 to 128 printable ASCII characters without space or {@code /}, and not {@code .} or {@code ..}
     * @throws UnavailableException if the request does not queue and cannot be granted
     * @throws WaitTooLongException if the wait would exceed {@link Request#maxWait}
     * @throws ConflictException if the ID is in use for a different request, or {@link Reservation#change} has given the cart other keys
     */
    Reservation create(String id, Request request);

    /** Reads a reservation, if it exists. This neither keeps a waiter alive nor claims an offer; {@link Reservation#poll} does. */
    Optional<Reservation> get(String id);

    /** Returns the state of any number of keys. The result may be stale. For keys that are read repeatedly, use {@link #seatMap}. */
    Map<String, KeyState> lookup(Collection<String> keys);

    /** Returns a map of any number of seats, in the order of the keys. It copies them, and sends nothing yet. */
    SeatMap seatMap(Collection<String> keys);

    /**
     * Reads a semaphore. The result may be stale.
     *
     * @throws UnknownSemaphoreException if it has not been created
     */
    SemaphoreStatus semaphore(String name);

    /** Like {@link #semaphore}, with the operator's message and the other details. */
    SemaphoreDetails semaphoreDetails(String name);

    /**
     * Fails all waits, reports open holds as lost, and releases both. It waits up to 5 s for those releases, and then stops all
     * background work. Reservations from {@link #create} stay.
     */
    @Override
    void close();

    /**
     * Like {@link #close}, but releases no hold under another thread, whose code may still run. It reports them as lost, and waits
     * for them to be closed: up to 5 s, and at most half of the lease that any open one had left. The others expire, unless they are
     * closed later. Spring calls this when its context closes.
     */
    void abandon();
}
