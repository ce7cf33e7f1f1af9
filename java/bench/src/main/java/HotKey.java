import static java.nio.charset.StandardCharsets.UTF_8;

import io.github.ticketinggo.Ticketing;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Queue;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.Lock;
import java.util.stream.Stream;
import org.redisson.Redisson;
import org.redisson.api.RedissonClient;
import org.redisson.config.Config;

/** Compares Ticketing's lock with Redisson's plain and fair locks on one key. scripts/bench-java runs it. */
public final class HotKey {
    /** Each stands for one instance of an application, with connections of its own. */
    private static final int CLIENTS = 2;
    private static final int THREADS = 32;
    private static final int WARM_UP_ROUNDS = 3;
    /** Calls that begin closer together than this may reach the server in either order. */
    private static final long ORDER_TOLERANCE_NANOS = TimeUnit.MILLISECONDS.toNanos(10);

    private interface Locker {
        AutoCloseable lock() throws InterruptedException;
    }

    private record Wait(long calledNanos, long grantedNanos) {
        long nanos() {
            return grantedNanos - calledNanos;
        }
    }

    private record Round(double handoffsPerSecond, double p99Millis, double maxMillis, double outOfOrderPercent) {}

    private HotKey() {}

    /** Takes the number of rounds and the seconds of each. */
    public static void main(String[] arguments) throws Exception {
        int port = freePort();
        Process redis = new ProcessBuilder("redis-server", "--bind", "127.0.0.1", "--port", Integer.toString(port), "--save", "").start();
        Runtime.getRuntime().addShutdownHook(new Thread(redis::destroy));
        try {
            if (redis.inputReader(UTF_8).lines().noneMatch(line -> line.contains("Ready to accept connections"))) {
                throw new IOException("redis-server did not start");
            }
            compare(contestants(port), Integer.parseInt(arguments[0]), Duration.ofSeconds(Long.parseLong(arguments[1])));
        } catch (IOException | ExecutionException | RuntimeException e) {
            System.err.println("the benchmark failed: " + e);
            System.exit(1);
        }
        System.exit(0); // Redisson's threads are not daemons
    }

    private static int freePort() throws IOException {
        try (ServerSocket socket = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
            return socket.getLocalPort();
        }
    }

    /** All clients have their default settings, and renew their leases. */
    private static Map<String, List<Locker>> contestants(int redisPort) {
        Map<String, List<Locker>> contestants = new LinkedHashMap<>();
        for (int i = 0; i < CLIENTS; i++) {
            Ticketing ticketing = Ticketing.at(System.getenv("TICKETING_URL")).token(System.getenv("TICKETING_CLIENT_TOKEN")).build();
            Config config = new Config();
            config.useSingleServer().setAddress("redis://127.0.0.1:" + redisPort);
            RedissonClient redisson = Redisson.create(config);
            contestants.computeIfAbsent("Ticketing", name -> new ArrayList<>()).add(() -> ticketing.lock("hot", Duration.ofMinutes(1)));
            contestants.computeIfAbsent("Redisson, plain", name -> new ArrayList<>()).add(locker(redisson.getLock("plain")));
            contestants.computeIfAbsent("Redisson, fair", name -> new ArrayList<>()).add(locker(redisson.getFairLock("fair")));
        }
        return contestants;
    }

    private static Locker locker(Lock lock) {
        return () -> {
            lock.lock();
            return lock::unlock;
        };
    }

    /** The contestants take turns, so that a change in the machine's speed affects them all. */
    private static void compare(Map<String, List<Locker>> contestants, int rounds, Duration length)
            throws InterruptedException, ExecutionException {
        Map<String, List<Round>> results = new LinkedHashMap<>();
        for (int round = -WARM_UP_ROUNDS; round < rounds; round++) {
            for (Map.Entry<String, List<Locker>> contestant : contestants.entrySet()) {
                Round result = run(contestant.getValue(), length);
                String stage = round < 0 ? "warm-up " + (round + WARM_UP_ROUNDS + 1) + "/" + WARM_UP_ROUNDS : "round " + (round + 1) + "/" + rounds;
                System.err.printf(Locale.ROOT, "%s: %s, %,.0f handoffs/s%n", stage, contestant.getKey(), result.handoffsPerSecond());
                if (round >= 0) {
                    results.computeIfAbsent(contestant.getKey(), name -> new ArrayList<>()).add(result);
                }
            }
        }
        print(results);
    }

    /** Each cell is the median of the rounds, and their range. */
    private static void print(Map<String, List<Round>> results) {
        System.out.println("| lock | handoffs/s | p99 wait, ms | longest wait, ms | grants out of order, % |");
        System.out.println("| --- | --- | --- | --- | --- |");
        results.forEach((name, all) -> System.out.println("| " + String.join(" | ",
                name,
                cell("%,.0f", all.stream().map(Round::handoffsPerSecond)),
                cell("%,.0f", all.stream().map(Round::p99Millis)),
                cell("%,.0f", all.stream().map(Round::maxMillis)),
                cell("%.2f", all.stream().map(Round::outOfOrderPercent))) + " |"));
    }

    private static Round run(List<Locker> clients, Duration length) throws InterruptedException, ExecutionException {
        Queue<Wait> waits = new ConcurrentLinkedQueue<>();
        AtomicInteger inside = new AtomicInteger();
        long began = System.nanoTime();
        List<Callable<Void>> threads = new ArrayList<>();
        for (int i = 0; i < THREADS; i++) {
            Locker client = clients.get(i % clients.size());
            threads.add(() -> {
                while (System.nanoTime() - began < length.toNanos()) {
                    lockOnce(client, inside, waits);
                }
                return null;
            });
        }
        ExecutorService pool = Executors.newFixedThreadPool(THREADS);
        for (Future<Void> thread : pool.invokeAll(threads)) {
            thread.get();
        }
        pool.shutdown();
        return summarize(List.copyOf(waits), System.nanoTime() - began);
    }

    private static void lockOnce(Locker client, AtomicInteger inside, Queue<Wait> waits) throws Exception {
        long called = System.nanoTime();
        try (AutoCloseable held = client.lock()) {
            int holders = inside.incrementAndGet();
            waits.add(new Wait(called, System.nanoTime()));
            inside.decrementAndGet();
            if (holders != 1) {
                throw new IllegalStateException("two holders at once");
            }
        }
    }

    /** The waits are in the order of their grants. A grant is out of order if a caller that came clearly earlier still waits. */
    private static Round summarize(List<Wait> waits, long elapsedNanos) {
        int outOfOrder = 0;
        long earliestStillWaiting = Long.MAX_VALUE;
        for (int i = waits.size() - 1; i >= 0; i--) {
            long called = waits.get(i).calledNanos();
            if (earliestStillWaiting < called - ORDER_TOLERANCE_NANOS) {
                outOfOrder++;
            }
            earliestStillWaiting = Math.min(earliestStillWaiting, called);
        }
        long[] sorted = waits.stream().mapToLong(Wait::nanos).sorted().toArray();
        return new Round(sorted.length * 1e9 / elapsedNanos, sorted[sorted.length * 99 / 100] / 1e6,
                sorted[sorted.length - 1] / 1e6, 100.0 * outOfOrder / sorted.length);
    }

    private static String cell(String format, Stream<Double> figures) {
        List<String> sorted = figures.sorted().map(figure -> String.format(Locale.ROOT, format, figure)).toList();
        return sorted.get(sorted.size() / 2) + " (" + sorted.get(0) + " to " + sorted.get(sorted.size() - 1) + ")";
    }
}
