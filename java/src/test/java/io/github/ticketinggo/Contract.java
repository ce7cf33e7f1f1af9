package io.github.ticketinggo;

import static io.github.ticketinggo.Waits.PATIENCE;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatExceptionOfType;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

/** What the daemon and the in-memory double must both do. */
abstract class Contract {
    private static final Duration LONG = Duration.ofMinutes(15);

    Ticketing ticketing;
    TicketingAdmin admin;
    final String a = "a-" + UUID.randomUUID();
    final String b = "b-" + UUID.randomUUID();
    final String c = "c-" + UUID.randomUUID();
    private final String door = "door/" + UUID.randomUUID();

    /** Ends a lease behind its holder's back. */
    abstract void takeAway(String key, long token) throws Exception;

    /** Lets a lease of one second on the key run out. */
    abstract void letExpire(String key);

    @AfterEach
    void closeClients() {
        ticketing.close();
        admin.close();
    }

    KeyState state(String key) {
        return ticketing.lookup(List.of(key)).get(key);
    }

    private Reservation cart(String... keys) {
        return ticketing.create(UUID.randomUUID().toString(), Request.keys(keys).lease(LONG));
    }

    private Reservation enqueue(Request request) {
        return ticketing.create(UUID.randomUUID().toString(), request.queue(true).lease(LONG));
    }

    void awaitWaiters(String key, int count) {
        Waits.until(() -> {
            Reservation probe = enqueue(Request.keys(key));
            int ahead = probe.ahead().orElse(-1);
            probe.end();
            return ahead == count;
        });
    }

    @Test
    void aLockExcludesOthersUntilItIsClosed() throws Exception {
        long first;
        try (Hold hold = ticketing.lock(List.of(a, b), PATIENCE)) {
            first = hold.token();
            assertThat(hold.keys()).containsExactlyInAnyOrder(a, b);
            assertThat(hold.remaining()).isPositive().isLessThanOrEqualTo(Duration.ofSeconds(30));
            assertThat(Waits.elsewhere(() -> ticketing.tryLock(List.of(b, c), Duration.ZERO))).isEmpty();
            assertThat(state(c)).isEqualTo(KeyState.FREE);
        }
        try (Hold hold = ticketing.lock(b, Duration.ZERO)) {
            assertThat(hold.token()).isGreaterThan(first);
        }
    }

    @Test
    void aTimeoutLeavesTheQueue() {
        cart(a);
        // On a loaded machine, even the creation may get no response within the time.
        assertThatThrownBy(() -> ticketing.lock(List.of(a, b), Duration.ofMillis(300)))
                .isInstanceOfAny(WaitTimeoutException.class, IndeterminateException.class);
        Waits.until(() -> state(b) == KeyState.FREE);
    }

    @Test
    void maxWaitNeedsAPermitAndAPositiveTime() throws Exception {
        assertThatThrownBy(() -> Request.keys(a).maxWait(LONG)).isInstanceOf(InvalidRequestException.class);
        assertThatThrownBy(() -> Request.semaphore(door).maxWait(Duration.ZERO)).isInstanceOf(InvalidRequestException.class);
        admin.setSemaphore(door, new Controls().capacity(1));
        try (Hold permit = ticketing.lock(Request.semaphore(door).maxWait(Duration.ofNanos(1)), PATIENCE)) {
            assertThat(permit.token()).isPositive();
        }
    }

    @Test
    void aWaitingSetBlocksItsFreeKeys() throws Exception {
        Reservation holder = cart(a);
        Reservation waiter = enqueue(Request.keys(a, b));
        assertThat(ticketing.lookup(List.of(a, b, c))).isEqualTo(Map.of(a, KeyState.HELD, b, KeyState.QUEUED, c, KeyState.FREE));
        assertThatThrownBy(() -> cart(b))
                .isInstanceOf(UnavailableException.class)
                .hasMessage("others hold or wait for the keys [\"%s\"]; to wait in line, give lock a time to wait, or use Request.queue(true)", b);
        assertThatThrownBy(waiter::renew).isInstanceOf(NotHeldException.class);
        assertThat(waiter.remaining()).isZero();

        holder.end();
        Waits.until(() -> ticketing.get(waiter.id()).orElseThrow().state() == Reservation.State.OFFERED);
        assertThat(waiter.await(PATIENCE)).isTrue();
        assertThat(waiter.token()).isGreaterThan(holder.token());
    }

