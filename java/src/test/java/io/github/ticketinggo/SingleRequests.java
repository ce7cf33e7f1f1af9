package io.github.ticketinggo;

import com.sun.net.httpserver.HttpServer;

/** Keeps a client from using streams, for tests that look at its requests. */
final class SingleRequests {
    /** The one refusal of a stream that lasts and is not logged. */
    static final int REFUSAL = 401;

    private SingleRequests() {}

    static void force(HttpServer server, String prefix) {
        server.createContext(prefix + "/v1/stream", exchange -> {
            try (exchange) {
                exchange.getRequestBody().readAllBytes();
                exchange.sendResponseHeaders(REFUSAL, -1);
            }
        });
    }
}
