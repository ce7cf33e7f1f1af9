package io.github.ticketinggo;

import java.lang.System.Logger.Level;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Queue;
import org.jspecify.annotations.Nullable;

/** Keeps sold carts until no pick can have their seats among its candidates, and then releases them. Nothing waits for this work. */
final class Retirements {
    /** Covers a list of sold seats that is 10 s old, and the retries of a pick. */
    static final Duration KEEP = Duration.ofSeconds(30);

    private static final System.Logger LOG = System.getLogger(Ticketing.class.getName());
    /** How long the caller waits for a renewal. The program may be about to exit. */
    private static final Duration GRACE = Duration.ofSeconds(1);
    /** Bounds the threads that an outage can occupy. */
    private static final int MAX_WORKERS = 4;

    /** A job that has not started by its deadline is dropped, which bounds the queue during an outage. */
    private record Job(Reservation cart, Call call, Deadline deadline) {}

    private final Transport transport;
    private final LeaseClock clock;

    // Guarded by this.
    private final Queue<Job> due = new ArrayDeque<>();
    private int workers;

    Retirements(Transport transport, LeaseClock clock) {
        this.transport = transport;
        this.clock = clock;
    }

    void retire(Reservation cart) {
        if (cart.remaining().compareTo(KEEP) < 0) {
            Call renewal = renewal(cart).until(Deadline.after(GRACE), Duration.ZERO);
            if (send(cart, renewal) != null) {
                clock.schedule(Duration.ZERO, () -> work(cart, renewal(cart)));
            }
        }
        clock.schedule(KEEP, () -> work(cart, cart.call(Operation.END).retryBusy()));
    }

    private static Call renewal(Reservation cart) {
        return cart.call(Operation.RENEW).body(Reservation.renewal(KEEP)).retryBusy();
    }

    /** Queues a call, and works on the queue unless enough threads do. */
    private void work(Reservation cart, Call call) {
        synchronized (this) {
            due.add(new Job(cart, call, Deadline.after(transport.retryFor().plus(GRACE))));
            if (workers == MAX_WORKERS) {
                return;
            }
            workers++;
        }
        for (Job job = next(); job != null; job = next()) {
            TicketingException failure = job.deadline().passed() ? null : send(job.cart(), job.call());
            if (failure != null) {
                LOG.log(Level.WARNING, "the retired cart {0} is left to expire: {1}", job.cart().id(), failure.getMessage());
            }
        }
    }

    /** Returns the next job, or dismisses the calling worker. */
    private synchronized @Nullable Job next() {
        Job job = due.poll();
        if (job == null) {
            workers--;
        }
        return job;
    }

    /** Returns the failure of a call, unless the cart is gone or the client is closed. */
    private @Nullable TicketingException send(Reservation cart, Call call) {
        if (cart.state() == Reservation.State.ENDED) {
            return null;
        }
        try {
            if (call.operation == Operation.END) {
                cart.markEnded(transport.call(call).ended());
            } else {
                cart.updateOrFail(call);
            }
            return null;
        } catch (NotFoundException | IllegalStateException e) {
            return null;
        } catch (TicketingException e) {
            return e;
        }
    }
}