    @Test
    void aCreationIsSafeToRepeat() {
        Reservation first = ticketing.create(a, Request.keys(a).lease(LONG));
        assertThat(ticketing.create(a, Request.keys(a).lease(LONG)).token()).isEqualTo(first.token());
        assertThatThrownBy(() -> ticketing.create(a, Request.keys(b).lease(LONG))).isInstanceOf(ConflictException.class);
    }

    @Test
    void aHandleNeverEndsALaterReservation() {
        Reservation first = ticketing.create(a, Request.keys(a));
        ticketing.get(a).orElseThrow().end();
        assertThat(ticketing.get(a)).isEmpty();
        Reservation second = ticketing.create(a, Request.keys(a).lease(LONG));
        first.end();
        assertThat(first.ended()).contains("released");
        assertThat(second.poll()).isEqualTo(Reservation.State.HELD);
    }

    @Test
    void aChangedCartIsNotCreatedAgain() {
        Reservation cart = cart(a);
        cart.change(List.of(b));
        assertThatExceptionOfType(ConflictException.class).isThrownBy(() -> ticketing.create(cart.id(), Request.keys(a).lease(LONG)));
        assertThat(state(b)).isEqualTo(KeyState.HELD);
    }

    @Test
    void aCartChangesWhollyOrNotAtAll() {
        Reservation cart = cart(a);
        Reservation other = cart(c);
        long before = cart.token();
        assertThatExceptionOfType(UnavailableException.class)
                .isThrownBy(() -> cart.change(List.of(b, c)))
                .withMessage("others hold or wait for the keys [\"%s\"]; the cart is unchanged, so choose other keys", c)
                .satisfies(e -> assertThat(e.keys()).containsExactly(c));
        assertThat(cart.keys()).containsExactly(a);

        other.end();
        cart.change(List.of(b, c));
        assertThat(cart.token()).isGreaterThan(before);
        assertThat(ticketing.lookup(List.of(a, b))).isEqualTo(Map.of(a, KeyState.FREE, b, KeyState.HELD));
        long after = cart.token();
        cart.change(List.of(c, b));
        assertThat(cart.token()).isEqualTo(after);
    }

    @Test
    void aReservationExpires() {
        Reservation cart = ticketing.create(a, Request.keys(a).lease(Duration.ofSeconds(1)));
        letExpire(a);
        assertThat(cart.remaining()).isZero();
        assertThatExceptionOfType(NotFoundException.class).isThrownBy(cart::renew).satisfies(e -> assertThat(e.ended()).contains("expired"));
        assertThat(cart.state()).isEqualTo(Reservation.State.ENDED);
    }

    @Test
    void aSemaphoreAdmitsInOrderUpToItsCapacity() throws Exception {
        assertThatThrownBy(() -> ticketing.semaphore(door)).isInstanceOf(UnknownSemaphoreException.class);
        admin.setSemaphore(door, new Controls().capacity(1));
        Hold inside = ticketing.lock(Request.semaphore(door), PATIENCE);
        assertThat(inside.keys()).containsExactly(door + "#0");
        Reservation second = enqueue(Request.semaphore(door));
        Reservation third = enqueue(Request.semaphore(door));
        assertThat(third.semaphore()).contains(door);
        assertThat(ticketing.semaphore(door))
                .isEqualTo(new SemaphoreStatus(SemaphoreStatus.State.OPEN, Optional.empty(), Optional.empty(), 1, 1, 2));
        assertThatThrownBy(() -> admin.deleteSemaphore(door)).isInstanceOf(ConflictException.class);

        inside.close();
        assertThat(second.await(PATIENCE)).isTrue();
        assertThat(third.poll()).isEqualTo(Reservation.State.WAITING);
        assertThatThrownBy(() -> second.change(List.of(a))).isInstanceOf(ConflictException.class);
    }

