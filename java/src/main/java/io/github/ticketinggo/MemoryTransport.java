package io.github.ticketinggo;

import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Map;
import java.util.Optional;
import java.util.Queue;
import java.util.concurrent.TimeUnit;

/** Executes calls on a {@link MemoryTable}, one at a time. Long polls wait on this object's monitor. */
final class MemoryTransport implements Transport {
    private final ManualClock clock;
    private final MemoryTable table;
    private final Queue<TicketingException> failures = new ArrayDeque<>();
    private boolean onlyReleases;
    private boolean closed;

    MemoryTransport(ManualClock clock) {
        this.clock = clock;
        this.table = new MemoryTable(clock);
    }

    @Override
    public synchronized Reply exchange(Call call) throws InterruptedException {
        if (Thread.interrupted()) {
            throw new InterruptedException();
        }
        checkOpen(call);
        if (call.operation != Operation.WAIT && !failures.isEmpty()) {
            throw failures.remove();
        }
        Deadline longPoll = Deadline.after(call.longPoll);
        Fields body = execute(call);
        notifyAll();
        boolean earlierDoubt = call.inDoubt;
        while (isWaiting(body) && !longPoll.passed()) {
            call.inDoubt = true; // the caller does not know the serial yet
            TimeUnit.NANOSECONDS.timedWait(this, longPoll.left().toNanos());
            checkOpen(call);
            body = execute(new Call(Operation.WAIT, call.name).serial(body.text("serial").orElse("")));
        }
        call.inDoubt = earlierDoubt;
        if (call.leave && isWaiting(body)) {
            execute(new Call(Operation.END, call.name));
            notifyAll();
            throw new NotFoundException("the wait has ended", "released");
        }
        Duration took = call.longPoll.minus(longPoll.left());
        return new Reply(body, body.text("ended").orElse(null), clock.now(), took, false);
    }

    /** Waiters cannot claim a grant before the clock has stopped. Their leases would otherwise run out before the first renewal. */
    synchronized void advance(Duration time) {
        clock.advance(time);
        notifyAll();
    }

    synchronized void expire(String key) {
        table.expire(key);
        notifyAll();
    }

    synchronized void failNext(TicketingException failure) {
        failures.add(failure);
    }

    synchronized int waiters(String key) {
        return table.waiters(key);
    }

    @Override
    public Duration retryFor() {
        return Call.DEFAULT_RETRY_FOR;
    }

    @Override
    public synchronized void acceptOnlyReleases() {
        onlyReleases = true;
        failures.clear();
        notifyAll();
    }

    @Override
    public synchronized void close() {
        closed = true;
        notifyAll();
    }

    private static boolean isWaiting(Fields body) {
        return body.text("state").equals(Optional.of("waiting"));
    }

    private void checkOpen(Call call) {
        if (closed || (onlyReleases && call.operation != Operation.END)) {
            throw Transport.closedError();
        }
    }

    private Fields execute(Call call) {
        Fields body = new Fields(call.body);
        table.settle();
        Map<String, Object> result = switch (call.operation) {
            case CREATE -> body.integer("pick").isPresent() ? table.pick(call.name, body) : table.create(call.name, body);
            case READ -> table.read(call.name, call.serial);
            case WAIT -> table.poll(call.name, call.serial);
            case RENEW -> table.renew(call.name, call.serial, body);
            case CHANGE -> table.change(call.name, call.serial, body.texts("keys"));
            case END -> table.end(call.name, call.serial);
            case LOOKUP -> table.lookup(body.texts("keys"));
            case POST_MAP -> table.postMap(body.texts("keys"));
            case READ_MAP -> table.readMap(call.name);
            case READ_SEMAPHORE -> table.describeSemaphore(call.name);
            case SET_SEMAPHORE -> table.setSemaphore(call.name, body);
            case PAUSE_SEMAPHORE -> table.switchSemaphore(call.name, "paused", "");
            case CLOSE_SEMAPHORE -> table.switchSemaphore(call.name, "closed", body.text("reason").orElse(""));
            case RESUME_SEMAPHORE -> table.switchSemaphore(call.name, "open", "");
            case DELETE_SEMAPHORE -> table.deleteSemaphore(call.name);
        };
        return new Fields(result);
    }
}
