package io.github.ticketinggo;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

class InMemorySeatsTest extends SeatsContract {
    private static final Duration SECOND = Duration.ofSeconds(1);

    private final InMemoryTicketing memory = new InMemoryTicketing();

    @BeforeEach
    void open() {
        ticketing = memory;
        admin = memory.admin();
    }

    /** Returns no sold seats. The creation is the request that follows its call. */
    private SeatMap.Sold<RuntimeException> failFirstCreation(TicketingException failure) {
        AtomicInteger attempts = new AtomicInteger();
        return () -> {
            if (attempts.incrementAndGet() == 1) {
                memory.failNext(failure);
            }
            return Set.of();
        };
    }

    @Test
    void aRetiredCartIsReleasedAfterThirtySeconds() {
        SeatMap hall = memory.seatMap(seats(0, 1));
        Reservation cart = take(seats(0, 1));
        cart.retire();
        memory.advance(Duration.ofSeconds(29));
        assertThat(hall.states()).isEqualTo("h");
        memory.advance(SECOND);
        assertThat(hall.states()).isEqualTo("f");
        assertThat(cart.ended()).contains("released");
    }

    @Test
    void aRenewalThatFailsIsRepeatedInTheBackground() {
        Reservation cart = memory.create(ann, Request.keys(seats(0, 1)).lease(SECOND));
        memory.failNext();
        cart.retire();
        memory.advance(Duration.ofSeconds(29));
        assertThat(memory.get(ann)).isPresent();
    }

    @Test
    void aRetirementSparesALaterCartWithItsId() {
        memory.create(ann, Request.keys(seats(0, 1)).lease(LONG)).retire();
        memory.expire(seats(0, 1).getFirst());
        memory.create(ann, Request.keys(seats(1, 2)).lease(LONG));
        memory.advance(Retirements.KEEP);
        assertThat(memory.get(ann)).isPresent();
    }

    @Test
    void anInterruptedThreadRetiresAndKeepsItsFlag() {
        Reservation cart = memory.create(ann, Request.keys(seats(0, 1)).lease(SECOND));
        Thread.currentThread().interrupt();
        cart.retire();
        assertThat(Thread.interrupted()).isTrue();
        memory.advance(Duration.ofSeconds(29));
        assertThat(memory.get(ann)).isPresent();
    }

    @Test
    void aPickIsRepeatedAfterAConflictWithACartThatHasEndedSince() {
        SeatMap.Sold<RuntimeException> sold = failFirstCreation(new ConflictException("the ID is in use"));
        assertThat(memory.seatMap(seats(0, 1)).pick(ann, 1, List.of(seats(0, 1)), sold, LONG).keys()).isEqualTo(seats(0, 1));
    }

    @Test
    void aPickWhoseListsWereCompleteIsNotRepeated() {
        SeatMap.Sold<RuntimeException> sold = failFirstCreation(new UnavailableException("injected", List.of()));
        SeatMap hall = memory.seatMap(seats(0, 1000));
        assertThatThrownBy(() -> hall.pick(ann, 4, rows(seats(0, 1000), 40), sold, LONG)).hasMessage("injected");
    }

    @Test
    void aPieceThatIsCutKeepsAWholeRunOrIsDropped() {
        List<String> seats = seats(0, 1010);
        String free = "f".repeat(seats.size());
        SeatIndex.Rows rows = new SeatIndex(seats).locate(List.of(seats(0, 997), seats(997, 1010)));
        assertThat(Candidates.of(rows, 3, free, Set.of())).isEqualTo(new Candidates(List.of(seats(0, 997), seats(997, 1000)), true));
        assertThat(Candidates.of(rows, 4, free, Set.of())).isEqualTo(new Candidates(List.of(seats(0, 997)), true));
    }
}
