package io.github.ticketinggo;

import java.time.Duration;
import java.time.Instant;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * A handle for one reservation, safe for concurrent use. Its accessors report the last response and send nothing. It never
 * affects a later reservation with the same ID. Calls that find the reservation gone fail with {@link NotFoundException}.
 */
public final class Reservation implements Holder {
    /** The state of a reservation. */
    public enum State {
        /** It is in the queue. */
        WAITING,
        /** Its turn has come, and the next poll or renewal claims the grant. */
        OFFERED,
        /** It has the keys or the permit. */
        HELD,
        /** {@link Reservation#end} was called, or the server no longer has it. */
        ENDED
    }

    private final Transport transport;
    private final LeaseClock clock;
    private final String id;
    private final Fields terms;
    private final Consumer<Reservation> retirement;

    // Guarded by this.
    private Fields last = Fields.NONE;
    private State state = State.WAITING;
    private @Nullable Lease lease;
    private @Nullable String ended;
    private @Nullable IndeterminateException outage;

    /** The terms are those of the creation, or empty if another process made it. */
    Reservation(Transport transport, LeaseClock clock, String id, Fields terms, Consumer<Reservation> retirement) {
        this.transport = transport;
        this.clock = clock;
        this.id = Names.checkId(id);
        this.terms = terms;
        this.retirement = retirement;
    }

    /** Returns the ID that the creator chose. */
    public String id() {
        return id;
    }

    /** Returns the value that distinguishes this reservation from others with the same ID. */
    public synchronized String serial() {
        return last.text("serial").orElse("");
    }

    /** Returns the state. A lease that has run out since the last response shows in {@link #remaining} only. */
    public synchronized State state() {
        return state;
    }

    @Override
    public synchronized List<String> keys() {
        return last.texts("keys");
    }

    @Override
    public synchronized List<String> serverKeys() {
        List<String> prefixed = last.texts(PrefixedTransport.SERVER_KEYS);
        return prefixed.isEmpty() ? keys() : prefixed;
    }

    /** Returns the fencing token, or 0 before the reservation is held. It rises with each {@link #change}, and never falls. */
    @Override
    public synchronized long token() {
        return last.token();
    }

    @Override
    public synchronized Duration remaining() {
        return state == State.HELD ? leaseLeft() : Duration.ZERO;
    }

    /** Returns the semaphore that the reservation is for. It is absent for keys. */
    public synchronized Optional<String> semaphore() {
        return last.text("semaphore");
    }

    /** Returns the estimated number of waiters ahead, if known. */
    public synchronized OptionalInt ahead() {
        return last.integer("ahead");
    }

    /** Returns the number of earlier waiters that are away or have an unclaimed offer. Add it to {@link #ahead} to show a position. */
    public synchronized int awayAhead() {
        return last.integer("away_ahead").orElse(0);
    }

    /** Returns the estimated wait, if known. */
    public synchronized Optional<Duration> eta() {
        return last.duration("eta_seconds");
    }

    /** Returns the time within which a waiter should poll again, so that it never misses its offer. */
    public synchronized Duration pollAfter() {
        return last.duration("poll_after_seconds").orElse(Duration.ZERO);
    }

    /** Returns {@code not_open} or {@code paused} while the semaphore grants nothing. */
    public synchronized Optional<String> blocked() {
        return last.text("blocked");
    }

    /** Returns the opening time while the semaphore is not open. */
    public synchronized Optional<Instant> openAt() {
        return last.time("open_at");
    }

    /**
     * Returns why the reservation ended, if a response has said so: a value of {@link NotFoundException#ended}, or {@code unknown} if
     * {@link #end} found no record of it.
     */
    public synchronized Optional<String> ended() {
        return Optional.ofNullable(ended);
    }

    /** Returns why requests have gone unanswered since the last response, if they have. The state may then be outdated. */
    public synchronized Optional<IndeterminateException> outage() {
        return Optional.ofNullable(outage);
    }

    /** Updates and returns the state without waiting. It keeps a waiter alive and claims an offer. */
    public State poll() {
        updateOrFail(call(Operation.WAIT));
        return state();
    }

