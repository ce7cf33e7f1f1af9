package io.github.ticketinggo;

import java.time.Duration;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.ThreadFactory;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;

/** Real time, with daemon threads that no application task can occupy. Idle threads end by themselves. */
final class SystemClock implements LeaseClock {
    private static final long IDLE_THREAD_SECONDS = 60;

    private final ScheduledThreadPoolExecutor timer;
    private final ExecutorService workers;

    SystemClock(String threadName) {
        ThreadFactory threads = task -> {
            Thread thread = new Thread(task, threadName);
            thread.setDaemon(true);
            return thread;
        };
        timer = new ScheduledThreadPoolExecutor(1, threads, new ThreadPoolExecutor.DiscardPolicy());
        timer.setRemoveOnCancelPolicy(true);
        timer.setKeepAliveTime(IDLE_THREAD_SECONDS, TimeUnit.SECONDS);
        timer.allowCoreThreadTimeOut(true);
        workers = Executors.newCachedThreadPool(threads);
    }

    static Moment read() {
        return new Moment(System.nanoTime(), System.currentTimeMillis());
    }

    @Override
    public Moment now() {
        return read();
    }

    @Override
    public Scheduled schedule(Duration delay, Runnable task) {
        Future<?> due = timer.schedule(() -> workers.execute(task), delay.toNanos(), TimeUnit.NANOSECONDS);
        return () -> due.cancel(false);
    }

    @Override
    public void close() {
        timer.shutdownNow();
        workers.shutdown();
    }
}
