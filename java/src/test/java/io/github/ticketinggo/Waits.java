package io.github.ticketinggo;

import java.time.Duration;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.awaitility.Awaitility;

/** Waits of tests, all with one generous limit. */
public final class Waits {
    public static final Duration PATIENCE = Duration.ofMinutes(4);

    private Waits() {}

    public static void until(Callable<Boolean> condition) {
        Awaitility.await().atMost(PATIENCE).pollDelay(Duration.ZERO).pollInterval(Duration.ofMillis(20)).until(condition);
    }

    /** Runs a task on a new thread. Canceling the result interrupts it. */
    public static <T> Future<T> inThread(Callable<T> task) {
        FutureTask<T> result = new FutureTask<>(task);
        Thread thread = new Thread(result);
        thread.setDaemon(true);
        thread.start();
        return result;
    }

    /** Runs a task on another thread, and returns its result. */
    public static <T> T elsewhere(Callable<T> task) {
        return result(inThread(task));
    }

    /** Returns the result of a task, or throws its exception. */
    public static <T> T result(Future<T> task) {
        try {
            return task.get(PATIENCE.toSeconds(), TimeUnit.SECONDS);
        } catch (ExecutionException e) {
            throw e.getCause() instanceof RuntimeException unchecked ? unchecked : new IllegalStateException(e.getCause());
        } catch (InterruptedException | TimeoutException e) {
            throw new AssertionError(e);
        }
    }
}
