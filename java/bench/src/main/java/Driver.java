import static java.nio.charset.StandardCharsets.UTF_8;

import io.github.ticketinggo.Hold;
import io.github.ticketinggo.Request;
import io.github.ticketinggo.SeatMap;
import io.github.ticketinggo.Ticketing;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.UUID;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.locks.Lock;
import java.util.function.LongSupplier;
import java.util.logging.Logger;
import java.util.stream.Gatherers;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.redisson.Redisson;
import org.redisson.api.RScript;
import org.redisson.api.RedissonClient;
import org.redisson.client.codec.StringCodec;
import org.redisson.config.Config;

/** The Java driver of bench/tables/clients. bench/tables/clients/turn/turn.go describes its input and output. */
public final class Driver {
    private static final Duration LEASE = Duration.ofSeconds(30);
    private static final long WORK_MILLIS = 1;
    private static final long PAUSE_MILLIS = 2;
    private static final String SEMAPHORE = "checkout";
    private static final List<String> CART = keys("cart", 4);
    private static final int ROW_SEATS = 40;
    private static final List<String> CANDIDATES =
            Stream.concat(keys("map", 12 * ROW_SEATS).stream(), keys("pick", 13 * ROW_SEATS).stream()).toList();
    private static final List<List<String>> ROWS = CANDIDATES.stream().gather(Gatherers.windowFixed(ROW_SEATS)).toList();
    private static final Map<List<Object>, LongSupplier> MAPS = new HashMap<>(); // by library and size; only a lone caller reads them
    private static final String TOKEN = System.getenv("TICKETING_CLIENT_TOKEN");
    private static final long ORIGIN_NANOS = System.nanoTime();
    private static final Logger CLIENT_LOG = Logger.getLogger(Ticketing.class.getName());

    /** One client, which all threads share. Both libraries renew their locks. */
    private interface Library {
        AutoCloseable lock(String key) throws InterruptedException;

        void cart();

        void permit() throws InterruptedException;

        void pick();

        /** Returns a function that counts the taken seats. */
        LongSupplier seatMap(List<String> seats);
    }

    private record OverHttp(Ticketing ticketing) implements Library {
        static Library connect(String address) {
            return new OverHttp(Ticketing.at(address).token(TOKEN).build());
        }

        @Override
        public Hold lock(String key) throws InterruptedException {
            return ticketing.lock(key, LEASE);
        }

        @Override
        public void cart() {
            ticketing.create(UUID.randomUUID().toString(), Request.keys(CART).lease(LEASE)).end();
        }

        @Override
        public void permit() throws InterruptedException {
            ticketing.lock(Request.semaphore(SEMAPHORE), LEASE).failIfLost(true).close();
        }

        @Override
        public void pick() {
            ticketing.create(UUID.randomUUID().toString(), Request.pick(CART.size(), ROWS).lease(LEASE)).end();
        }

        @Override
        public LongSupplier seatMap(List<String> seats) {
            SeatMap hall = ticketing.seatMap(seats);
            return () -> hall.states().chars().filter(letter -> letter != 'f').count();
        }
    }

    private record OnRedis(RedissonClient redisson) implements Library {
        static Library connect(String address) {
            Config config = new Config().setPassword(TOKEN);
            config.useSingleServer().setAddress("redis://" + address).setTimeout((int) LEASE.toMillis());
            return new OnRedis(Redisson.create(config));
        }

        @Override
        public AutoCloseable lock(String key) {
            Lock lock = redisson.getLock(key);
            lock.lock();
            return lock::unlock;
        }

        @Override
        public void cart() {
            evaluate(List.of("TAKE_CART", "RELEASE_CART"), List.copyOf(CART));
        }

        @Override
        public void permit() {
            evaluate(List.of("TAKE_PERMIT", "RELEASE_PERMIT"), List.of(SEMAPHORE));
        }

