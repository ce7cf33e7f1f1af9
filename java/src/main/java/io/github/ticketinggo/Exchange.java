package io.github.ticketinggo;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.Flow;

/**
 * One HTTP request in flight. It collects the body itself for two reasons: to bound its size, and because the future of
 * {@link HttpClient#sendAsync} completes on the common pool, where an application's tasks could hold up a renewal.
 */
final class Exchange {
    private static final int MAX_RESPONSE_BYTES = 1 << 20;

    private final CompletableFuture<Response> response = new CompletableFuture<>();
    private final CompletableFuture<?> sending;

    Exchange(HttpClient pool, HttpRequest request) {
        sending = pool.sendAsync(request, Collector::new).whenComplete((ignored, failure) -> {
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
            sending.cancel(true);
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
            response.complete(new Response(head.statusCode(), head.headers(), body.toString(UTF_8)));
        }
    }
}