    @Test
    void aMessageStaysUntilItIsRemoved() {
        admin.setSemaphore(door, new Controls().capacity(1).message("Doors open at 8"));
        admin.setSemaphore(door, new Controls().capacity(2));
        admin.pauseSemaphore(door);
        assertThat(ticketing.semaphoreDetails(door).message()).contains("Doors open at 8");
        admin.setSemaphore(door, new Controls().message(""));
        assertThat(ticketing.semaphoreDetails(door).message()).isEmpty();
    }

    @Test
    void aSemaphoreCanBePausedAndClosed() throws Exception {
        admin.setSemaphore(door, new Controls().capacity(1));
        admin.pauseSemaphore(door);
        Reservation waiter = enqueue(Request.semaphore(door));
        assertThat(waiter.blocked()).contains("paused");
        Future<Hold> lock = Waits.inThread(() -> ticketing.lock(Request.semaphore(door), PATIENCE));
        Waits.until(() -> ticketing.semaphore(door).waiting() == 2);

        admin.closeSemaphore(door, "sold out");
        assertThatExceptionOfType(SemaphoreClosedException.class)
                .isThrownBy(() -> Waits.result(lock))
                .satisfies(e -> assertThat(e.reason()).isEqualTo("sold out"));
        assertThat(ticketing.semaphore(door).waiting()).isEqualTo(1);
        assertThatThrownBy(waiter::poll).isInstanceOf(SemaphoreClosedException.class);

        admin.resumeSemaphore(door);
        assertThat(waiter.await(PATIENCE)).isTrue();
    }

    @Test
    void aLookupTakesAnyNumberOfKeys() {
        cart(a + "-2400");
        Map<String, KeyState> states = ticketing.lookup(IntStream.range(0, 2500).mapToObj(n -> a + "-" + n).toList());
        assertThat(states).hasSize(2500).containsEntry(a + "-2400", KeyState.HELD);
    }

    @Test
    void aLossThatOnlyTheReleaseRevealsIsReported() throws Exception {
        Hold hold = ticketing.lock(a, PATIENCE);
        takeAway(a, hold.token());
        Reservation successor = cart(a);
        assertThatExceptionOfType(LeaseLostException.class).isThrownBy(hold::close).satisfies(e -> assertThat(e.ended()).isPresent());
        hold.close();
        assertThat(successor.poll()).isEqualTo(Reservation.State.HELD);
    }

    @Test
    void anInterruptedThreadReleasesItsLock() throws Exception {
        Hold hold = ticketing.lock(Request.keys(a).lease(LONG), PATIENCE);
        Reservation cart = cart(b);
        Thread.currentThread().interrupt();
        hold.close();
        cart.end();
        assertThat(Thread.interrupted()).isTrue();
        Waits.until(() -> state(a) == KeyState.FREE && state(b) == KeyState.FREE);
    }

    @Test
    void anInterruptedWaiterLeavesTheQueue() {
        cart(a);
        Future<Hold> waiter = Waits.inThread(() -> ticketing.lock(Request.keys(a, b).idle(LONG), LONG));
        Waits.until(() -> state(b) == KeyState.QUEUED);
        waiter.cancel(true);
        Waits.until(() -> state(b) == KeyState.FREE);
    }

    @Test
    void reentryIsCountedPerThread() throws Exception {
        try (Hold outer = ticketing.lock(List.of(a, b), PATIENCE)) {
            try (Hold inner = ticketing.lock(b, Duration.ZERO)) {
                assertThat(inner.token()).isEqualTo(outer.token());
            }
            assertThat(state(b)).isEqualTo(KeyState.HELD);
            assertThatThrownBy(() -> ticketing.lock(List.of(b, c), PATIENCE)).hasMessageContaining("partly overlaps");
            ticketing.lock(c, Duration.ZERO).close();
        }
        assertThat(state(b)).isEqualTo(KeyState.FREE);
    }

