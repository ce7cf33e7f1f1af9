package io.github.ticketinggo;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.opentelemetry.api.common.AttributeKey;
import io.opentelemetry.api.trace.Span;
import io.opentelemetry.api.trace.Tracer;
import io.opentelemetry.context.Scope;
import io.opentelemetry.sdk.testing.exporter.InMemorySpanExporter;
import io.opentelemetry.sdk.trace.SdkTracerProvider;
import io.opentelemetry.sdk.trace.export.SimpleSpanProcessor;
import java.io.IOException;
import java.lang.invoke.MethodHandles;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import javax.tools.ToolProvider;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** What observers see of calls to the daemon, and that they cannot harm those. */
@Tag("servers")
class ObserverTest {
    interface Guide {
        Ticketing build(String addresses, Tracer tracer);
    }

    private static final String GUIDE = """
            package io.github.ticketinggo;

            import io.opentelemetry.api.trace.*;
            import io.opentelemetry.context.Context;

            class PrintedObserver implements ObserverTest.Guide {
                public Ticketing build(String addresses, Tracer tracer) {
                    {lines}
                    return ticketing;
                }
            }
            """;
    /** Nothing listens there. */
    private static final String DEAD = "127.0.0.1:1";

    @AutoClose
    private final Daemon daemon = new Daemon(Map.of("CLIENT_TOKENS", ""));
    private final List<ObservedCall> calls = new CopyOnWriteArrayList<>();

    private Ticketing observed(String addresses) {
        return Ticketing.at(addresses).observer(calls::add).build();
    }

    private void awaitCalls(String... expected) {
        Waits.until(() -> calls.size() >= expected.length);
        assertThat(calls).extracting(call -> String.join(" ", call.operation(), call.result(), call.id()).strip())
                .containsExactlyInAnyOrder(expected);
    }

    @Test
    void eachCallHasItsOperationResultAndId() {
        Instant before = Instant.now();
        try (Ticketing ticketing = Ticketing.at(daemon.address).keyPrefix("shop:").observer(calls::add).build()) {
            Reservation cart = ticketing.create("a", Request.keys("seat-1").lease(Duration.ofMinutes(20)));
            assertThatThrownBy(() -> ticketing.create("b", Request.keys("seat-1"))).isInstanceOf(UnavailableException.class);
            ticketing.create("c", Request.keys("seat-1").queue(true)).poll();
            cart.renew();
            cart.change(List.of("seat-1", "seat-2"));
            assertThat(ticketing.get("d")).isEmpty();
            ticketing.lookup(List.of("seat-1"));
            ticketing.seatMap(List.of("seat-1")).states();
            assertThatThrownBy(() -> ticketing.semaphore("door")).isInstanceOf(UnknownSemaphoreException.class);
            cart.end();
        }
        awaitCalls("create ok a", "create unavailable b", "create waiting c", "wait waiting c", "renew ok a", "change ok a",
                "read not_found d", "lookup ok", "map ok", "semaphore unknown_semaphore", "delete ok a");
        assertThat(calls).allSatisfy(call -> {
            assertThat(call.member()).isEqualTo("http://" + daemon.address);
            assertThat(call.start()).isAfterOrEqualTo(before);
            assertThat(call.duration()).isPositive();
        });
    }

    @Test
    void aFailoverIsOneCallWithItsLastMember() {
        try (Ticketing ticketing = observed(DEAD + "," + daemon.address)) {
            ticketing.create("a", Request.keys("seat-1"));
        }
        awaitCalls("create ok a");
        assertThat(calls.getFirst().member()).isEqualTo("http://" + daemon.address);
    }

    @Test
    void anOutageIsIndeterminate() {
        try (Ticketing ticketing = Ticketing.at(DEAD).retryFor(Duration.ofMillis(1)).observer(calls::add).build()) {
            assertThatThrownBy(() -> ticketing.get("a")).isInstanceOf(IndeterminateException.class);
        }
        awaitCalls("read indeterminate a");
        assertThat(calls.getFirst().failure()).isInstanceOf(IndeterminateException.class);
    }

    @Test
    void theCallersOwnLimitIsATimeout() {
        try (Ticketing ticketing = observed(DEAD)) {
            assertThatThrownBy(() -> ticketing.lock("seat-1", Duration.ofMillis(1))).isInstanceOf(TicketingException.class);
        }
        Waits.until(() -> !calls.isEmpty());
        assertThat(calls).extracting(ObservedCall::result).containsOnly("timeout");
    }

    @Test
    void anInterruptCancelsACall() throws IOException {
        try (ServerSocket silent = new ServerSocket(0, 1, InetAddress.getLoopbackAddress());
                Ticketing ticketing = observed("localhost:" + silent.getLocalPort())) {
            Future<?> caller = Waits.inThread(() -> ticketing.get("a"));
            try (var _ = silent.accept()) {
                caller.cancel(true);
                awaitCalls("read canceled a");
            }
        }
    }

