import static java.nio.charset.StandardCharsets.UTF_8;

import com.sun.net.httpserver.HttpServer;
import io.github.ticketinggo.BusyException;
import io.github.ticketinggo.ConflictException;
import io.github.ticketinggo.Controls;
import io.github.ticketinggo.Hold;
import io.github.ticketinggo.IndeterminateException;
import io.github.ticketinggo.InvalidRequestException;
import io.github.ticketinggo.LeaseLostException;
import io.github.ticketinggo.NotFoundException;
import io.github.ticketinggo.Request;
import io.github.ticketinggo.Reservation;
import io.github.ticketinggo.SeatMap;
import io.github.ticketinggo.SemaphoreClosedException;
import io.github.ticketinggo.SemaphoreDetails;
import io.github.ticketinggo.SemaphoreStatus;
import io.github.ticketinggo.Ticketing;
import io.github.ticketinggo.TicketingAdmin;
import io.github.ticketinggo.TicketingBuilder;
import io.github.ticketinggo.TicketingException;
import io.github.ticketinggo.UnavailableException;
import io.github.ticketinggo.UnknownSemaphoreException;
import io.github.ticketinggo.WaitTimeoutException;
import io.github.ticketinggo.WaitTooLongException;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.TimeUnit;
import java.util.logging.Logger;
import java.util.stream.Collectors;
import java.util.stream.Gatherers;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/** Drives the Java client for the suite. */
public final class JavaDriver {
    private static final Set<String> RESERVATION_COMMANDS = Set.of("create", "pick", "get", "renew", "change", "end");
    private static final List<Map.Entry<Class<?>, String>> OUTCOMES = List.of(
            Map.entry(BlockException.class, "raised"),
            Map.entry(LeaseLostException.class, "lost"),
            Map.entry(WaitTooLongException.class, "wait_too_long"),
            Map.entry(WaitTimeoutException.class, "timeout"),
            Map.entry(InterruptedException.class, "timeout"),
            Map.entry(UnavailableException.class, "unavailable"),
            Map.entry(ConflictException.class, "conflict"),
            Map.entry(BusyException.class, "busy"),
            Map.entry(NotFoundException.class, "not_found"),
            Map.entry(UnknownSemaphoreException.class, "unknown_semaphore"),
            Map.entry(InvalidRequestException.class, "invalid"),
            Map.entry(IndeterminateException.class, "indeterminate"));

    /** The error with which the suite asks a block to fail. */
    private static final class BlockException extends RuntimeException {
        private static final long serialVersionUID = 1L;
    }

    /** Interrupts the thread that has created it, unless that closes it first. */
    private static final class Alarm implements AutoCloseable {
        private final Thread caller = Thread.currentThread();
        private boolean closed;

        void set(Duration delay) {
            CompletableFuture.delayedExecutor(delay.toMillis(), TimeUnit.MILLISECONDS).execute(this::ring);
        }

        private synchronized void ring() {
            if (!closed) {
                caller.interrupt();
            }
        }

        @Override
        public synchronized void close() {
            closed = true;
            Thread.interrupted();
        }
    }

    private final BufferedReader input = new BufferedReader(new InputStreamReader(System.in, UTF_8));
    private Ticketing ticketing;
    private TicketingAdmin admin;
    private Reservation current;
    private List<String> seats;
    private SeatMap map;

    private JavaDriver() {}

    /** Executes the commands on standard input. */
    public static void main(String[] arguments) throws IOException, InterruptedException {
        warmUp();
        JavaDriver driver = new JavaDriver();
        for (String line = driver.input.readLine(); line != null; line = driver.input.readLine()) {
            System.out.println("done " + driver.execute(List.of(line.split(" "))));
        }
        driver.ticketing.close();
    }

    /** On a loaded machine, loading the classes of the first request can take longer than a scenario's deadline. */
    private static void warmUp() throws IOException, InterruptedException {
        byte[] held = "{\"serial\":\"1\",\"state\":\"held\",\"token\":\"1\",\"expires_in_seconds\":900}".getBytes(UTF_8);
        HttpServer server = HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
        server.createContext("/", exchange -> {
            exchange.sendResponseHeaders(200, held.length);
            exchange.getResponseBody().write(held);
            exchange.close();
        });
        Logger log = Logger.getLogger(Ticketing.class.getName());
        log.setFilter(warning -> false); // this server has no streams, and scenarios count the warnings about that
        server.start();
        try (Ticketing client = Ticketing.at("localhost:" + server.getAddress().getPort()).build()) {
            client.lock("warm-up", Duration.ofMinutes(1)).close();
        } finally {
            log.setFilter(null);
            server.stop(0);
        }
    }

