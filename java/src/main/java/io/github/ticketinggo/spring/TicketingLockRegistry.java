package io.github.ticketinggo.spring;

import io.github.ticketinggo.CurrentHolds;
import io.github.ticketinggo.Hold;
import io.github.ticketinggo.LeaseLostException;
import io.github.ticketinggo.LockKeys;
import io.github.ticketinggo.Request;
import io.github.ticketinggo.Ticketing;
import io.github.ticketinggo.fence.SpringFence;
import java.time.Duration;
import java.time.temporal.ChronoUnit;
import java.util.ArrayDeque;
import java.util.ConcurrentModificationException;
import java.util.Deque;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.Condition;
import java.util.concurrent.locks.Lock;
import org.jspecify.annotations.Nullable;
import org.springframework.integration.support.locks.RenewableLockRegistry;

/**
 * A lock registry for Spring Integration 6 and 7. Its locks are reentrant, fair across processes, and renewed until they are
 * unlocked. {@link SpringFence#guard()} fences a transaction with them.
 *
 * <p>Re-entering or renewing a lock whose lease is lost throws {@link LeaseLostException}, and unlocking it throws
 * {@link ConcurrentModificationException}. The registry keeps no cache, so it needs no expiry.
 */
public final class TicketingLockRegistry implements RenewableLockRegistry {
    private static final Duration FOREVER = ChronoUnit.FOREVER.getDuration();
    private static final LockNames NAMES = new LockNames("the lock registry");

    private record Owned(Thread thread, String key) {}

    private final Ticketing ticketing;
    private final LockKeys lockKeys;
    private final @Nullable Duration lease;
    /** One hold per entry, latest first. Only the owning thread uses its deque. */
    private final Map<Owned, Deque<Hold>> held = new ConcurrentHashMap<>();

    /** Creates a registry whose locks have the server's default lease. */
    public TicketingLockRegistry(Ticketing ticketing, LockKeys lockKeys) {
        this(ticketing, lockKeys, null);
    }

    /** Creates a registry with a lease, which is how long a key stays blocked if this process dies. */
    public TicketingLockRegistry(Ticketing ticketing, LockKeys lockKeys, @Nullable Duration lease) {
        this.ticketing = ticketing;
        this.lockKeys = lockKeys;
        this.lease = lease;
    }

    /** Returns the lock of a name, which is a string, a number, a UUID, an enum constant or a date. */
    @Override
    public Lock obtain(Object lockKey) {
        return new RegistryLock(lockKeys.of(NAMES.of(lockKey)));
    }

    /** Confirms the current thread's lock with the server. */
    @Override
    public void renewLock(Object lockKey) {
        latest(lockKeys.of(NAMES.of(lockKey))).renew();
    }

    /** Extends the current thread's lock to at least the given time from now. Spring Integration 7 declares this method. */
    public void renewLock(Object lockKey, Duration ttl) {
        latest(lockKeys.of(NAMES.of(lockKey))).renew(ttl);
    }

    private Hold latest(String key) {
        return holds(key).getFirst();
    }

    private Deque<Hold> holds(String key) {
        Deque<Hold> holds = held.get(new Owned(Thread.currentThread(), key));
        if (holds == null) {
            throw new IllegalStateException("the current thread does not hold the lock " + key);
        }
        return holds;
    }

    private final class RegistryLock implements Lock {
        private final String key;
        private final Request request;

        RegistryLock(String key) {
            this.key = key;
            this.request = lease == null ? Request.keys(key) : Request.keys(key).lease(lease);
        }

        /** An interrupt does not end the wait, but moves the thread to the back of the queue. */
        @Override
        public void lock() {
            acquireUninterruptibly(FOREVER);
        }

        @Override
        public void lockInterruptibly() throws InterruptedException {
            acquire(FOREVER);
        }

        @Override
        public boolean tryLock() {
            return acquireUninterruptibly(Duration.ZERO);
        }

        @Override
        public boolean tryLock(long time, TimeUnit unit) throws InterruptedException {
            return acquire(Duration.ofNanos(Math.max(0, unit.toNanos(time))));
        }

        @Override
        public void unlock() {
            Deque<Hold> holds = holds(key);
            Hold hold = holds.removeFirst();
            if (holds.isEmpty()) {
                held.remove(new Owned(Thread.currentThread(), key));
            }
            CurrentHolds.remove(hold);
            try {
                hold.close();
            } catch (LeaseLostException e) {
                throw new ConcurrentModificationException(e.getMessage(), e);
            }
        }

        @Override
        public Condition newCondition() {
            throw new UnsupportedOperationException("a distributed lock has no conditions");
        }

        private boolean acquire(Duration waitFor) throws InterruptedException {
            OpenInView.releaseConnections();
            Optional<Hold> granted = ticketing.tryLock(request, waitFor);
            granted.ifPresent(hold -> {
                held.computeIfAbsent(new Owned(Thread.currentThread(), key), owned -> new ArrayDeque<>()).addFirst(hold);
                CurrentHolds.add(hold);
            });
            return granted.isPresent();
        }

        private boolean acquireUninterruptibly(Duration waitFor) {
            boolean interrupted = false;
            try {
                while (true) {
                    try {
                        return acquire(waitFor);
                    } catch (InterruptedException e) {
                        interrupted = true;
                    }
                }
            } finally {
                if (interrupted) {
                    Thread.currentThread().interrupt();
                }
            }
        }
    }
}
