package io.github.ticketinggo;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatExceptionOfType;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Gatherers;
import java.util.stream.IntStream;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

/** What the daemon and the in-memory double must both do with seat maps and picks. */
abstract class SeatsContract {
    static final Duration LONG = Duration.ofMinutes(15);

    Ticketing ticketing;
    TicketingAdmin admin;
    /** Keeps the keys and IDs of one test apart from those of the others. */
    final String event = UUID.randomUUID().toString().substring(0, 8);
    final String ann = event + "-ann";

    @AfterEach
    void closeClients() {
        ticketing.close();
        admin.close();
    }

    /** Returns the seats from the first number up to, but without, the second. */
    List<String> seats(int from, int to) {
        return IntStream.range(from, to).mapToObj(number -> "%s-%05d".formatted(event, number)).toList();
    }

    static List<List<String>> rows(List<String> seats, int length) {
        return seats.stream().gather(Gatherers.windowFixed(length)).toList();
    }

    Reservation take(List<String> keys) {
        return ticketing.create(UUID.randomUUID().toString(), Request.keys(keys).lease(LONG));
    }

    @Test
    void aMapFollowsHoldersAndWaiters() {
        List<String> keys = new ArrayList<>(seats(0, 3));
        keys.add(keys.getFirst());
        SeatMap hall = ticketing.seatMap(keys);
        keys.clear();
        assertThat(hall.states()).isEqualTo("ffff");
        Reservation cart = take(seats(0, 1));
        Reservation waiter = ticketing.create(ann, Request.keys(seats(0, 2)).queue(true));
        assertThat(hall.states()).isEqualTo("hqfh");
        waiter.end();
        cart.end();
        assertThat(hall.states()).isEqualTo("ffff");
        assertThat(ticketing.seatMap(List.of()).states()).isEmpty();
    }

    @Test
    void aRawPickTakesTheFirstRunAndOvertakesNoWaiter() {
        take(seats(0, 1));
        ticketing.create(event, Request.keys(seats(0, 2)).queue(true));
        List<List<String>> from = List.of(List.of(), seats(0, 3), seats(3, 6).reversed());
        Reservation cart = ticketing.create(ann, Request.pick(2, from).lease(LONG));
        assertThat(cart.keys()).isEqualTo(seats(4, 6));
        assertThatExceptionOfType(UnavailableException.class)
                .isThrownBy(() -> ticketing.create(event + "-bob", Request.pick(2, from)))
                .withMessage("no list has 2 consecutive available keys")
                .satisfies(e -> assertThat(e.keys()).isEmpty());
    }

    @Test
    void aRawPickSkipsPermits() {
        admin.setSemaphore(event, new Controls().capacity(1));
        Request request = Request.pick(1, List.of(List.of(event + "#0", event + "#a")));
        assertThat(ticketing.create(ann, request).keys()).containsExactly(event + "#a");
    }

    @Test
    void aRepeatedRawPickReturnsTheCartWhileItsKeysAreARun() {
        Request request = Request.pick(2, List.of(seats(0, 4))).lease(LONG);
        Reservation cart = ticketing.create(ann, request);
        assertThat(ticketing.create(ann, Request.keys(seats(0, 2)).lease(LONG)).serial()).isEqualTo(cart.serial());
        assertThatThrownBy(() -> ticketing.create(ann, request.lease(LONG.plusSeconds(1)))).isInstanceOf(ConflictException.class);
        cart.change(seats(2, 4));
        assertThat(ticketing.create(ann, request).token()).isEqualTo(cart.token());
        cart.change(seats(3, 5));
        assertThatThrownBy(() -> ticketing.create(ann, request)).isInstanceOf(ConflictException.class);
    }

    @Test
    void invalidPicksHoldNothing() {
        List<List<String>> from = List.of(seats(0, 20));
        SeatMap hall = ticketing.seatMap(seats(0, 20));
        List<ThrowingCallable> calls = List.of(
                () -> Request.pick(0, from),
                () -> Request.pick(17, from),
                () -> Request.pick(1, List.of()),
                () -> Request.pick(1, List.of(seats(0, 1000), seats(0, 1))),
                () -> Request.pick(1, List.of(List.of("a b"))),
                () -> Request.pick(1, from).maxWait(LONG),
                () -> ticketing.create(ann, Request.pick(1, from).queue(true)),
                () -> ticketing.create(ann, Request.pick(1, List.of(List.of(ann, ann)))),
                () -> ticketing.lock(Request.pick(1, from), Duration.ZERO),
                () -> ticketing.seatMap(List.of("")),
                () -> hall.pick(ann, 17, from, Set::of, LONG),
                () -> hall.pick(ann, 1, List.of(seats(0, 20), seats(20, 21)), Set::of, LONG));
        assertThat(calls).allSatisfy(call -> assertThatThrownBy(call).isInstanceOf(InvalidRequestException.class));
        assertThat(hall.states()).isEqualTo("f".repeat(20));
    }

