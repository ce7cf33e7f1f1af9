package io.github.ticketinggo;

import java.time.Duration;
import java.time.Instant;
import java.util.function.Consumer;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/** Reports each call to the observers, once for all its attempts. */
final class ObservedTransport implements Transport {
    private static final int ACCEPTED = 202;
    /** A proxy can send any text as a code, and results become the labels of metrics. */
    private static final Pattern ERROR_CODE = Pattern.compile("[a-z_]{1,32}");

    final Transport server;
    final Observers observers = new Observers();

    ObservedTransport(Transport server) {
        this.server = server;
    }

    @Override
    public Reply exchange(Call call) throws InterruptedException {
        if (observers.isEmpty()) {
            return server.exchange(call);
        }
        String operation = name(call.operation);
        Consumer<ObservedCall> report = observers.begin(operation);
        Instant start = Instant.now();
        long startNanos = System.nanoTime();
        Throwable failure = null;
        try {
            return server.exchange(call);
        } catch (InterruptedException | RuntimeException | Error e) {
            failure = e;
            throw e;
        } finally {
            Duration duration = Duration.ofNanos(System.nanoTime() - startNanos);
            report.accept(new ObservedCall(operation, result(call, failure), call.member, id(call), start, duration, failure));
        }
    }

    @Override
    public Duration retryFor() {
        return server.retryFor();
    }

    @Override
    public String serverKey(String key) {
        return server.serverKey(key);
    }

    @Override
    public void acceptOnlyReleases() {
        server.acceptOnlyReleases();
    }

    @Override
    public void close() {
        server.close();
        observers.flush();
    }

    private static String name(Operation operation) {
        return switch (operation) {
            case CREATE -> "create";
            case READ -> "read";
            case WAIT -> "wait";
            case RENEW -> "renew";
            case CHANGE -> "change";
            case END -> "delete";
            case LOOKUP -> "lookup";
            case POST_MAP, READ_MAP -> "map";
            case READ_SEMAPHORE, SET_SEMAPHORE, PAUSE_SEMAPHORE, CLOSE_SEMAPHORE, RESUME_SEMAPHORE, DELETE_SEMAPHORE -> "semaphore";
        };
    }

    private static String id(Call call) {
        return switch (call.operation) {
            case CREATE, READ, WAIT, RENEW, CHANGE, END -> call.name;
            default -> "";
        };
    }

    private static String result(Call call, @Nullable Throwable failure) {
        Response response = call.response;
        return switch (failure) {
            case null -> response != null && response.status() == ACCEPTED ? "waiting" : "ok";
            case InterruptedException _, IllegalStateException _ -> "canceled";
            case IndeterminateException _ when call.givenUp -> "canceled";
            case IndeterminateException _ when !call.ownDeadline && call.deadline.passed() -> "timeout";
            case UnexpectedResponseException _, UntrustedServerException _ -> "unexpected";
            case IndeterminateException _ -> "indeterminate";
            case TicketingException _ when response != null && ERROR_CODE.matcher(response.code()).matches() -> response.code();
            case InvalidRequestException _ -> "invalid";
            case BusyException _ -> "busy";
            case TicketingException _ -> "unexpected";
            default -> "indeterminate";
        };
    }
}
