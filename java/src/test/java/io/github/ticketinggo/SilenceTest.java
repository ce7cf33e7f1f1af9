package io.github.ticketinggo;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;

class SilenceTest {
    private final Silence silence = new Silence();
    private final long startNanos = System.nanoTime();

    private long at(long millis) {
        return startNanos + TimeUnit.MILLISECONDS.toNanos(millis);
    }

    @Test
    void aLongPollThatIsNotDueProvesNothing() {
        assertThat(silence.abandon(at(30_000), at(20_000))).isFalse();
        assertThat(silence.abandon(at(40_000), at(31_000))).isFalse();
    }

    @Test
    void shortAttemptsAddUpUntilAResponseArrives() {
        assertThat(silence.abandon(at(10), at(70))).isFalse();
        assertThat(silence.abandon(at(70), at(130))).isTrue();
        silence.hear(at(140));
        assertThat(silence.abandon(at(150), at(210))).isFalse();
    }

    @Test
    void aResponseToAnotherCallerClearsTheServer() {
        silence.hear(at(20));
        assertThat(silence.abandon(at(10), at(5000))).isFalse();
    }
}
