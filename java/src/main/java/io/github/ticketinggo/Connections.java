package io.github.ticketinggo;

import java.net.http.HttpClient;
import javax.net.ssl.SSLContext;
import org.jspecify.annotations.Nullable;

/**
 * The current connection pool. JDK 17 can neither close an {@link HttpClient} nor its idle connections, so a pool is discarded by
 * dropping it. It ends once its last exchange has ended and it has been collected.
 */
final class Connections {
    private final @Nullable SSLContext tls;
    private @Nullable HttpClient pool;
    private boolean closed;

    Connections(@Nullable SSLContext tls) {
        this.tls = tls;
        this.pool = newPool();
    }

    synchronized HttpClient current() {
        if (closed) {
            throw Transport.closedError();
        }
        if (pool == null) {
            pool = newPool();
        }
        return pool;
    }

    /** Many exchanges may time out together. Only the first replaces the pool. */
    synchronized void discard(HttpClient failed) {
        if (failed.equals(pool)) {
            pool = null;
        }
    }

    synchronized void close() {
        closed = true;
        pool = null;
    }

    private HttpClient newPool() {
        // HTTP/2 would keep using a silent connection, and a redirect can turn a DELETE into a GET that succeeds.
        HttpClient.Builder builder = HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).followRedirects(HttpClient.Redirect.NEVER);
        if (tls != null) {
            builder.sslContext(tls);
        }
        return builder.build();
    }
}
