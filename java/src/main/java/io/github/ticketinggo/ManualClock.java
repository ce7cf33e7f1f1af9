package io.github.ticketinggo;

import java.time.Duration;
import java.util.Comparator;
import java.util.TreeSet;
import org.jspecify.annotations.Nullable;

/** A clock that moves only in {@link #advance}, which also runs the scheduled tasks. */
final class ManualClock implements LeaseClock {
    private record Task(Duration due, long sequence, Runnable action) {}

    // Guarded by this. No task runs under that lock.
    private final TreeSet<Task> tasks = new TreeSet<>(Comparator.comparing(Task::due).thenComparingLong(Task::sequence));
    private long scheduled;
    private Duration elapsed = Duration.ZERO;

    synchronized Duration elapsed() {
        return elapsed;
    }

    @Override
    public Moment now() {
        return new Moment(elapsed().toNanos(), 0);
    }

    @Override
    public synchronized Scheduled schedule(Duration delay, Runnable action) {
        scheduled++;
        Task task = new Task(elapsed.plus(delay), scheduled, action);
        tasks.add(task);
        return () -> cancel(task);
    }

    @Override
    public synchronized void close() {
        tasks.clear();
    }

    void advance(Duration time) {
        Duration target = elapsed().plus(time);
        for (Task task = moveToNextTask(target); task != null; task = moveToNextTask(target)) {
            task.action().run();
        }
    }

    /** Moves to the next task and removes it, or moves to the target if that comes first. */
    private synchronized @Nullable Task moveToNextTask(Duration target) {
        if (tasks.isEmpty() || tasks.first().due().compareTo(target) > 0) {
            elapsed = target;
            return null;
        }
        elapsed = tasks.first().due();
        return tasks.pollFirst();
    }

    private synchronized void cancel(Task task) {
        tasks.remove(task);
    }
}