    private String execute(List<String> words) throws IOException {
        String command = words.get(0);
        Map<String, String> options = options(words);
        // Only a lock takes a time limit. An interrupt limits any other call.
        Optional<Duration> deadline = command.equals("hold") ? Optional.empty() : seconds(options, "deadline");
        try (Alarm alarm = new Alarm()) {
            seconds(options, "cancel").or(() -> deadline).ifPresent(alarm::set);
            String fields = dispatch(command, words.get(words.size() > 1 ? 1 : 0), options);
            return "ok " + fields + reservationFields(command);
        } catch (TicketingException | BlockException | InterruptedException e) {
            String outcome = OUTCOMES.stream().filter(row -> row.getKey().isInstance(e)).map(Map.Entry::getValue).findFirst().orElse("error");
            return outcome + " " + reservationFields(command) + " " + errorFields(e) + " " + e.toString().replace('\n', ' ');
        }
    }

    private String dispatch(String command, String name, Map<String, String> options) throws IOException, InterruptedException {
        switch (command) {
            case "open" -> open(name, options);
            case "hold" -> hold(options);
            case "crowd" -> crowd(Integer.parseInt(name), request(options));
            case "create" -> current = ticketing.create(name, request(options));
            case "get" -> current = ticketing.get(name).orElseThrow(() -> new NotFoundException("no such reservation", null));
            case "renew" -> seconds(options, "lease").ifPresentOrElse(current::renew, current::renew);
            case "change" -> current.change(keys(options));
            case "lookup" -> {
                return "keys=" + ticketing.lookup(keys(options)).get(keys(options).get(0));
            }
            case "end" -> current.end();
            case "retire" -> current.retire();
            case "map" -> openMap(options);
            case "states" -> {
                return "states=" + map.states();
            }
            case "pick" -> current = pick(name, options);
            case "semaphore" -> {
                return describe(ticketing.semaphoreDetails(name));
            }
            case "admin" -> admin = Ticketing.at(name).token(System.getenv("TICKETING_ADMIN_TOKEN")).buildAdmin();
            case "set" -> admin.setSemaphore(name, controls(options));
            case "pause" -> admin.pauseSemaphore(name);
            case "resume" -> admin.resumeSemaphore(name);
            case "close" -> admin.closeSemaphore(name, options.get("reason"));
            case "delete" -> admin.deleteSemaphore(name);
            default -> throw new IllegalArgumentException("unknown command " + command);
        }
        return "";
    }

    private void open(String addresses, Map<String, String> options) {
        TicketingBuilder builder = Ticketing.at(addresses).token(System.getenv("TICKETING_CLIENT_TOKEN"));
        seconds(options, "retry").ifPresent(builder::retryFor);
        ticketing = builder.build();
    }

    private void openMap(Map<String, String> options) {
        seats = options.containsKey("seats")
                ? IntStream.range(0, Integer.parseInt(options.get("seats"))).mapToObj(i -> "seat-" + i).toList()
                : keys(options);
        map = ticketing.seatMap(seats);
    }

    private Reservation pick(String id, Map<String, String> options) {
        List<List<String>> rows = options.containsKey("row_length")
                ? seats.stream().gather(Gatherers.windowFixed(Integer.parseInt(options.get("row_length")))).toList()
                : lists(options.get("rows"));
        List<String> sold = list(options.getOrDefault("sold", ""));
        Duration lease = seconds(options, "lease").orElse(Duration.ofSeconds(30));
        return map.pick(id, Integer.parseInt(options.get("count")), rows, () -> sold, lease);
    }

    private void hold(Map<String, String> options) throws IOException, InterruptedException {
        Duration limit = seconds(options, "deadline").or(() -> seconds(options, "wait")).orElse(Duration.ofDays(1));
        try (Hold hold = ticketing.lock(request(options), limit)) {
            if (options.containsKey("throw_if_lost")) {
                hold.failIfLost(Boolean.parseBoolean(options.get("throw_if_lost")));
            }
            if (options.containsKey("fences")) {
                for (String ending : options.get("fences").split(",")) {
                    hold.markFenced(false);
                    if (ending.equals("commit")) {
                        hold.markFenced(true);
                    }
                }
            }
            System.out.println("held " + hold.token());
            String command = input.readLine();
            if ("raise".equals(command)) {
                throw new BlockException();
            }
        }
    }