    @Test
    void theBestSeatsAreAdjacentFreeAndUnsold() {
        SeatMap hall = ticketing.seatMap(seats(0, 12));
        List<List<String>> rows = rows(seats(0, 12), 4);
        take(seats(2, 3));
        assertThat(hall.pick(ann, 3, rows, () -> seats(5, 6), LONG).keys()).isEqualTo(seats(8, 11));
        assertThatThrownBy(() -> hall.pick(event, 3, rows, () -> seats(5, 6), LONG)).isInstanceOf(UnavailableException.class);
        assertThat(hall.states()).isEqualTo("ffhfffffhhhf");
    }

    @Test
    void aRowThatChangesBetweenPicksIsReadAgain() {
        SeatMap hall = ticketing.seatMap(seats(0, 4));
        List<String> row = new ArrayList<>(seats(0, 2));
        List<List<String>> rows = List.of(row);
        hall.pick(ann, 1, rows, Set::of, LONG);
        row.set(1, seats(3, 4).getFirst());
        assertThat(hall.pick(event, 1, rows, Set::of, LONG).keys()).isEqualTo(seats(3, 4));
    }

    @Test
    void theSoldSeatsAreReadAfterTheMap() {
        SeatMap hall = ticketing.seatMap(seats(0, 4));
        Reservation selling = take(seats(0, 2));
        SeatMap.Sold<RuntimeException> justBeforeTheSale = () -> {
            selling.end();
            return Set.of();
        };
        assertThat(hall.pick(ann, 2, List.of(seats(0, 4)), justBeforeTheSale, LONG).keys()).isEqualTo(seats(2, 4));
    }

    @Test
    void aFailureOfSoldReachesTheCaller() {
        IOException failure = new IOException();
        SeatMap.Sold<IOException> failing = () -> {
            throw failure;
        };
        assertThatThrownBy(() -> ticketing.seatMap(seats(0, 1)).pick(ann, 1, List.of(seats(0, 1)), failing, LONG)).isSameAs(failure);
        assertThat(ticketing.get(ann)).isEmpty();
    }

    @Test
    void aRepeatedCallReturnsItsCartUnlessThatIsSoldOrDiffers() {
        SeatMap hall = ticketing.seatMap(seats(0, 4));
        Reservation cart = hall.pick(ann, 2, List.of(seats(0, 4)), Set::of, LONG);
        for (List<String> row : List.of(seats(0, 4), seats(0, 2))) { // with other candidates, and without any
            assertThat(hall.pick(ann, 2, List.of(row), Set::of, LONG).token()).isEqualTo(cart.token());
            assertThatThrownBy(() -> hall.pick(ann, 2, List.of(row), () -> seats(1, 2), LONG))
                    .isInstanceOf(ConflictException.class)
                    .hasMessageContaining("look for the buyer's order");
            assertThatThrownBy(() -> hall.pick(ann, 1, List.of(row), Set::of, LONG)).isInstanceOf(ConflictException.class);
        }
        assertThatThrownBy(() -> hall.pick(ann, 2, rows(seats(0, 4), 1), Set::of, LONG)).isInstanceOf(ConflictException.class);
        assertThat(hall.states()).isEqualTo("hhff");
    }

    @Test
    void aPickGoesOnIfOthersTakeAllOfItsCandidatesAndMoreSeatsExist() {
        SeatMap hall = ticketing.seatMap(seats(0, 1016));
        AtomicInteger attempts = new AtomicInteger();
        SeatMap.Sold<RuntimeException> overtaken = () -> {
            if (attempts.incrementAndGet() == 1) {
                rows(seats(0, 1000), 16).forEach(this::take);
            }
            return Set.of();
        };
        assertThat(hall.pick(ann, 16, List.of(seats(0, 1016)), overtaken, LONG).keys()).isEqualTo(seats(1000, 1016));
        assertThat(attempts).hasValue(2);
    }

    @Test
    void concurrentBuyersSellOutTheHallWithNoSeatTwice() {
        SeatMap hall = ticketing.seatMap(seats(0, 48));
        List<List<String>> rows = rows(seats(0, 48), 12);
        List<Future<Reservation>> carts = IntStream.range(0, 12)
                .mapToObj(buyer -> Waits.inThread(() -> hall.pick(ann + buyer, 4, rows, Set::of, LONG)))
                .toList();
        assertThat(carts.stream().flatMap(cart -> Waits.result(cart).keys().stream())).containsExactlyInAnyOrderElementsOf(seats(0, 48));
    }

    @Test
    void aRetiredCartOutlivesItsClientWithALongerLease() {
        Reservation cart = ticketing.create(ann, Request.keys(seats(0, 1)).lease(Duration.ofSeconds(20)));
        cart.retire();
        Waits.until(() -> cart.remaining().compareTo(Duration.ofSeconds(20)) > 0);
        ticketing.close();
        cart.retire();
        assertThat(cart.state()).isEqualTo(Reservation.State.HELD);
    }
}
