package io.github.ticketinggo;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatExceptionOfType;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Future;
import java.util.stream.IntStream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

class InMemoryTicketingTest extends Contract {
    private final InMemoryTicketing memory = new InMemoryTicketing();

    @BeforeEach
    void open() {
        ticketing = memory;
        admin = memory.admin();
    }

    @Override
    void takeAway(String key, long token) {
        memory.expire(key);
    }

    @Override
    void letExpire(String key) {
        memory.advance(Duration.ofSeconds(1));
    }

    @Test
    void aGivenLeaseIsRoundedUpAndRenewed() throws Exception {
        try (Hold hold = memory.lock(Request.keys(a).lease(Duration.ofMillis(1001)), Duration.ZERO)) {
            assertThat(hold.remaining()).isEqualTo(Duration.ofSeconds(2));
            memory.advance(Duration.ofMinutes(10));
            assertThat(state(a)).isEqualTo(KeyState.HELD);
        }
        memory.advance(Duration.ofMinutes(10));
        assertThat(state(a)).isEqualTo(KeyState.FREE);
    }

    @Test
    void aTimeoutNamesTheKeys() {
        memory.create("cart", Request.keys(a));
        assertThatExceptionOfType(WaitTimeoutException.class)
                .isThrownBy(() -> memory.lock(a, Duration.ofMillis(1)))
                .satisfies(e -> assertThat(e.keys()).containsExactly(a));
    }

    @Test
    void aWaitEndsEarlyButItsTimeoutComesAtTheDeadline() {
        memory.create("cart", Request.keys(a));
        Deadline deadline = Deadline.after(Duration.ofMillis(500));
        assertThatThrownBy(() -> memory.lock(a, deadline.length())).isInstanceOf(WaitTimeoutException.class);
        assertThat(deadline.passed()).isTrue();
        assertThat(memory.waiters(a)).isZero();
    }

    @Test
    void theHolderHearsOfFailingRenewalsBeforeItsLeaseEnds() throws Exception {
        Hold hold = memory.lock(a, Duration.ZERO);
        List<LeaseLostException> signals = new ArrayList<>();
        hold.onLost(signals::add);
        IntStream.range(0, 1000).forEach(n -> memory.failNext());
        memory.advance(Duration.ofSeconds(28));
        assertThat(signals).isEmpty();
        memory.advance(Duration.ofMillis(1999));
        assertThat(signals).singleElement().satisfies(e -> assertThat(e).hasCauseInstanceOf(IndeterminateException.class));
    }

    @Test
    void aForcedReleaseIsNoticedWithinTenSeconds() throws Exception {
        Hold hold = memory.lock(Request.keys(a).lease(Duration.ofMinutes(30)), Duration.ZERO);
        memory.expire(a);
        memory.advance(Duration.ofSeconds(10));
        assertThatThrownBy(() -> {
            try (hold) {
                hold.check();
            }
        }).isInstanceOf(LeaseLostException.class);
    }

    @Test
    void aWaiterGetsItsWholeLeaseAfterALongAdvance() {
        memory.create("cart", Request.keys(a));
        Future<Hold> waiter = Waits.inThread(() -> memory.lock(a, Waits.PATIENCE));
        Waits.until(() -> memory.waiters(a) == 1);
        memory.advance(Duration.ofHours(1));
        assertThat(Waits.result(waiter).remaining()).isEqualTo(Duration.ofSeconds(30));
    }

    @Test
    void anInjectedRefusalHitsOneLock() throws Exception {
        admin.setSemaphore("door", new Controls().capacity(1));
        Request permit = Request.semaphore("door").maxWait(Duration.ofDays(1));
        memory.failNext(new WaitTooLongException("long", Duration.ofHours(1)));
        assertThatThrownBy(() -> memory.lock(permit, Waits.PATIENCE)).isInstanceOf(WaitTooLongException.class);
        assertThat(memory.tryLock(permit, Waits.PATIENCE)).isPresent();
    }

    @Test
    void anInjectedFailureHitsOneRequest() throws Exception {
        memory.failNext(new BusyException("full", Duration.ofSeconds(1)));
        assertThatThrownBy(() -> memory.tryLock(a, Duration.ZERO)).isInstanceOf(BusyException.class);
        Hold hold = memory.lock(a, Duration.ZERO);
        memory.failNext();
        hold.close();
        Waits.until(() -> state(a) == KeyState.FREE);
    }
}
