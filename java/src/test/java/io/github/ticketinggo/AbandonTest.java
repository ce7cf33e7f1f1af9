package io.github.ticketinggo;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.time.Duration;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** How long a client waits for the jobs whose leases it no longer renews. That wait is in real time. */
class AbandonTest {
    private static final Duration SHORT_LEASE = Duration.ofSeconds(1);
    /** Just below the wait that long leases get. */
    private static final Duration FULL_WAIT = Duration.ofSeconds(3);

    private final Ticketing ticketing = newClient();

    /** InMemoryTicketing would close its holds. */
    private static Ticketing newClient() {
        ManualClock clock = new ManualClock();
        return new Client(new MemoryTransport(clock), clock, new Refusals(false));
    }

    /** All clients of the JVM share that patience. */
    @BeforeEach
    @AfterEach
    void awaitPatience() {
        Waits.until(() -> ExitDelay.deadline().length().compareTo(FULL_WAIT) > 0);
    }

    private Hold job(String key, Duration lease) {
        return Waits.elsewhere(() -> ticketing.lock(Request.keys(key).lease(lease), Duration.ZERO));
    }

    @Test
    void aShortLeaseEndsTheWaitAndThatOfOtherClients() {
        Ticketing other = newClient();
        Waits.elsewhere(() -> other.lock("long", Duration.ZERO));
        job("short", SHORT_LEASE);
        Deadline fullWait = Deadline.after(FULL_WAIT);
        ticketing.abandon();
        other.abandon();
        assertThat(fullWait.passed()).isFalse();
    }

    @Test
    void aShortLeaseWhoseJobHasEndedLeavesTheOthersTheirTime() {
        Hold brief = job("short", SHORT_LEASE);
        brief.onLost(loss -> assertThatThrownBy(brief::close).isInstanceOf(LeaseLostException.class));
        Hold slow = job("long", Duration.ofMinutes(1));
        Future<?> exit = Waits.inThread(Executors.callable(ticketing::abandon));
        assertThatThrownBy(() -> exit.get(SHORT_LEASE.toMillis(), TimeUnit.MILLISECONDS)).isInstanceOf(TimeoutException.class);
        Waits.until(() -> slow.remaining().isZero());
        assertThatThrownBy(slow::close).isInstanceOf(LeaseLostException.class);
        Waits.result(exit);
    }
}
