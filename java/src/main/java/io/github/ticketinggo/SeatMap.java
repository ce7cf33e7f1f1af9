package io.github.ticketinggo;

import java.time.Duration;
import java.util.Collection;
import java.util.List;

/**
 * The seats of a hall, from {@link Ticketing#seatMap}. It is safe for concurrent use. Keep it for the whole sale, because only its
 * first read sends the keys.
 */
public final class SeatMap {
    /**
     * Reads the seats that the shop has sold or blocked.
     *
     * @param <E> what a read may throw
     */
    @FunctionalInterface
    public interface Sold<E extends Exception> {
        /** Returns their keys, as they were at most 10 s ago. A {@link java.util.Set} is not copied, so it suits a cached result. */
        Collection<String> read() throws E;
    }

    private final Client client;
    private final Transport transport;
    private final List<MapPart> parts;
    private final SeatIndex index;

    SeatMap(Client client, Transport transport, Collection<String> keys) {
        List<String> seats = keys.stream().map(Names::checkKey).toList();
        this.client = client;
        this.transport = transport;
        this.parts = MapPart.split(transport, seats);
        this.index = new SeatIndex(seats);
    }

    /**
     * Returns one letter for each key, in their order: {@code f} if it is free, {@code h} if it is held, and {@code q} if it is kept
     * for a waiter. Each letter was true at some moment of the call. A free key can be a sold seat.
     */
    public String states() {
        if (parts.size() == 1) {
            return parts.getFirst().read();
        }
        StringBuilder states = new StringBuilder();
        for (MapPart part : parts) {
            states.append(part.read());
        }
        return states.toString();
    }

    /**
     * Creates a cart of the first {@code count} adjacent seats that are neither taken nor sold. A repeated call returns the same
     * cart, also after an {@link IndeterminateException}. Check in the fenced transaction that its seats are unsold, and end it with
     * {@link Reservation#retire} after the sale.
     *
     * @param id as for {@link Ticketing#create}
     * @param count 1 to 16
     * @param rows lists of adjacent seats, the best first
     * @param sold is called on this thread, after each read of the map
     * @throws UnavailableException if no row has such seats, or others kept taking them for {@link TicketingBuilder#retryFor}
     * @throws ConflictException if the ID has other seats, or sold ones
     * @throws InvalidRequestException if a seat of the rows is not in this map
     */
    public <E extends Exception> Reservation pick(String id, int count, List<? extends List<String>> rows, Sold<E> sold, Duration lease)
            throws E {
        return new BestSeats(client, transport, id, count, index.locate(rows), lease).take(this, sold);
    }
}
