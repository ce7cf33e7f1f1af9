package io.github.ticketinggo.spring;

import java.util.ArrayList;
import java.util.List;

/** Defers a post-processor's lookups of other beans until all singletons exist. An earlier lookup could close a cycle of dependencies. */
final class AfterStart {
    // Guarded by this. No task runs under that lock.
    private final List<Runnable> deferred = new ArrayList<>();
    private boolean started;

    /** Runs a task at the start, or at once if that is over, as for a lazy bean. */
    void run(Runnable task) {
        synchronized (this) {
            if (!started) {
                deferred.add(task);
                return;
            }
        }
        task.run();
    }

    void start() {
        List<Runnable> due;
        synchronized (this) {
            started = true;
            due = List.copyOf(deferred);
            deferred.clear();
        }
        due.forEach(Runnable::run);
    }
}
