package io.github.ticketinggo;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.net.InetAddress;
import java.util.Map;
import java.util.Queue;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;
import org.jspecify.annotations.Nullable;

/**
 * A stream that carries the calls of many threads. Only its own two threads read and write, because an interrupt would close the
 * channel for all. Both end when the connection is closed. It takes no lock of its own, for which a renewal could have to wait
 * behind a virtual thread that has no carrier.
 */
final class SharedStream implements Carrier {
    /** Bounds the lines that are committed to one write, and so what a renewal or release has to wait for. */
    private static final int MAX_WRITE_BYTES = 32 << 10;

    private static final class OpenCall {
        final byte[] line;
        final Attempt attempt;
        /** Set by the writer to send the line, or by the caller to withdraw it, whichever comes first. */
        final AtomicBoolean taken = new AtomicBoolean();
        volatile @Nullable Response reply;

        OpenCall(byte[] line, Attempt attempt) {
            this.line = line;
            this.attempt = attempt;
        }
    }

    private final Connection connection;
    private final long openedNanos = System.nanoTime();
    /** The address's own would also hear other connections. */
    private final Silence silence = new Silence();
    private final Thread writer = thread("ticketing-stream-writer", this::write);

    private final AtomicInteger lastNumber = new AtomicInteger();
    private final Map<Integer, OpenCall> calls = new ConcurrentHashMap<>();
    private final Queue<byte[]> cancellations = new ConcurrentLinkedQueue<>();
    private final Queue<OpenCall> urgent = new ConcurrentLinkedQueue<>();
    private final Queue<OpenCall> ordinary = new ConcurrentLinkedQueue<>();
    private final AtomicBoolean writerRests = new AtomicBoolean();

    /** The callers that have joined, plus one until it is retired. The stream is closed at zero. */
    private final AtomicInteger users = new AtomicInteger(1);
    private final AtomicBoolean retired = new AtomicBoolean();
    private final AtomicBoolean credited = new AtomicBoolean();
    private final AtomicBoolean blamed = new AtomicBoolean();
    private volatile boolean saidBye;
    private volatile boolean suspect;
    private volatile @Nullable IOException failure;

    /** An old stream serves only calls that would wait too long for its successor. */
    SharedStream(Connection connection, boolean old) {
        this.connection = connection;
        this.saidBye = old;
    }

    void start() {
        writer.start();
        thread("ticketing-stream-reader", this::read).start();
    }

    InetAddress peer() {
        return connection.peer();
    }

    boolean takesNewCalls() {
        return !saidBye && !retired.get();
    }

    /** Reports whether the server has said {@code bye}, and the stream can still serve calls. */
    boolean isOld() {
        return saidBye && !retired.get();
    }

    /** Reports whether it has neither failed nor fallen silent. */
    boolean isSound() {
        return !suspect && failure == null;
    }

    boolean isUnproven() {
        return connection.isUnprovenStream();
    }

    /** Returns true to the one caller that reports its first line. That may follow the blame, as at a member without a leader. */
    boolean claimCredit() {
        return !credited.get() && credited.compareAndSet(false, true);
    }

    /** Returns true to the one caller that reports it as barren. */
    boolean claimBlame() {
        return blamed.compareAndSet(false, true);
    }

    /** Keeps the stream open until {@link #leave}. Returns false if it is closed already. */
    boolean join() {
        return users.getAndUpdate(count -> count == 0 ? 0 : count + 1) > 0;
    }

    void leave() {
        if (users.decrementAndGet() == 0) {
            connection.close();
        }
    }

    /** Lets it close with its last call. */
    void retire() {
        if (retired.compareAndSet(false, true)) {
            leave();
        }
    }

    /** Retires a stream that may be dead, unless it is younger than the attempt. */
    void distrustSince(long attemptNanos) {
        if (openedNanos - attemptNanos <= 0) {
            distrust();
        }
    }

