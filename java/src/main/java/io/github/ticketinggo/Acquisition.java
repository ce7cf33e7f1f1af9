package io.github.ticketinggo;

import java.time.Duration;
import java.util.UUID;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/** One call of {@link Ticketing#lock}, from its first request to the grant. If it fails, it ends what it has created. */
final class Acquisition {
    // A lock polls continuously, so it can afford short times. Any number of dead waiters block a key for about their sum.
    private static final Duration CLAIM = Duration.ofSeconds(3);
    private static final Duration IDLE = Duration.ofSeconds(6);
    /** The long poll of the creation. A lock that is granted within it costs two requests. */
    private static final Duration FIRST_POLL = Duration.ofSeconds(1);
    /** Stands in for the deadline of a lock that does not wait. It allows for a cold start, or for a change of leader. */
    private static final Duration NO_WAIT_LIMIT = Duration.ofMillis(2500);

    /**
     * A held reservation with a random ID.
     *
     * @param strayPut whether a PUT for that ID may still be on its way
     */
    record Granted(Reservation reservation, boolean strayPut) {}

    final boolean queues;
    private final Transport transport;
    private final LeaseClock clock;
    private final Releases releases;
    private final boolean waits;
    private final Request request;
    private final Deadline deadline;
    private final Departure departure;

    /** Whether the server has accepted the latest creation, and whether it has granted it. */
    private boolean created;
    private boolean granted;

    Acquisition(Transport transport, LeaseClock clock, Releases releases, Request request, Duration waitFor) {
        this.transport = transport;
        this.clock = clock;
        this.releases = releases;
        this.waits = !waitFor.isZero();
        this.queues = waits && request.fields().flag("queue").orElse(true);
        this.request = request.queue(queues);
        this.deadline = Deadline.after(waits ? waitFor : NO_WAIT_LIMIT);
        this.departure = new Departure(deadline);
    }

    Granted run() throws InterruptedException {
        Request terms = queues ? withShortTimes(request) : request;
        while (true) {
            boolean usesShortTimes = !terms.body().equals(request.body());
            try {
                return queueOnce(terms);
            } catch (InvalidRequestException e) {
                if (created || !usesShortTimes) {
                    throw e;
                }
                terms = request; // MAX_RESERVATION_LEASE may be below CLAIM
            } catch (NotFoundException e) {
                if (queues && !granted && departure.explains(e)) {
                    TimeUnit.NANOSECONDS.sleep(deadline.left().toNanos()); // callers expect a timeout no earlier
                    throw timeout(null);
                }
                if (granted || !usesShortTimes || wasEndedOnPurpose(e)) {
                    throw e;
                }
                TimeUnit.NANOSECONDS.sleep(deadline.cap(HttpTransport.backoff(e)).toNanos()); // an outage has outlasted the times
                if (deadline.passed()) {
                    throw timeout(null);
                }
            }
        }
    }

    private static Request withShortTimes(Request request) {
        Fields given = request.fields();
        return request.claim(given.duration("claim_seconds").orElse(CLAIM)).idle(given.duration("idle_seconds").orElse(IDLE));
    }

    private static boolean wasEndedOnPurpose(NotFoundException e) {
        String cause = e.ended().orElse("");
        return cause.equals("removed") || cause.equals("released");
    }

    private Granted queueOnce(Request terms) throws InterruptedException {
        Reservation reservation = new Reservation(transport, clock, UUID.randomUUID().toString(), terms.fields(), Reservation::end);
        Call creation = reservation.call(Operation.CREATE)
                .creating(terms)
                .longPoll(queues ? deadline.cap(FIRST_POLL) : Duration.ZERO)
                .until(deadline, Waiter.GRACE);
        creation.brief = !waits;
        try {
            if (!new Waiter(reservation, deadline, departure).awaitGrantAfter(creation)) {
                throw timeout(reservation.outage().orElse(null));
            }
            return new Granted(reservation, creation.inDoubt);
        } catch (InterruptedException e) {
            if (creation.inDoubt && reservation.serial().isEmpty()) {
                releases.awaitStrayPut(reservation, Deadline.after(Waiter.GRACE));
            }
            abandon(reservation, creation, Duration.ZERO);
            throw e;
        } catch (RuntimeException e) {
            // A semaphore that closes during the creation's long poll keeps the waiter, and the response has no serial.
            creation.inDoubt |= e instanceof SemaphoreClosedException && reservation.serial().isEmpty();
            abandon(reservation, creation, waits ? deadline.left() : Duration.ZERO);
            throw e;
        }
    }

    private void abandon(Reservation reservation, Call creation, Duration patience) {
        created = !reservation.serial().isEmpty();
        granted = reservation.token() != 0;
        boolean exists = created && reservation.state() != Reservation.State.ENDED;
        if (exists || creation.inDoubt) {
            releases.release(reservation, creation.inDoubt, patience);
        }
    }

    private WaitTimeoutException timeout(@Nullable IndeterminateException outage) {
        String wanted = request.fields().text("semaphore")
                .map(name -> "a permit of " + Json.write(name))
                .orElse("the keys " + Json.write(request.keyList()));
        String message = "no grant within " + deadline.length().toMillis() + " ms for " + wanted;
        return new WaitTimeoutException(message, request.keyList(), outage);
    }
}