    /**
     * Waits for the grant with continuous long polls, and retries through outages. After a timeout or an interrupt the reservation
     * keeps its position.
     *
     * @return whether it is held; if not, {@link #outage} tells whether the servers had stopped responding
     */
    public boolean await(Duration waitFor) throws InterruptedException {
        return new Waiter(this, Deadline.after(waitFor), new Departure(Deadline.never())).awaitGrant();
    }

    /** Renews the lease for the length that the creator chose. */
    public void renew() {
        updateOrFail(call(Operation.RENEW));
    }

    /** Extends the lease to at least the given time from now. A lease never shrinks. */
    public void renew(Duration lease) {
        updateOrFail(call(Operation.RENEW).body(renewal(lease)));
    }

    /**
     * Replaces the keys of a held cart without waiting. Keys that stay are never free in between. The lease is unaffected, and the
     * cart gets a new token. After an {@link IndeterminateException}, repeat the call before relying on {@link #keys}.
     *
     * @throws UnavailableException if a key is taken; the cart is then as before
     */
    public void change(Collection<String> keys) {
        updateOrFail(call(Operation.CHANGE).body(Map.of("keys", Names.checkKeySet(keys))));
    }

    /**
     * Leaves the queue or releases the keys, also on an interrupted thread. It succeeds if the reservation is already gone;
     * {@link #ended} then tells how it ended.
     */
    public void end() {
        boolean interrupted = Thread.interrupted();
        try {
            markEnded(null);
            markEnded(transport.call(call(Operation.END).retryBusy()).ended());
        } finally {
            if (interrupted) {
                Thread.currentThread().interrupt();
            }
        }
    }

    /**
     * Ends a cart whose seats have been sold, in place of {@link #end}. It keeps them held for another 30 s, so that a pick that has
     * not yet learned of the sale cannot get them, and then releases them in the background. The ID stays in use until then.
     *
     * <p>If less than 30 s of the lease are known to be left, it renews the lease, and waits up to 1 s for the response. It never
     * fails, because the sale stands: a cart that cannot be released, or that is left when the client closes or the JVM exits, expires.
     */
    public void retire() {
        retirement.accept(this);
    }

    @Override
    public String toString() {
        return "Reservation " + id + " (" + state() + ")";
    }

    static Map<String, Object> renewal(Duration lease) {
        return Map.of("lease_seconds", Durations.wholeSeconds("lease", lease));
    }

    Fields terms() {
        return terms;
    }

    /** Returns a call that carries the serial, once that is known. */
    Call call(Operation operation) {
        return new Call(operation, id).serial(serial());
    }

    /** Sends a call and records its response. */
    Reply update(Call call) throws InterruptedException {
        try {
            Reply reply = transport.exchange(call);
            apply(reply);
            return reply;
        } catch (NotFoundException e) {
            markEnded(e.ended().orElse(null));
            throw e;
        } catch (IndeterminateException e) {
            if (call.retried) { // a deadline can cut off the only attempt although the server is healthy
                markOutage(e);
            }
            throw e;
        }
    }

    /** Like {@link #update}, for calls that do not declare an interrupt. */
    void updateOrFail(Call call) {
        try {
            update(call);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw IndeterminateException.interrupted(e);
        }
    }

    synchronized void markEnded(@Nullable String cause) {
        state = State.ENDED;
        if (ended == null) {
            ended = cause;
        }
    }

    private synchronized void markOutage(IndeterminateException cause) {
        outage = cause;
    }

    /** Returns what is left of the last known lease, even after the end. */
    synchronized Duration leaseLeft() {
        return lease == null ? Duration.ZERO : lease.remainingAt(clock.now());
    }

    /** Concurrent responses arrive in any order. A state is never undone, a token never falls, and a lease never shrinks. */
    private synchronized void apply(Reply reply) {
        outage = null;
        Fields body = reply.body();
        State reported = body.constant("state", State.class);
        if (reported.compareTo(state) < 0) {
            return;
        }
        state = reported;
        if (Long.compareUnsigned(body.token(), last.token()) >= 0) {
            last = body;
        }
        if (reported == State.HELD) {
            Lease granted = new Lease(reply.sent(), reply.expiresIn());
            if (granted.remainingAt(clock.now()).compareTo(leaseLeft()) > 0) {
                lease = granted;
            }
        }
    }
}