    /** Sends a call, and waits for its reply. The caller must have joined. */
    Response call(Call call, Attempt attempt) throws IOException, InterruptedException {
        int number = lastNumber.incrementAndGet();
        OpenCall open = new OpenCall(Encoder.line(number, call, attempt.longPoll), attempt);
        long dueNanos = System.nanoTime() + attempt.longPoll.toNanos();
        calls.put(number, open);
        (call.isUrgent() ? urgent : ordinary).add(open);
        wakeWriter();
        try {
            attempt.await(() -> open.reply != null || failure != null, Deadline.FOREVER);
        } catch (IOException | InterruptedException e) {
            cancel(number, open);
            boolean timedOut = attempt.deadline.passed() && !attempt.hurried;
            if (timedOut || silence.abandon(dueNanos, System.nanoTime())) {
                distrust();
            }
            throw e;
        }
        Response reply = open.reply;
        if (reply == null) {
            cancel(number, open);
            throw new IOException("the stream has ended: " + failure, failure);
        }
        attempt.sent = true;
        return reply;
    }

    private void distrust() {
        suspect = true;
        retire();
    }

    private void cancel(int number, OpenCall open) {
        calls.remove(number);
        boolean written = open.taken.getAndSet(true);
        open.attempt.sent = written;
        if (written) {
            cancellations.add(Encoder.cancellation(number));
            wakeWriter();
        }
    }

    private void wakeWriter() {
        if (writerRests.get() && writerRests.compareAndSet(true, false)) {
            LockSupport.unpark(writer);
        }
    }

    @SuppressWarnings("ThreadPriorityCheck") // only the size of a write depends on the scheduler
    private void write() {
        ByteArrayOutputStream lines = new ByteArrayOutputStream();
        try {
            while (awaitOutput()) {
                Thread.yield(); // for the callers that are ready to add their lines
                collect(lines);
                connection.write(lines);
                lines.reset();
            }
        } catch (IOException e) {
            distrust(); // replies may have arrived before the failure, so the reader ends the calls
        }
    }

    /** Returns false once the stream has ended. It retires an idle one. */
    private boolean awaitOutput() {
        Deadline idle = Deadline.after(Connections.IDLE_TIME);
        while (failure == null) {
            writerRests.set(true); // before the queues are read, so that no caller's line is missed
            if (!cancellations.isEmpty() || !urgent.isEmpty() || !ordinary.isEmpty()) {
                writerRests.set(false);
                return true;
            }
            if (idle.passed() && calls.isEmpty()) {
                retire();
            }
            LockSupport.parkNanos(this, Connections.IDLE_TIME.toNanos());
        }
        return false;
    }

    /** Cancellations lead each line, so that no deletion overtakes that of its creation. */
    private void collect(ByteArrayOutputStream lines) {
        while (lines.size() < MAX_WRITE_BYTES) {
            Queue<OpenCall> queue = urgent.isEmpty() ? ordinary : urgent;
            OpenCall next = queue.poll();
            for (byte[] line = cancellations.poll(); line != null; line = cancellations.poll()) {
                lines.writeBytes(line);
            }
            if (next == null) {
                return;
            }
            if (next.taken.compareAndSet(false, true)) {
                lines.writeBytes(next.line);
            }
        }
    }

    private void read() {
        IOException cause = new IOException("its reader has failed");
        try {
            while (true) {
                deliver(connection.nextLine());
            }
        } catch (IOException e) {
            cause = e;
        } finally {
            fail(cause);
        }
    }

    private void deliver(ReplyReader.Line line) throws IOException {
        silence.hear(System.nanoTime());
        if (line.isBye()) {
            saidBye = true;
        }
        OpenCall open = calls.get(line.number());
        if (open != null) {
            open.reply = line.reply();
            calls.remove(line.number());
            open.attempt.wake();
        }
    }

    private void fail(IOException cause) {
        failure = cause; // before the calls are woken, so that a later call sees it by itself
        retire();
        connection.close();
        LockSupport.unpark(writer);
        calls.values().forEach(open -> open.attempt.wake());
    }

    private static Thread thread(String name, Runnable task) {
        return Thread.ofPlatform().name(name).daemon().inheritInheritableThreadLocals(false).unstarted(task);
    }
}
