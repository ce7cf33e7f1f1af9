package io.github.ticketinggo.spring;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.github.ticketinggo.CurrentHolds;
import io.github.ticketinggo.InMemoryTicketing;
import io.github.ticketinggo.KeyState;
import io.github.ticketinggo.LeaseLostException;
import io.github.ticketinggo.LockKeys;
import io.github.ticketinggo.Request;
import io.github.ticketinggo.Reservation;
import io.github.ticketinggo.Waits;
import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.time.Duration;
import java.util.ConcurrentModificationException;
import java.util.List;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.Lock;
import org.junit.jupiter.api.Test;
import org.springframework.integration.support.leader.LockRegistryLeaderInitiator;
import org.springframework.integration.support.locks.RenewableLockRegistry;

@SuppressWarnings("LockNotBeforeTry") // unlock is under test
class LockRegistryTest {
    private final InMemoryTicketing ticketing = new InMemoryTicketing();
    private final TicketingLockRegistry registry = new TicketingLockRegistry(ticketing, new LockKeys(""));

    private KeyState state(String key) {
        return ticketing.lookup(List.of(key)).get(key);
    }

    @Test
    void aLockIsReentrantAndBelongsToItsThread() throws Exception {
        registry.obtain("row A").lock();
        assertThat(registry.obtain("row A").tryLock(-1, TimeUnit.SECONDS)).isTrue();
        assertThat(Waits.elsewhere(() -> registry.obtain("row A").tryLock(1, TimeUnit.MILLISECONDS))).isFalse();
        assertThatThrownBy(() -> Waits.elsewhere(Executors.callable(registry.obtain("row A")::unlock))).hasMessageContaining("does not hold");
        registry.obtain("row A").unlock();
        assertThat(state("row%20A")).isEqualTo(KeyState.HELD);
        registry.obtain("row A").unlock();
        assertThat(state("row%20A")).isEqualTo(KeyState.FREE);
        assertThat(CurrentHolds.all()).isEmpty();
    }

    @Test
    void onlyANameHasALock() {
        assertThatThrownBy(() -> registry.obtain(new Object())).hasMessageContaining("is no name");
        assertThatThrownBy(() -> registry.obtain(List.of(1, 2))).hasMessageContaining("is no name");
    }

    @Test
    void lockIgnoresAnInterruptAndKeepsTheFlag() {
        Lock lock = registry.obtain("a");
        Thread.currentThread().interrupt();
        lock.lock();
        lock.unlock();
        assertThatThrownBy(lock::lockInterruptibly).isInstanceOf(InterruptedException.class);
        assertThat(state("a")).isEqualTo(KeyState.FREE);
    }

    @Test
    void unlockingALostLockFails() throws Exception {
        Lock lock = registry.obtain("a");
        lock.lock();
        ticketing.expire("a");
        assertThatThrownBy(() -> registry.renewLock("a")).isInstanceOf(LeaseLostException.class);
        assertThatThrownBy(lock::unlock).isInstanceOf(ConcurrentModificationException.class);
        registry.executeLocked("a", () -> assertThat(state("a")).isEqualTo(KeyState.HELD));
    }

    @Test
    void everyMethodOfThisSpringIntegrationIsImplemented() throws Exception {
        for (Method declared : RenewableLockRegistry.class.getMethods()) {
            Method implemented = TicketingLockRegistry.class.getMethod(declared.getName(), declared.getParameterTypes());
            assertThat(Modifier.isAbstract(implemented.getModifiers())).as(declared.toString()).isFalse();
        }
        registry.executeLocked("a", () -> {
            registry.renewLock("a", Duration.ofMinutes(5));
            assertThat(CurrentHolds.innermost().remaining()).isEqualTo(Duration.ofMinutes(5));
        });
    }

    @Test
    void aLeaderStepsDownAfterALostLease() {
        LockRegistryLeaderInitiator initiator = new LockRegistryLeaderInitiator(registry);
        initiator.setHeartBeatMillis(10);
        initiator.start();
        try {
            Waits.until(initiator.getContext()::isLeader);
            Reservation rival = ticketing.create("rival", Request.keys("leader").queue(true));
            ticketing.expire("leader");
            assertThat(rival.poll()).isEqualTo(Reservation.State.HELD);
            ticketing.advance(Duration.ofSeconds(10));
            Waits.until(() -> !initiator.getContext().isLeader());
            rival.end();
            Waits.until(initiator.getContext()::isLeader);
        } finally {
            initiator.stop();
            ticketing.close();
        }
    }
}
