package io.github.ticketinggo;

import java.time.Duration;
import java.util.Collection;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;

/** One call of {@link SeatMap#pick}. */
final class BestSeats {
    private final Client client;
    private final Transport transport;
    private final String id;
    private final int count;
    private final SeatIndex.Rows rows;
    private final Duration lease;

    BestSeats(Client client, Transport transport, String id, int count, SeatIndex.Rows rows, Duration lease) {
        this.client = client;
        this.transport = transport;
        this.id = Names.checkId(id);
        this.count = Names.checkPickSize(count);
        this.rows = rows;
        this.lease = Durations.requirePositive("lease", lease);
    }

    <E extends Exception> Reservation take(SeatMap map, SeatMap.Sold<E> sales) throws E {
        Deadline retries = Deadline.after(transport.retryFor());
        while (true) {
            // In the other order, a seat that is sold and released between the two reads would look available.
            String states = map.states();
            Set<String> sold = asSet(sales.read());
            Candidates candidates = Candidates.of(rows, count, states, sold);
            if (candidates.lists().isEmpty()) {
                return earlierCart(sold).orElseThrow(() -> new UnavailableException("no row has " + count + " adjacent free seats", List.of()));
            }
            try {
                return client.create(id, Request.checkedPick(count, candidates.lists()).lease(lease));
            } catch (UnavailableException e) {
                if (!candidates.cutOff() || retries.passed()) {
                    throw e;
                }
            } catch (ConflictException e) {
                Optional<Reservation> earlier = earlierCart(sold);
                if (earlier.isPresent()) {
                    return earlier.get();
                }
                if (retries.passed()) {
                    throw e;
                }
            }
        }
    }

    /** Returns the cart of an earlier call. Its seats show as held, so they are never among the candidates. */
    private Optional<Reservation> earlierCart(Set<String> sold) {
        Optional<Reservation> found = client.get(id);
        if (found.isPresent() && !fits(found.get(), sold)) {
            throw new ConflictException(
                    "this ID has other seats, or sold ones; look for the buyer's order first, because it may already have them");
        }
        return found;
    }

    private boolean fits(Reservation cart, Set<String> sold) {
        List<String> seats = cart.keys();
        return cart.state() == Reservation.State.HELD
                && Candidates.isRun(rows.seats(), count, seats)
                && seats.stream().noneMatch(sold::contains)
                && seats.stream().map(transport::serverKey).toList().equals(cart.serverKeys()); // its creator may have had no prefix
    }

    private static Set<String> asSet(Collection<String> seats) {
        return seats instanceof Set<String> set ? set : new HashSet<>(seats);
    }
}