        @Override
        public void pick() {
            String owner = UUID.randomUUID().toString();
            RScript scripts = redisson.getScript(StringCodec.INSTANCE);
            List<Object> keys = Collections.unmodifiableList(CANDIDATES);
            Long first = scripts.evalSha(RScript.Mode.READ_WRITE, System.getenv("PICK"), RScript.ReturnType.LONG, keys, owner);
            List<Object> cart = keys.subList(first.intValue() - 1, first.intValue() - 1 + CART.size());
            scripts.evalSha(RScript.Mode.READ_WRITE, System.getenv("RELEASE_CART"), RScript.ReturnType.BOOLEAN, cart, owner);
        }

        @Override
        public LongSupplier seatMap(List<String> seats) {
            String[] names = seats.toArray(String[]::new);
            return () -> redisson.getBuckets(StringCodec.INSTANCE).get(names).size();
        }

        private void evaluate(List<String> scripts, List<Object> keys) {
            String owner = UUID.randomUUID().toString();
            for (String script : scripts) {
                Boolean done = redisson.getScript(StringCodec.INSTANCE)
                        .evalSha(RScript.Mode.READ_WRITE, System.getenv(script), RScript.ReturnType.BOOLEAN, keys, owner);
                check(done, "a script has refused");
            }
        }
    }

    private Driver() {}

    /** Takes the name of the library, and answers orders until the end of the input. */
    public static void main(String[] arguments) {
        CLIENT_LOG.setFilter(warning -> { // our client only logs a release that fails
            System.err.println(warning.getMessage());
            Runtime.getRuntime().halt(1);
            return false;
        });
        ExecutorService threads = Executors.newCachedThreadPool();
        Map<String, Library> libraries = new HashMap<>();
        try (BufferedReader orders = new BufferedReader(new InputStreamReader(System.in, UTF_8))) {
            for (String order = orders.readLine(); order != null; order = orders.readLine()) {
                String[] words = order.split(" ");
                Library library = libraries.computeIfAbsent(words[3], arguments[0].equals("http") ? OverHttp::connect : OnRedis::connect);
                System.out.println(takeTurn(threads, library, words[0], Integer.parseInt(words[1]), Double.parseDouble(words[2])));
            }
        } catch (Exception e) {
            e.printStackTrace();
            System.exit(1);
        }
        System.exit(0); // the threads of the pool and of Redisson are not daemons
    }

    private static String takeTurn(ExecutorService threads, Library library, String operation, int callers, double seconds)
            throws Exception {
        double until = now() + seconds;
        Queue<String> tenures = new ConcurrentLinkedQueue<>();
        List<Callable<Integer>> tasks = new ArrayList<>();
        for (String key : keys("seat", callers)) {
            tasks.add(() -> {
                int count = 0;
                do {
                    operate(library, operation, key, tenures);
                    count++;
                } while (now() < until);
                return count;
            });
        }
        int total = 0;
        for (Future<Integer> count : threads.invokeAll(tasks)) {
            total += count.get();
        }
        return total + " " + String.join(" ", tenures);
    }

    private static void operate(Library library, String operation, String key, Queue<String> tenures) throws Exception {
        switch (operation) {
            case "hold" -> library.lock(key).close();
            case "hot" -> tenures.add(holdHotKey(library));
            case "cart" -> library.cart();
            case "permit" -> library.permit();
            case "pick" -> library.pick();
            default -> checkMap(library, Integer.parseInt(operation.substring("map-".length())));
        }
    }

    private static void checkMap(Library library, int seats) {
        LongSupplier taken = MAPS.computeIfAbsent(List.of(library, seats), _ -> library.seatMap(keys("map", seats)));
        check(taken.getAsLong() == seats / 2, "the seat map is wrong");
    }

    private static String holdHotKey(Library library) throws Exception {
        double called = now();
        AutoCloseable hold = library.lock("hot");
        double granted = now();
        Thread.sleep(WORK_MILLIS);
        double done = now();
        hold.close();
        Thread.sleep(PAUSE_MILLIS);
        return called + " " + granted + " " + done;
    }

    private static List<String> keys(String prefix, int count) {
        return IntStream.range(0, count).mapToObj(i -> prefix + "-" + i).toList();
    }

    private static double now() {
        return (System.nanoTime() - ORIGIN_NANOS) / 1e9;
    }

    private static void check(boolean holds, String failure) {
        if (!holds) {
            throw new IllegalStateException(failure);
        }
    }
}
