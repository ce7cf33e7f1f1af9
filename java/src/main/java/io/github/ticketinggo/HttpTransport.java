package io.github.ticketinggo;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.net.ConnectException;
import java.net.URI;
import java.net.URLEncoder;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.StringJoiner;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Predicate;
import javax.net.ssl.SSLContext;
import org.jspecify.annotations.Nullable;

/** Sends a call to one of several addresses, and moves to the next when an attempt gets no answer. */
final class HttpTransport implements Transport {
    /** The shortest pause after every address has failed. Jitter adds up to as much again. */
    static final Duration RETRY_PAUSE = Duration.ofMillis(100);

    private final List<String> addresses;
    private final String token;
    private final Duration retryFor;
    private final Connections connections;
    /** An index into the addresses, modulo their number. */
    private final AtomicInteger current = new AtomicInteger();
    /** What each call is blocked on, so that closing can wake it. */
    private final Map<Call, CompletableFuture<?>> blocked = new ConcurrentHashMap<>();
    private volatile Predicate<Call> accepted = call -> true;

    HttpTransport(List<String> addresses, String token, @Nullable SSLContext tls, Duration retryFor) {
        this.addresses = List.copyOf(addresses);
        this.token = token;
        this.retryFor = Durations.min(retryFor, Deadline.FOREVER);
        this.connections = new Connections(tls);
    }

    /** Returns the pause before a retry. */
    static Duration backoff(TicketingException failure) {
        long jitterNanos = ThreadLocalRandom.current().nextLong(RETRY_PAUSE.toNanos());
        return Durations.max(RETRY_PAUSE, failure.retryAfter().orElse(Duration.ZERO)).plusNanos(jitterNanos);
    }

    @Override
    public Reply exchange(Call call) throws InterruptedException {
        Deadline retries = Deadline.after(call.deadline.cap(call.longPoll.plus(Objects.requireNonNullElse(call.retryFor, retryFor))));
        boolean allUntrusted = true;
        for (int attempt = 1; ; attempt++) {
            int index = current.get();
            TicketingException failure;
            try {
                return attempt(addresses.get(Math.floorMod(index, addresses.size())), call, attempt > 1);
            } catch (IndeterminateException | UntrustedServerException e) {
                failure = e;
            } catch (BusyException e) {
                if (!call.retryBusy) {
                    throw e;
                }
                failure = e;
            }
            current.compareAndSet(index, index + 1);
            call.longPoll = Duration.ZERO;

            allUntrusted = allUntrusted && failure instanceof UntrustedServerException;
            boolean roundOver = attempt % addresses.size() == 0;
            if (roundOver && allUntrusted) {
                throw failure;
            }
            if (roundOver || failure instanceof BusyException) {
                pause(call, retries.cap(Durations.min(backoff(failure), call.maxPause)));
            }
            if (retries.passed()) {
                throw failure instanceof UntrustedServerException ? IndeterminateException.unanswered(failure) : failure;
            }
        }
    }

    @Override
    public void acceptOnlyReleases() {
        accept(accepted.and(call -> call.operation == Operation.END));
    }

    @Override
    public void close() {
        accept(call -> false);
        connections.close();
    }

    private void accept(Predicate<Call> calls) {
        accepted = calls;
        blocked.forEach((call, future) -> {
            if (!calls.test(call)) {
                future.cancel(false);
            }
        });
    }

    private Reply attempt(String address, Call call, boolean retried) throws InterruptedException {
        if (Thread.interrupted()) {
            throw new InterruptedException();
        }
        if (!accepted.test(call)) {
            throw Transport.closedError();
        }
        boolean earlierDoubt = call.inDoubt;
        call.inDoubt = true;
        HttpClient pool = connections.current();
        LeaseClock.Moment sent = SystemClock.read();
        Exchange exchange = new Exchange(pool, request(address, call));
        try {
            Response response = receive(exchange, call);
            call.inDoubt = earlierDoubt || response.leavesDoubt(call.operation);
            return new Reply(response.result(call.operation), response.ended(), sent, SystemClock.read().since(sent), retried);
        } catch (TimeoutException e) {
            connections.discard(pool); // what silenced one connection has probably silenced them all
            call.slack = Durations.min(call.slack.multipliedBy(2), Call.ATTEMPT_TIMEOUT);
            throw IndeterminateException.unanswered(new TimeoutException(address + " did not respond in time"));
        } catch (ExecutionException e) {
            Throwable cause = Objects.requireNonNullElse(e.getCause(), e);
            boolean untrusted = UntrustedServerException.explains(cause);
            boolean unsent = untrusted || cause instanceof ConnectException;
            call.inDoubt = earlierDoubt || !unsent;
            if (untrusted) {
                throw new UntrustedServerException(address, cause);
            }
            throw IndeterminateException.unanswered(new IOException(address + ": " + cause, cause));
        } finally {
            exchange.abandonIfUnanswered();
        }
    }

    /** After an interrupt, the attempt gets its grace to finish. An abandoned PUT could arrive after its DELETE. */
    private Response receive(Exchange exchange, Call call) throws InterruptedException, ExecutionException, TimeoutException {
        Duration timeout = Durations.min(call.longPoll.plus(call.slack), call.deadline.left().plus(call.grace));
        try {
            return block(call, exchange.response(), timeout);
        } catch (InterruptedException interrupt) {
            if (call.operation != Operation.CREATE) {
                throw interrupt;
            }
            try {
                Response response = block(call, exchange.response(), call.grace);
                Thread.currentThread().interrupt();
                return response;
            } catch (ExecutionException | TimeoutException e) {
                throw interrupt;
            }
        }
    }

    private void pause(Call call, Duration length) throws InterruptedException {
        try {
            block(call, new CompletableFuture<Response>(), length);
        } catch (ExecutionException | TimeoutException expected) {
            // Nobody completes this future.
        }
    }

    private Response block(Call call, CompletableFuture<Response> future, Duration timeout)
            throws InterruptedException, ExecutionException, TimeoutException {
        blocked.put(call, future);
        try {
            if (!accepted.test(call)) { // after the put, so that accept cannot miss this call
                throw Transport.closedError();
            }
            return future.get(timeout.toNanos(), TimeUnit.NANOSECONDS);
        } catch (CancellationException e) {
            throw Transport.closedError();
        } finally {
            blocked.remove(call);
        }
    }

    private HttpRequest request(String address, Call call) {
        StringJoiner query = new StringJoiner("&", "?", "").setEmptyValue("");
        if (!call.serial.isEmpty()) {
            query.add("serial=" + URLEncoder.encode(call.serial, UTF_8));
        }
        if (!call.longPoll.isZero()) {
            query.add("wait=" + (call.longPoll.plusMillis(1).minusNanos(1).toMillis() / 1000.0));
        }
        HttpRequest.Builder request = HttpRequest.newBuilder(URI.create(address + call.operation.target(call.name) + query));
        if (!token.isEmpty()) {
            request.header("Authorization", "Bearer " + token);
        }
        boolean hasBody = !call.body.isEmpty() || call.operation == Operation.SET_SEMAPHORE;
        HttpRequest.BodyPublisher body =
                hasBody ? HttpRequest.BodyPublishers.ofString(Json.write(call.body)) : HttpRequest.BodyPublishers.noBody();
        return request.header("Content-Type", "application/json").method(call.operation.method(), body).build();
    }
}
