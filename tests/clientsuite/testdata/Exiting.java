import io.github.ticketinggo.Hold;
import io.github.ticketinggo.Request;
import io.github.ticketinggo.Ticketing;
import io.github.ticketinggo.TicketingBuilder;
import io.github.ticketinggo.TicketingException;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;

/** The plain Java program of TestExits. */
public class Exiting {
    static final String WORK = System.getenv("WORK");
    static final int CLIENTS = Integer.parseInt(System.getenv("CLIENTS"));
    static final int DEPTH = Integer.parseInt(System.getenv("DEPTH"));
    static final CompletableFuture<Void> EXITING = new CompletableFuture<>();
    static final CompletableFuture<Void> DONE = new CompletableFuture<>();
    static final CountDownLatch LEAVE = new CountDownLatch(1);

    interface Block {
        void run() throws InterruptedException;
    }

    interface Locking {
        void hold(String name, Block block) throws InterruptedException;
    }

    public static void main(String[] arguments) throws InterruptedException {
        List<Ticketing> clients = Stream.generate(Exiting::newClient).limit(CLIENTS).toList();
        addHook(clients);
        if (System.getenv("HOLDER").equals("main")) {
            hold(clients, "seat", 0, () -> {
                System.out.println("working");
                obey();
                System.exit(0);
            });
        }
        for (String name : WORK.equals("busy") ? List.of("a", "b") : List.of("seat")) {
            Thread worker = new Thread(() -> job(name, (key, block) -> hold(clients, key, 0, block)));
            worker.setDaemon(true);
            worker.start();
        }
        obey();
    }

    static Ticketing newClient() {
        TicketingBuilder builder = Ticketing.at(System.getenv("TICKETING_URL")).token(System.getenv("TICKETING_CLIENT_TOKEN"));
        String caFile = System.getenv("CA_FILE");
        return caFile == null ? builder.build() : builder.tls(Path.of(caFile)).build();
    }

    static void addHook(List<Ticketing> clients) {
        Runtime.getRuntime().addShutdownHook(new Thread(() -> {
            EXITING.complete(null);
            switch (WORK) {
                case "slow", "ending" -> DONE.join();
                case "closed" -> clients.forEach(Ticketing::close);
                default -> { }
            }
        }));
    }

    static void obey() {
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        try {
            while ("leave".equals(input.readLine())) {
                LEAVE.countDown();
            }
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    static void hold(List<Ticketing> clients, String name, int depth, Block block) throws InterruptedException {
        if (depth == DEPTH) {
            block.run();
            return;
        }
        String key = name + "-" + depth;
        try (Hold hold = clients.get(depth % clients.size()).lock(Request.keys(key).lease(Duration.ofSeconds(200)), Duration.ofSeconds(60))) {
            record(hold.keys().get(0), () -> hold(clients, name, depth + 1, block));
        }
    }

    static void record(String key, Block block) throws InterruptedException {
        System.out.println("inside " + key);
        try {
            block.run();
        } finally {
            System.out.println("left " + key);
        }
    }

    static void job(String name, Locking locking) {
        try {
            do {
                tryToWork(name, locking);
            } while (WORK.equals("busy"));
            System.out.println(Thread.interrupted() ? "failed" : "returned");
        } catch (InterruptedException | IllegalStateException e) {
            System.err.println("stopped by " + e);
        } finally {
            DONE.complete(null);
        }
    }

    private static void tryToWork(String name, Locking locking) throws InterruptedException {
        try {
            locking.hold(name, Exiting::work);
        } catch (TicketingException e) {
            Thread.sleep(20);
        }
    }

    private static void work() throws InterruptedException {
        System.out.println("working");
        switch (WORK) {
            case "busy" -> Thread.sleep(20);
            case "slow" -> {
                EXITING.join(); // like the next line, this ignores an interrupt
                long seconds = Long.parseLong(System.getenv("SLOW_SECONDS"));
                new CompletableFuture<Void>().completeOnTimeout(null, seconds, TimeUnit.SECONDS).join();
            }
            case "failing" -> {
                LEAVE.await();
                Thread.currentThread().interrupt();
            }
            default -> LEAVE.await();
        }
    }
}
