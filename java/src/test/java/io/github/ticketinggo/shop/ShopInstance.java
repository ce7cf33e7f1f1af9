package io.github.ticketinggo.shop;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.github.ticketinggo.TicketingException;
import io.github.ticketinggo.Waits;
import io.github.ticketinggo.spring.Locked;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.util.List;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Future;
import java.util.concurrent.ThreadLocalRandom;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.context.annotation.Configuration;
import org.springframework.context.annotation.Import;
import org.springframework.dao.DataAccessException;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.transaction.TransactionException;
import org.springframework.transaction.annotation.Transactional;

/**
 * One instance of the test shop. Its threads all go for the lowest free seats. Commands on standard input: {@code stall} and
 * {@code resume} hold a sale of seat 0 between its read and its write, {@code buy} sells seat 0, and {@code stop} ends the rush.
 */
@Configuration(proxyBeanMethods = false)
@EnableAutoConfiguration
@Import(ShopInstance.BoxOffice.class)
class ShopInstance {
    private static final int THREADS = 100;
    private static final int SEATS_IN_DEMAND = 10;
    /** A buyer's longest pause between attempts. It keeps the shop from taking all the CPU. */
    private static final int THINK_MILLIS = 3000;

    /** The table has no constraint, so only the lock and the fence prevent a second sale. */
    static class BoxOffice {
        private final JdbcTemplate jdbc;

        BoxOffice(JdbcTemplate jdbc) {
            this.jdbc = jdbc;
        }

        @Locked(keys = "#seat", prefix = "seat-", lease = "3s", fenced = true)
        @Transactional
        public boolean sell(int seat, String buyer, Runnable beforeWrite) {
            if (jdbc.queryForObject("SELECT COUNT(*) FROM sales WHERE seat = ?", Integer.class, seat) > 0) {
                return false;
            }
            beforeWrite.run();
            jdbc.update("INSERT INTO sales VALUES (?, ?)", seat, buyer);
            return true;
        }
    }

    private final BoxOffice office;
    private final JdbcTemplate jdbc;
    private final Set<Integer> gone = ConcurrentHashMap.newKeySet();
    private final CompletableFuture<Boolean> resumed = new CompletableFuture<>();
    private volatile boolean stopped;

    ShopInstance(BoxOffice office, JdbcTemplate jdbc) {
        this.office = office;
        this.jdbc = jdbc;
    }

    public static void main(String[] arguments) throws IOException {
        try (ConfigurableApplicationContext context = SpringApplication.run(ShopInstance.class, arguments)) {
            context.getBean(ShopInstance.class).serve();
        }
    }

    private void serve() throws IOException {
        List<Future<Void>> buyers = Stream.generate(() -> Waits.inThread(this::rush)).limit(THREADS).toList();
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in, UTF_8));
        for (String command = input.readLine(); command != null; command = input.readLine()) {
            switch (command) {
                case "stall" -> buyInBackground(this::stall);
                case "buy" -> buyInBackground(() -> {});
                case "resume" -> resumed.complete(true);
                default -> {
                    stopped = true;
                    buyers.forEach(Waits::result);
                    System.out.println("stopped");
                }
            }
        }
    }

    private Void rush() throws InterruptedException {
        while (!stopped) {
            Thread.sleep(ThreadLocalRandom.current().nextInt(THINK_MILLIS));
            int skipped = ThreadLocalRandom.current().nextInt(SEATS_IN_DEMAND);
            int seat = IntStream.iterate(1, n -> n + 1).filter(n -> !gone.contains(n)).skip(skipped).findFirst().orElseThrow();
            buy(seat, () -> {});
        }
        return null;
    }

    private void buyInBackground(Runnable beforeWrite) {
        new Thread(() -> {
            while (!gone.contains(0)) {
                buy(0, beforeWrite);
            }
            System.out.println("seat 0 is gone");
        }).start();
    }

    private void stall() {
        System.out.println("stalled");
        resumed.join();
    }

    private void buy(int seat, Runnable beforeWrite) {
        String buyer = UUID.randomUUID().toString();
        try {
            boolean sold = office.sell(seat, buyer, beforeWrite);
            gone.add(seat);
            if (sold) {
                System.out.println("confirmed " + seat + " " + buyer);
            } else {
                // Otherwise the instance that started later would trail the other, one sold seat at a time.
                gone.addAll(jdbc.queryForList("SELECT seat FROM sales WHERE seat > ?", Integer.class, seat));
            }
        } catch (TicketingException | DataAccessException | TransactionException e) {
            System.out.println("failed " + e.getClass().getSimpleName());
        }
    }
}
