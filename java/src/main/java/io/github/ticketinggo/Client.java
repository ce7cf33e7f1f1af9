package io.github.ticketinggo;

import io.github.ticketinggo.internal.Monitored;
import java.time.Duration;
import java.util.Collection;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.Consumer;
import java.util.function.Function;

/** The implementation of {@link Ticketing}, on any transport. */
final class Client implements Ticketing, Monitored {
    private static final int MAX_LOOKUP_KEYS = 1000;
    /** Allows for a cold start, or for a change of leader. */
    private static final Duration PROBE_TIMEOUT = Duration.ofMillis(2500);

    private final ObservedTransport transport;
    private final LeaseClock clock;
    private final Locks locks;
    private final Retirements retirements;

    Client(Transport server, LeaseClock clock, Refusals refusals) {
        this.transport = new ObservedTransport(server);
        this.clock = clock;
        this.locks = new Locks(transport, clock, refusals);
        this.retirements = new Retirements(transport, clock);
    }

    @Override
    public Hold lock(Request request, Duration waitFor) throws InterruptedException {
        if (request.body().containsKey("pick")) {
            throw new InvalidRequestException("a lock cannot pick, because it frees sold seats at once; use create or SeatMap.pick");
        }
        return locks.lock(request, waitFor);
    }

    @Override
    public Reservation create(String id, Request request) {
        Reservation reservation = new Reservation(transport, clock, id, request.fields(), retirements::retire);
        reservation.updateOrFail(reservation.call(Operation.CREATE).creating(request));
        boolean holdsKeys = !request.keyList().isEmpty() && reservation.state() == Reservation.State.HELD;
        if (holdsKeys && !Set.copyOf(reservation.keys()).equals(Set.copyOf(request.keyList()))) {
            throw new ConflictException("the cart with this ID has been changed to other keys");
        }
        return reservation;
    }

    @Override
    public Optional<Reservation> get(String id) {
        Reservation reservation = new Reservation(transport, clock, id, Fields.NONE, retirements::retire);
        try {
            reservation.updateOrFail(reservation.call(Operation.READ));
            return Optional.of(reservation);
        } catch (NotFoundException e) {
            return Optional.empty();
        }
    }

    @Override
    public Map<String, KeyState> lookup(Collection<String> keys) {
        List<String> distinct = keys.stream().map(Names::checkKey).distinct().toList();
        Map<String, KeyState> states = new LinkedHashMap<>();
        for (int from = 0; from < distinct.size(); from += MAX_LOOKUP_KEYS) {
            List<String> batch = distinct.subList(from, Math.min(from + MAX_LOOKUP_KEYS, distinct.size()));
            Reply reply = transport.call(new Call(Operation.LOOKUP, "").body(Map.of("keys", batch)));
            Fields found = reply.body().object("keys").orElse(Fields.NONE);
            for (String key : batch) {
                states.put(key, found.constant(key, KeyState.class));
            }
        }
        return Collections.unmodifiableMap(states);
    }

    @Override
    public SeatMap seatMap(Collection<String> keys) {
        return new SeatMap(this, transport, keys);
    }

    @Override
    public SemaphoreStatus semaphore(String name) {
        return semaphoreDetails(name).status();
    }

    @Override
    public SemaphoreDetails semaphoreDetails(String name) {
        return new SemaphoreDetails(transport.call(new Call(Operation.READ_SEMAPHORE, Names.checkKey(name))).body());
    }

    @Override
    public void observe(Function<String, Consumer<ObservedCall>> observer) {
        transport.observers.add(observer);
    }

    @Override
    public void probe() {
        Call read = new Call(Operation.READ, PROBE_ID).until(Deadline.after(PROBE_TIMEOUT), Duration.ZERO);
        read.brief = true;
        try {
            transport.server.call(read);
        } catch (NotFoundException expected) {
            // Only a leader says so.
        }
    }

    @Override
    public void close() {
        transport.acceptOnlyReleases();
        locks.close();
        transport.close();
        clock.close();
    }

    @Override
    public void abandon() {
        transport.acceptOnlyReleases();
        if (locks.abandon()) { // otherwise later releases need the transport, whose threads and connections end when idle
            transport.close();
        }
        clock.close();
    }
}