    @Test
    void reentryChecksTheLease() throws Exception {
        Hold hold = ticketing.lock(a, PATIENCE);
        CompletableFuture<LeaseLostException> signal = new CompletableFuture<>();
        hold.onLost(signal::complete);
        takeAway(a, hold.token());
        assertThatThrownBy(hold::renew).isInstanceOf(LeaseLostException.class);
        assertThat(Waits.result(signal)).hasMessageContaining(a);
        assertThat(hold.remaining()).isZero();
        assertThatThrownBy(() -> ticketing.lock(a, PATIENCE)).isInstanceOf(LeaseLostException.class);
        assertThatThrownBy(hold::close).isInstanceOf(LeaseLostException.class);
        ticketing.lock(a, PATIENCE).close();
    }

    @Test
    void aDetachedHoldIsNotReenteredAndAnyThreadClosesIt() throws Exception {
        Hold hold = ticketing.lock(a, PATIENCE).detach();
        assertThat(ticketing.tryLock(a, Duration.ZERO)).isEmpty();
        Waits.elsewhere(Executors.callable(hold::close));
        assertThat(state(a)).isEqualTo(KeyState.FREE);
    }

    /** The reservations stand for other processes. A local lock in front would keep the later threads out of the queue. */
    @Test
    void threadsAndOtherProcessesShareOneFifoQueue() throws Exception {
        Reservation blocker = cart(a);
        List<Future<Long>> tokens = new ArrayList<>();
        for (int round = 0; round < 3; round++) {
            tokens.add(Waits.inThread(() -> {
                try (Hold hold = ticketing.lock(Request.keys(a).idle(LONG).claim(LONG), PATIENCE)) {
                    return hold.token();
                }
            }));
            awaitWaiters(a, tokens.size());
            Reservation remote = enqueue(Request.keys(a));
            tokens.add(Waits.inThread(() -> {
                assertThat(remote.await(PATIENCE)).isTrue();
                remote.end();
                return remote.token();
            }));
        }
        blocker.end();
        assertThat(tokens.stream().map(Waits::result).toList()).isSorted();
    }

    @Test
    void keysAreCheckedAndDeduplicated() throws Exception {
        for (String key : List.of("", "row 1", "a\nb", "a\rb", "가".repeat(43), "\uD800", "\uD83C\uDFAB\uDFAB")) {
            assertThatThrownBy(() -> ticketing.lock(key, PATIENCE)).isInstanceOf(InvalidRequestException.class);
        }
        List<String> tooMany = IntStream.range(0, 17).mapToObj(n -> a + n).toList();
        assertThatThrownBy(() -> ticketing.lock(tooMany, PATIENCE)).hasMessageContaining("1 to 16");
        try (Hold hold = ticketing.lock(List.of(a, a, "좌석\"\\😀" + b), PATIENCE)) {
            assertThat(hold.keys()).containsExactlyInAnyOrder(a, "좌석\"\\😀" + b);
        }
        LockKeys keys = new LockKeys(c);
        ticketing.lock(List.of(keys.of("row 1\r\n#0"), keys.of("가".repeat(43))), PATIENCE).close();
    }

    @Test
    void aLeaseHasALimitAndNeverShrinks() {
        assertThatThrownBy(() -> ticketing.lock(Request.keys(a).lease(Duration.ofSeconds(1801)), PATIENCE))
                .isInstanceOf(InvalidRequestException.class);
        Reservation cart = cart(a);
        cart.renew(Duration.ofMillis(1));
        assertThat(ticketing.get(cart.id()).orElseThrow().remaining()).isGreaterThan(Duration.ofMinutes(5));
    }

    @Test
    void closingTheClientEndsHoldsAndWaits() throws Exception {
        Hold hold = ticketing.lock(a, PATIENCE);
        cart(b);
        Future<Hold> waiter = Waits.inThread(() -> ticketing.lock(List.of(b, c), LONG));
        Waits.until(() -> state(c) == KeyState.QUEUED);
        ticketing.close();
        assertThatThrownBy(() -> Waits.result(waiter)).hasMessageContaining("closed");
        assertThatThrownBy(hold::close).isInstanceOf(LeaseLostException.class);
        assertThatThrownBy(() -> ticketing.lock(c, PATIENCE)).isInstanceOf(IllegalStateException.class);
    }
}
