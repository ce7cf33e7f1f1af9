package io.github.ticketinggo;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class DepartureTest {
    private static Call adjusted(Duration waitFor, Duration longPoll) {
        Call poll = new Call(Operation.WAIT, "a").longPoll(longPoll);
        new Departure(Deadline.after(waitFor)).adjust(poll);
        return poll;
    }

    /** A stall shortens the poll, so a round may be repeated. */
    @ParameterizedTest
    @CsvSource({"PT0.5S, PT0.5S", "PT1.25S, PT1S", "PT20S, PT20S"})
    void theLastPollEndsAtTheDeadline(Duration waitFor, Duration usual) {
        Waits.until(() -> {
            Call poll = adjusted(waitFor, usual);
            return poll.leave && poll.longPoll.equals(waitFor.minusMillis(1)); // it is rounded down
        });
    }

    @ParameterizedTest
    @CsvSource({"PT1H, PT1S", "PT1S, PT0S", "PT0.001S, PT0.001S"})
    void otherPollsStayAsTheyAre(Duration waitFor, Duration usual) {
        Call poll = adjusted(waitFor, usual);
        assertThat(poll.leave).isFalse();
        assertThat(poll.longPoll).isEqualTo(usual);
    }

    @Test
    void neitherARemovalNorAnEarlyEndingIsTheDeparture() {
        Departure due = new Departure(Deadline.after(Duration.ZERO));
        assertThat(due.explains(new NotFoundException("gone", "released"))).isTrue();
        assertThat(due.explains(new NotFoundException("gone", "removed"))).isFalse();
        assertThat(new Departure(Deadline.never()).explains(new NotFoundException("gone", "released"))).isFalse();
    }
}
