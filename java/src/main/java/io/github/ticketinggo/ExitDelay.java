package io.github.ticketinggo;

import java.time.Duration;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;

/** Makes the JVM's exit wait for a release, within one time limit for all clients. */
final class ExitDelay {
    /** The rest of 5 s is for the least waits, and for the JVM. */
    private static final Duration PATIENCE = Duration.ofMillis(3500);
    /** What a wait gets once the patience is used up, until MAX_OVERRUNS have run out. Its own server may be healthy. */
    private static final Duration LEAST_WAIT = Duration.ofMillis(150);
    private static final int MAX_OVERRUNS = 3;
    /** A program that has closed its Spring context may be about to exit, or may go on. */
    private static final Duration TIME_TO_EXIT = Duration.ofSeconds(1);

    // Guarded by the class.
    private static Duration patience = PATIENCE;
    private static int overruns;
    private static Deadline restoration = Deadline.never();

    private final CountDownLatch ended = new CountDownLatch(1);
    private final Thread hook;

    /** Runs {@code giveUp} if the exit has waited for {@link #end} in vain. */
    ExitDelay(Runnable giveUp) {
        hook = new Thread(null, () -> await(giveUp), "ticketing-exit", 0, false);
        try {
            Runtime.getRuntime().addShutdownHook(hook);
        } catch (IllegalStateException exiting) {
            hook.start(); // another hook may be waiting for the caller
        }
    }

    static boolean isExiting() {
        return !tryToRemove(Thread.currentThread()); // it is no hook until the exit begins
    }

    /** Starts a wait, which the caller reports to {@link #charge}. */
    static synchronized Deadline deadline() {
        if (restoration.passed()) {
            patience = PATIENCE;
            overruns = 0;
        }
        return Deadline.after(overruns < MAX_OVERRUNS ? Durations.max(patience, LEAST_WAIT) : Duration.ZERO);
    }

    /** Counts a wait against the exit's patience, unless it was quick. */
    static synchronized void charge(Deadline deadline) {
        Duration left = deadline.left();
        if (deadline.length().minus(left).compareTo(LEAST_WAIT) >= 0) {
            overruns += deadline.length().equals(LEAST_WAIT) ? 1 : 0;
            patience = Durations.min(patience, left);
            restoration = isExiting() ? Deadline.never() : Deadline.after(TIME_TO_EXIT);
        }
    }

    void end() {
        ended.countDown();
        tryToRemove(hook);
    }

    private static boolean tryToRemove(Thread hook) {
        try {
            Runtime.getRuntime().removeShutdownHook(hook);
            return true;
        } catch (IllegalStateException exiting) {
            return false;
        }
    }

    private void await(Runnable giveUp) {
        Deadline deadline = deadline();
        try {
            boolean inTime = ended.await(deadline.left().toNanos(), TimeUnit.NANOSECONDS);
            charge(deadline);
            if (!inTime) {
                giveUp.run();
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }
}
