package io.github.ticketinggo;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.lang.invoke.MethodHandles;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.UnaryOperator;
import javax.tools.ToolProvider;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

@Tag("servers")
class DaemonSeatsTest extends SeatsContract {
    private static final String PRINTED = """
            package io.github.ticketinggo;

            import java.time.Duration;
            import java.util.List;

            class PrintedSeats {
                static String run(Ticketing ticketing, String cartId, DaemonSeatsTest.Orders orders) {
                    {example}
                    return hall.states();
                }
            }
            """;

    /** The shop of the README's example. */
    record Orders(List<String> soldSeats) {
        void sell(Reservation cart) {
            soldSeats.addAll(cart.keys());
        }
    }

    /** Lets a test see and replace each call on its way to the daemon. */
    private record Intercepted(Transport server, UnaryOperator<Call> replace) implements Transport {
        @Override
        public Reply exchange(Call call) throws InterruptedException {
            return server.exchange(replace.apply(call));
        }

        @Override
        public Duration retryFor() {
            return Duration.ZERO;
        }

        @Override
        public void acceptOnlyReleases() {
            server.acceptOnlyReleases();
        }

        @Override
        public void close() {
            server.close();
        }
    }

    private static Daemon daemon;

    @BeforeAll
    static void start() {
        daemon = new Daemon(Map.of());
    }

    @AfterAll
    static void stop() {
        daemon.close();
    }

    @BeforeEach
    void open() {
        ticketing = daemon.client().build();
        admin = daemon.admin();
    }

    private static Ticketing intercepted(UnaryOperator<Call> replace) {
        Transport http = new HttpTransport(List.of("http://" + daemon.address),
                Daemon.TOKEN, null, null, Waits.PATIENCE, true);
        return new Client(new Intercepted(http, replace), new ManualClock(), new Refusals(false));
    }

    @Test
    void aMapIsPostedOnceAndAgainWhenTheLeaderHasForgottenIt() {
        List<Operation> sent = new ArrayList<>();
        UnaryOperator<Call> forgetAtTheThirdCall = call -> {
            sent.add(call.operation);
            return sent.size() == 3 ? new Call(call.operation, "0".repeat(64)) : call;
        };
        try (Ticketing shop = intercepted(forgetAtTheThirdCall)) {
            SeatMap hall = shop.seatMap(seats(0, 2));
            take(seats(1, 2));
            assertThat(sent).isEmpty();
            assertThat(List.of(hall.states(), hall.states(), hall.states(), hall.states())).containsOnly("fh");
        }
        assertThat(sent).containsExactly(Operation.POST_MAP, Operation.READ_MAP, Operation.READ_MAP, Operation.POST_MAP, Operation.READ_MAP);
    }

    @Test
    void aResponseForOtherKeysIsAnError() {
        try (Ticketing shop = intercepted(call -> call.body(Map.of("keys", seats(0, 3))))) {
            assertThatThrownBy(shop.seatMap(seats(0, 2))::states).isInstanceOf(UnexpectedResponseException.class);
        }
    }

    @Test
    void aPickThatIsAlwaysOvertakenEndsWithTheTimeForRetries() {
        take(seats(0, 1));
        Map<String, Object> taken = Request.pick(1, List.of(seats(0, 1))).body();
        try (Ticketing shop = intercepted(call -> call.operation == Operation.CREATE ? call.body(taken) : call)) {
            SeatMap hall = shop.seatMap(seats(0, 1100));
            assertThatThrownBy(() -> hall.pick(ann, 1, List.of(seats(0, 1100)), Set::of, LONG)).isInstanceOf(UnavailableException.class);
        }
    }

    @Test
    void thePrefixAppliesToMapsAndCandidates() {
        try (Ticketing shop = daemon.client().keyPrefix("shop/").build()) {
            SeatMap hall = shop.seatMap(seats(0, 6));
            List<List<String>> rows = List.of(seats(0, 6));
            Reservation cart = hall.pick(ann, 2, rows, () -> seats(0, 1), LONG);
            assertThat(cart.keys()).isEqualTo(seats(1, 3));
            assertThat(cart.serverKeys()).isEqualTo(seats(1, 3).stream().map(seat -> "shop/" + seat).toList());
            assertThat(hall.pick(ann, 2, rows, Set::of, LONG).token()).isEqualTo(cart.token());
            assertThat(shop.create(event, Request.pick(2, rows)).keys()).isEqualTo(seats(3, 5));
            assertThat(hall.states()).isEqualTo("fhhhhf");

            String withoutPrefix = take(seats(0, 2)).id();
            assertThatThrownBy(() -> hall.pick(withoutPrefix, 2, rows, Set::of, LONG)).isInstanceOf(ConflictException.class);
        }
    }

    @Test
    void longListsFitTheLimitsWithTheirPrefixAndEscapes() {
        List<String> seats = seats(0, 8000);
        try (Ticketing shop = daemon.client().keyPrefix("é".repeat(20)).build()) { // 120 bytes in JSON
            SeatMap hall = shop.seatMap(seats);
            assertThat(hall.pick(ann, 2, List.of(seats.reversed()), Set::of, LONG).keys()).isEqualTo(seats(7998, 8000));
            assertThat(hall.states()).isEqualTo("f".repeat(7998) + "hh");
        }
    }

    @Test
    void picksAroundTheLengthOfAStreamsLineSucceed() {
        for (int length = 940; length <= 1000; length += 3) {
            List<String> keys = seats(0, length).stream().map(seat -> seat + "x".repeat(17)).toList(); // 34 bytes each in JSON
            String longestId = ann + "\"".repeat(128 - ann.length());
            Reservation cart = ticketing.create(longestId, Request.pick(1, List.of(keys)));
            assertThat(cart.keys()).containsExactly(keys.getFirst());
            cart.end();
        }
    }

    @Test
    void theGuidesExampleRunsAsPrinted(@TempDir Path directory) throws Exception {
        String section = Files.readString(Path.of("README.md")).split("## Numbered seats", 2)[1];
        String example = section.split("```(java)?", 3)[1];
        Path source = Files.writeString(directory.resolve("PrintedSeats.java"), PRINTED.replace("{example}", example));
        assertThat(ToolProvider.getSystemJavaCompiler().run(null, null, null, "-proc:none", source.toString())).isZero();
        Class<?> printed = MethodHandles.lookup().defineClass(Files.readAllBytes(directory.resolve("PrintedSeats.class")));
        Orders orders = new Orders(new ArrayList<>(List.of("A2")));
        Object states = printed.getDeclaredMethod("run", Ticketing.class, String.class, Orders.class).invoke(null, ticketing, ann, orders);
        assertThat(states).isEqualTo("fffhhf");
        assertThat(orders.soldSeats()).containsExactly("A2", "B1", "B2");
    }
}
