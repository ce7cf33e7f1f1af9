package io.github.ticketinggo;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.Flow;
import org.jspecify.annotations.Nullable;

/**
 * One HTTP request in flight. It collects the body itself for two reasons: to bound its size, and because the future of
 * {@link HttpClient#sendAsync} completes on the common pool, where an application's tasks could hold up a renewal.
 */
final class Exchange {
    private static final int MAX_RESPONSE_BYTES = 1 << 20;

    private final CompletableFuture<Response> response = new CompletableFuture<>();
    /** Null until the constructor has sent the request, which may be after the response. */
    private volatile @Nullable CompletableFuture<?> sending;

    Exchange(HttpClient pool, HttpRequest request) {
        CompletableFuture<?> sent = pool.sendAsync(request, Collector::new);
        sending = sent;
        CompletableFuture<?> unused = sent.whenComplete((ignored, failure) -> {
            if (failure != null) {
                response.completeExceptionally(failure);
            }
        });
    }

    CompletableFuture<Response> response() {
        return response;
    }

    /** Closes the connection, which also tells the server that the caller has left. */
    void abandonIfUnanswered() {
        if (!response.isDone() || response.isCompletedExceptionally()) {
            Objects.requireNonNull(sending).cancel(true);
        }
    }

    private final class Collector implements HttpResponse.BodySubscriber<Response> {
        private final HttpResponse.ResponseInfo head;
        private final ByteArrayOutputStream body = new ByteArrayOutputStream();

        Collector(HttpResponse.ResponseInfo head) {
            this.head = head;
        }

        @Override
        public CompletionStage<Response> getBody() {
            return response;
        }

        @Override
        public void onSubscribe(Flow.Subscription subscription) {
            subscription.request(Long.MAX_VALUE);
        }

        @Override
        public void onNext(List<ByteBuffer> buffers) {
            for (ByteBuffer buffer : buffers) {
                if (body.size() + buffer.remaining() > MAX_RESPONSE_BYTES) {
                    onError(new IOException("the response exceeds " + MAX_RESPONSE_BYTES + " bytes"));
                    return;
                }
                byte[] bytes = new byte[buffer.remaining()];
                buffer.get(bytes);
                body.writeBytes(bytes);
            }
        }

        @Override
        public void onError(Throwable failure) {
            response.completeExceptionally(failure);
        }

        @Override
        public void onComplete() {
            // Left to the JDK, this future would be completed by a task of its own. With up to two processors, that starts a thread.
            CompletableFuture<?> sent = sending;
            if (sent != null && !response.isDone()) {
                sent.complete(null);
            }
            response.complete(new Response(head.statusCode(), head.headers(), body.toString(UTF_8)));
        }
    }
}