    private void crowd(int size, Request request) throws InterruptedException {
        Queue<TicketingException> failures = new ConcurrentLinkedQueue<>();
        Runnable buyer = () -> {
            try {
                ticketing.lock(request, Duration.ofDays(1)).close();
            } catch (TicketingException e) {
                failures.add(e);
            } catch (InterruptedException e) {
                failures.add(new TicketingException("a buyer was interrupted", e));
            }
        };
        for (Thread thread : Stream.generate(() -> Thread.startVirtualThread(buyer)).limit(size).toList()) {
            thread.join();
        }
        if (!failures.isEmpty()) {
            throw failures.remove();
        }
    }

    private static Request request(Map<String, String> options) {
        Request request = target(options);
        if (options.containsKey("queue")) {
            request = request.queue(Boolean.parseBoolean(options.get("queue")));
        }
        request = seconds(options, "idle").map(request::idle).orElse(request);
        request = seconds(options, "claim").map(request::claim).orElse(request);
        request = seconds(options, "max_wait").map(request::maxWait).orElse(request);
        return seconds(options, "lease").map(request::lease).orElse(request);
    }

    /** In the driver protocol, keys queue only if asked to. */
    private static Request target(Map<String, String> options) {
        if (options.containsKey("pick")) {
            return Request.pick(Integer.parseInt(options.get("pick")), lists(options.get("from")));
        }
        return options.containsKey("semaphore") ? Request.semaphore(options.get("semaphore")) : Request.keys(keys(options)).queue(false);
    }

    private static List<String> keys(Map<String, String> options) {
        return list(options.get("keys"));
    }

    private static List<String> list(String text) {
        return text.isEmpty() ? List.of() : List.of(text.split(","));
    }

    private static List<List<String>> lists(String text) {
        return Stream.of(text.split("/")).map(JavaDriver::list).toList();
    }

    private static Controls controls(Map<String, String> options) {
        Controls controls = new Controls();
        if (options.containsKey("capacity")) {
            controls = controls.capacity(Integer.parseInt(options.get("capacity")));
        }
        if (options.containsKey("message")) {
            controls = controls.message(options.get("message"));
        }
        return options.containsKey("rate") ? controls.rate(options.get("rate")) : controls;
    }

    private static Map<String, String> options(List<String> words) {
        return words.stream()
                .map(word -> word.split("=", 2))
                .filter(pair -> pair.length == 2)
                .collect(Collectors.toMap(pair -> pair[0], pair -> pair[1]));
    }

    private static Optional<Duration> seconds(Map<String, String> options, String name) {
        return Optional.ofNullable(options.get(name)).map(Long::parseLong).map(Duration::ofSeconds);
    }

    private String reservationFields(String command) {
        if (current == null || !RESERVATION_COMMANDS.contains(command)) {
            return "";
        }
        return String.join(" ",
                "id=" + current.id(),
                "serial=" + current.serial(),
                "state=" + current.state().name().toLowerCase(Locale.ROOT),
                "token=" + current.token(),
                "keys=" + String.join(",", current.keys()),
                "semaphore=" + current.semaphore().orElse(""),
                "ended=" + current.ended().orElse(""),
                "ahead=" + current.ahead().orElse(-1),
                "away_ahead=" + current.awayAhead(),
                "eta_seconds=" + current.eta().map(Duration::toSeconds).orElse(-1L),
                "poll_after_seconds=" + current.pollAfter().toSeconds(),
                "expires_in_seconds=" + current.remaining().toMillis() / 1000.0,
                "blocked=" + current.blocked().orElse(""),
                "open_at=" + current.openAt().map(Instant::toString).orElse(""));
    }

    private static String errorFields(Exception error) {
        if (error instanceof WaitTooLongException refusal) {
            return "error_retry_after=" + refusal.retryAfter().orElseThrow().toSeconds();
        }
        if (error instanceof WaitTimeoutException timeout) {
            return "outage=" + timeout.outage().isPresent();
        }
        if (error instanceof UnavailableException unavailable) {
            return "error_keys=" + String.join(",", unavailable.keys());
        }
        if (error instanceof SemaphoreClosedException closed) {
            return "error_reason=" + closed.reason();
        }
        return error instanceof NotFoundException gone ? "error_ended=" + gone.ended().orElse("") : "";
    }

    private static String describe(SemaphoreDetails details) {
        SemaphoreStatus status = details.status();
        return String.join(" ",
                "state=" + status.state().name().toLowerCase(Locale.ROOT),
                "capacity=" + status.capacity(),
                "inside=" + status.inside(),
                "waiting=" + status.waiting(),
                "reason=" + status.reason().orElse(""),
                "open_at=" + status.openAt().map(Instant::toString).orElse(""),
                "away=" + details.away(),
                "message=" + details.message().orElse(""),
                "shuffle=" + details.shuffle(),
                "braking=" + details.braking());
    }
}
