package io.github.ticketinggo;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/** Plays outages in virtual time. */
class PollBackoffTest {
    private static final Duration MINUTE = Duration.ofMinutes(1);
    private static final Duration LONGEST_POLL = Duration.ofSeconds(30);
    private static final Duration DEFAULT_IDLE = Duration.ofMinutes(5);
    private static final int WAITERS = 2_000;

    /** Returns how long after an outage each waiter of a crowd polls again. */
    private static List<Duration> returns(Duration interval, Duration outage) {
        return Stream.generate(() -> returnOf(new PollBackoff(interval, DEFAULT_IDLE), outage)).limit(WAITERS).toList();
    }

    private static Duration returnOf(PollBackoff backoff, Duration outage) {
        TicketingException failure = IndeterminateException.unanswered(new IOException("down"));
        long now = 0;
        while (now < outage.toNanos()) {
            now += Durations.max(HttpTransport.backoff(failure), backoff.pause(now, now)).toNanos();
        }
        return Duration.ofNanos(now).minus(outage);
    }

    @Test
    void aReturningServerMeetsAtMostThreeTimesItsLoad() {
        Duration window = LONGEST_POLL.dividedBy(2);
        long retries = returns(LONGEST_POLL, MINUTE).stream().filter(after -> after.compareTo(window) < 0).count();
        long polls = 2 * retries; // a long poll follows each retry
        assertThat(polls).isBetween(1L, 3L * WAITERS / 2);
    }

    @Test
    void aWaiterNearTheFrontReturnsWithinASecond() {
        Duration second = Duration.ofSeconds(1);
        assertThat(returns(second, MINUTE)).allMatch(after -> after.compareTo(second) <= 0);
    }

    @Test
    void aFailoverAddsNoPause() {
        Duration usualPause = HttpTransport.RETRY_PAUSE.multipliedBy(2);
        assertThat(returns(LONGEST_POLL, Duration.ofMillis(300))).allMatch(after -> after.compareTo(usualPause) <= 0);
    }

    @Test
    void aShortIdleTimePassesBeforeTheBackoffBegins() {
        Duration idle = Duration.ofSeconds(6);
        PollBackoff backoff = new PollBackoff(Duration.ofSeconds(3), idle);
        long idleNanos = idle.toNanos();
        backoff.pause(0, 0);
        assertThat(backoff.pause(idleNanos - 1, idleNanos - 1)).isZero();
        assertThat(backoff.pause(idleNanos, idleNanos)).isBetween(Duration.ofSeconds(1), idle.dividedBy(4));
    }

    @Test
    void theTimeOfAnAttemptCountsAsPause() {
        PollBackoff backoff = new PollBackoff(Duration.ofSeconds(5), DEFAULT_IDLE);
        backoff.pause(0, 0);
        assertThat(backoff.pause(MINUTE.toNanos(), MINUTE.plusSeconds(7).toNanos())).isNegative();
    }
}
