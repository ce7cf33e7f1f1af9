package io.github.ticketinggo;

import java.lang.System.Logger.Level;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.ThreadFactory;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;
import java.util.function.Function;

/** The observers of one client. They get finished calls on threads of their own, so that a slow one cannot delay a renewal or a poll. */
final class Observers {
    /** The most finished calls that wait for the observers. Further ones are dropped. */
    static final int MAX_PENDING_CALLS = 10_000;

    private static final System.Logger LOG = System.getLogger(Ticketing.class.getName());
    /** One thread would fall behind many callers on a busy machine, and Micrometer would count that delay as the calls' time. */
    private static final int MAX_THREADS = 16;
    private static final long IDLE_THREAD_SECONDS = 10;
    private static final Duration FLUSH_TIMEOUT = Duration.ofSeconds(1);

    private final List<Function<String, Consumer<ObservedCall>>> observers = new CopyOnWriteArrayList<>();
    /** Its threads start with the first observed call, and end when they are idle. */
    private final ThreadPoolExecutor threads;
    private final AtomicBoolean failureLogged = new AtomicBoolean();
    private final AtomicBoolean dropLogged = new AtomicBoolean();

    // Guarded by this.
    private int pending;

    Observers() {
        ThreadFactory daemons = Thread.ofPlatform().name("ticketing-observer").daemon().inheritInheritableThreadLocals(false).factory();
        threads = new ThreadPoolExecutor(MAX_THREADS, MAX_THREADS, IDLE_THREAD_SECONDS, TimeUnit.SECONDS, new LinkedBlockingQueue<>(), daemons);
        threads.allowCoreThreadTimeOut(true);
    }

    void add(Function<String, Consumer<ObservedCall>> observer) {
        observers.add(observer);
    }

    boolean isEmpty() {
        return observers.isEmpty();
    }

    /** Lets each observer capture the caller's context, and returns where to report the finished call. Neither step throws. */
    Consumer<ObservedCall> begin(String operation) {
        List<Consumer<ObservedCall>> receivers = new ArrayList<>();
        for (Function<String, Consumer<ObservedCall>> observer : observers) {
            guarded(() -> receivers.add(observer.apply(operation)));
        }
        return call -> enqueue(receivers, call);
    }

    /** Waits briefly until the observers have seen all finished calls, because the program may be about to exit. */
    synchronized void flush() {
        Deadline deadline = Deadline.after(FLUSH_TIMEOUT);
        try {
            while (pending > 0 && !deadline.passed()) {
                TimeUnit.NANOSECONDS.timedWait(this, deadline.left().toNanos());
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    private void enqueue(List<Consumer<ObservedCall>> receivers, ObservedCall call) {
        boolean admitted = admit();
        if (admitted) {
            guarded(() -> threads.execute(() -> deliver(receivers, call)));
            return;
        }
        boolean logged = dropLogged.getAndSet(true);
        if (!logged) {
            LOG.log(Level.WARNING, "an observer is {0} calls behind, so some calls go unobserved; this is logged once", MAX_PENDING_CALLS);
        }
    }

    private void deliver(List<Consumer<ObservedCall>> receivers, ObservedCall call) {
        for (Consumer<ObservedCall> receiver : receivers) {
            guarded(() -> receiver.accept(call));
        }
        settle();
    }

    private synchronized boolean admit() {
        if (pending == MAX_PENDING_CALLS) {
            return false;
        }
        pending++;
        return true;
    }

    private synchronized void settle() {
        pending--;
        notifyAll();
    }

    /** Also catches errors, such as that of a missing class in a tracing library. */
    private void guarded(Runnable step) {
        try {
            step.run();
        } catch (Throwable e) {
            boolean logged = failureLogged.getAndSet(true);
            if (!logged) {
                LOG.log(Level.WARNING, "an observer has failed; this is logged once", e);
            }
        }
    }
}