    @Test
    void aStuckObserverStopsNeitherRenewalsNorTheRelease() throws InterruptedException {
        CompletableFuture<Void> stuck = new CompletableFuture<>();
        Consumer<ObservedCall> slow = _ -> stuck.join();
        try (Ticketing ticketing = Ticketing.at(daemon.address).observer(calls::add).observer(slow).build()) {
            try (Hold hold = ticketing.lock(Request.keys("seat-1").lease(Duration.ofSeconds(6)), Waits.PATIENCE)) {
                Waits.until(() -> calls.stream().filter(call -> call.operation().equals("renew")).count() >= 2);
                hold.check();
            }
            assertThat(ticketing.lookup(List.of("seat-1"))).containsEntry("seat-1", KeyState.FREE);
            stuck.complete(null);
        }
    }

    @Test
    void aFailingObserverHarmsNeitherTheCallNorOtherObservers() {
        Runnable fail = () -> {
            throw new NoClassDefFoundError("a tracing library");
        };
        TicketingBuilder builder = Ticketing.at(daemon.address).observer(_ -> fail.run());
        builder.observer(() -> {
            fail.run();
            return "";
        }, (_, call) -> calls.add(call));
        try (Ticketing ticketing = builder.observer(calls::add).build()) {
            assertThat(ticketing.create("a", Request.keys("seat-1")).state()).isEqualTo(Reservation.State.HELD);
        }
        awaitCalls("create ok a");
    }

    @Test
    void theBacklogIsBounded() {
        CompletableFuture<Void> stuck = new CompletableFuture<>();
        AtomicInteger delivered = new AtomicInteger();
        Observers observers = new Observers();
        observers.add(_ -> _ -> {
            stuck.join();
            delivered.incrementAndGet();
        });
        ObservedCall call = new ObservedCall("read", "ok", "", "a", Instant.EPOCH, Duration.ZERO, null);
        for (int i = 0; i < Observers.MAX_PENDING_CALLS + 100; i++) {
            observers.begin("read").accept(call);
        }
        stuck.complete(null);
        Waits.until(() -> delivered.get() >= Observers.MAX_PENDING_CALLS);
        observers.flush();
        assertThat(delivered).hasValue(Observers.MAX_PENDING_CALLS);
    }

    @Test
    void theGuidesLinesGiveChildSpans(@TempDir Path directory) throws Exception {
        InMemorySpanExporter exporter = InMemorySpanExporter.create();
        try (SdkTracerProvider provider = SdkTracerProvider.builder().addSpanProcessor(SimpleSpanProcessor.create(exporter)).build();
                Ticketing ticketing = compileGuide(directory).build(daemon.address, provider.get("shop"))) {
            Span checkout = provider.get("shop").spanBuilder("checkout").startSpan();
            try (Scope _ = checkout.makeCurrent()) {
                ticketing.create("cart-1", Request.keys("seat-1"));
            }
            Waits.until(() -> !exporter.getFinishedSpanItems().isEmpty());
            assertThat(exporter.getFinishedSpanItems()).singleElement().satisfies(span -> {
                assertThat(span.getName()).isEqualTo("ticketing create");
                assertThat(span.getParentSpanContext()).isEqualTo(checkout.getSpanContext());
                assertThat(span.getEndEpochNanos()).isGreaterThan(span.getStartEpochNanos());
                assertThat(span.getAttributes().asMap()).containsOnly(
                        Map.entry(AttributeKey.stringKey("ticketing.result"), "ok"),
                        Map.entry(AttributeKey.stringKey("ticketing.member"), "http://" + daemon.address),
                        Map.entry(AttributeKey.stringKey("ticketing.id"), "cart-1"));
            });
        }
    }

    private static Guide compileGuide(Path directory) throws IOException, ReflectiveOperationException {
        Matcher block = Pattern.compile("```java\n([^`]*\\.observer\\(Context::current[^`]*)```").matcher(Files.readString(Path.of("README.md")));
        assertThat(block.find()).as("the README has lines for OpenTelemetry").isTrue();
        Path source = Files.writeString(directory.resolve("PrintedObserver.java"), GUIDE.replace("{lines}", block.group(1)));
        String[] arguments = {"-proc:none", "-cp", System.getProperty("java.class.path"), source.toString()};
        assertThat(ToolProvider.getSystemJavaCompiler().run(null, null, null, arguments)).isZero();
        Class<?> printed = MethodHandles.lookup().defineClass(Files.readAllBytes(directory.resolve("PrintedObserver.class")));
        return printed.asSubclass(Guide.class).getDeclaredConstructor().newInstance();
    }
}
