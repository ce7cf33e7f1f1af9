package io.github.ticketinggo;

import java.time.Duration;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;

/**
 * The locks of one client. It knows only those that are held now, and never queues threads itself: a local queue in front of the
 * server's would break FIFO order across processes.
 */
final class Locks {
    private static final Duration CLOSE_TIMEOUT = Duration.ofSeconds(5);

    private record Owned(Thread thread, String key) {}

    private final Transport transport;
    private final LeaseClock clock;
    private final Releases releases;
    private final Refusals refusals;
    private final Map<Owned, Grant> reentrant = new ConcurrentHashMap<>();
    private final Set<Grant> open = ConcurrentHashMap.newKeySet();
    private volatile boolean closed;

    Locks(Transport transport, LeaseClock clock, Refusals refusals) {
        this.transport = transport;
        this.clock = clock;
        this.releases = new Releases(transport);
        this.refusals = refusals;
    }

    Hold lock(Request request, Duration waitFor) throws InterruptedException {
        Acquisition acquisition = new Acquisition(transport, clock, releases, request, waitFor);
        if (Thread.interrupted()) {
            throw new InterruptedException();
        }
        List<Owned> owned = request.keyList().stream().map(key -> new Owned(Thread.currentThread(), key)).toList();
        Optional<Hold> again = reenter(owned);
        if (again.isPresent()) {
            return again.get();
        }
        if (!closed && acquisition.queues) {
            refusals.recall(request);
        }
        releases.expect();
        try {
            return keep(acquisition.run(), owned);
        } catch (WaitTooLongException e) {
            refusals.remember(request, e);
            throw e;
        } finally {
            releases.settle();
        }
    }

    void close() {
        closed = true;
        open.forEach(Grant::abort);
        Deadline deadline = Deadline.after(CLOSE_TIMEOUT);
        releases.close(() -> deadline, () -> true);
    }

    /** Like {@link #close}, but leaves the locks of other threads to them. Returns whether all are closed. */
    boolean abandon() {
        closed = true;
        Map<Grant, Deadline> limits = halfLeases();
        open.forEach(Grant::abandon);
        reentrant.forEach((owned, grant) -> {
            if (owned.thread().equals(Thread.currentThread())) {
                grant.abort();
            }
        });
        Deadline exit = ExitDelay.deadline();
        releases.close(() -> earliestLimit(limits, exit), open::isEmpty);
        ExitDelay.charge(earliestLimit(limits, exit)); // a limit that has passed also cuts the waits of other clients short
        return open.isEmpty();
    }

    /** Returns the earliest limit of the locks that are still open, or the exit's own if that is sooner. */
    private Deadline earliestLimit(Map<Grant, Deadline> limits, Deadline exit) {
        Deadline earliest = exit;
        for (Grant grant : open) {
            earliest = Deadline.earlier(earliest, limits.getOrDefault(grant, exit));
        }
        return earliest;
    }

    /**
     * Returns how long an exit may wait while each lock is open. The wait keeps the holder's code running on a lease that is no
     * longer renewed. The other half of that lease is for the JVM to end.
     */
    private Map<Grant, Deadline> halfLeases() {
        Map<Grant, Deadline> limits = new HashMap<>();
        for (Grant grant : open) {
            Duration remaining = grant.remaining();
            if (!remaining.isZero()) { // a lock that is lost already must not cost the others their releases
                limits.put(grant, Deadline.after(remaining.dividedBy(2)));
            }
        }
        return limits;
    }

    private Optional<Hold> reenter(List<Owned> owned) {
        List<Grant> grants = owned.stream().map(reentrant::get).filter(Objects::nonNull).toList();
        if (grants.isEmpty()) {
            return Optional.empty();
        }
        Grant grant = grants.get(0);
        if (Collections.frequency(grants, grant) < owned.size()) {
            throw new InvalidRequestException("this thread holds " + Json.write(grant.keys())
                    + ", and would wait for itself for a set that partly overlaps it; lock all the keys in the outer call");
        }
        return grant.enter();
    }

    private Hold keep(Acquisition.Granted granted, List<Owned> owned) {
        Grant grant = new Grant(granted, clock, releases, detached -> owned.forEach(key -> reentrant.remove(key, detached)), open::remove);
        owned.forEach(key -> reentrant.put(key, grant));
        open.add(grant);
        if (closed) { // after the add, so that close cannot miss this grant
            grant.abort();
            throw Transport.closedError();
        }
        grant.startRenewing();
        return new Hold(grant);
    }
}
