package io.github.ticketinggo;

import java.time.Duration;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.ThreadFactory;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/** Real time, with daemon threads that no application task can occupy. Idle threads end by themselves. */
final class SystemClock implements LeaseClock {
    private static final long IDLE_THREAD_SECONDS = 60;
    /** Tasks with a longer delay than this are scheduled without waking the timer's thread. */
    private static final long TICK_MILLIS = 500;

    private final ScheduledThreadPoolExecutor timer;
    private final ExecutorService workers;
    private volatile @Nullable Future<?> tick;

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
        keepTicking();
        Future<?> due = timer.schedule(() -> workers.execute(task), delay.toNanos(), TimeUnit.NANOSECONDS);
        return () -> due.cancel(false);
    }

    @Override
    public void close() {
        timer.shutdownNow();
        workers.shutdown();
    }

    /** The timer's thread wakes for each task that becomes its earliest. An empty task ahead of them saves that switch per request. */
    private void keepTicking() {
        Future<?> last = tick;
        if (last == null || last.isDone()) {
            tick = timer.schedule(() -> {}, TICK_MILLIS, TimeUnit.MILLISECONDS);
        }
    }
}
