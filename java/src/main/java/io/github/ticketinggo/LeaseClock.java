package io.github.ticketinggo;

import java.time.Duration;

/** Measures leases and schedules their renewal. */
interface LeaseClock {
    /** A reading of two clocks: the monotonic one stops during a suspend, and the wall clock can be set back. */
    record Moment(long monotonicNanos, long wallMillis) {
        Duration since(Moment earlier) {
            return Durations.max(
                    Duration.ofNanos(monotonicNanos - earlier.monotonicNanos), Duration.ofMillis(wallMillis - earlier.wallMillis));
        }
    }

    /** A task that has not run yet. */
    interface Scheduled {
        void cancel();
    }

    Moment now();

    /** Runs a task after a delay. The task may block without delaying others. */
    Scheduled schedule(Duration delay, Runnable task);

    /** Drops the tasks that have not started, and all later ones. */
    void close();
}
