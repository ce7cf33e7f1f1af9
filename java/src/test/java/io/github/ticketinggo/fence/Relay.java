package io.github.ticketinggo.fence;

import static java.nio.charset.StandardCharsets.ISO_8859_1;

import io.github.ticketinggo.Waits;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.net.URI;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.SQLException;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.UnaryOperator;

/** Relays one connection to a database, and counts its round trips: the responses that follow a request. */
final class Relay {
    private final AtomicInteger roundTrips = new AtomicInteger();
    private final AtomicBoolean asked = new AtomicBoolean();

    /** Opens the connection. The relay rewrites what the driver sends, and ends when the connection is closed. */
    Connection connect(Database database, UnaryOperator<String> rewrite) throws IOException, SQLException {
        int port = URI.create(database.url().substring("jdbc:".length())).getPort();
        InetAddress loopback = InetAddress.getLoopbackAddress();
        try (ServerSocket listener = new ServerSocket(0, 1, loopback)) {
            var _ = Waits.inThread(() -> {
                try (Socket driver = listener.accept(); Socket server = new Socket(loopback, port)) {
                    var unusedResponses = Waits.inThread(() -> forward(server, driver, this::respond));
                    return forward(driver, server, rewrite.andThen(this::request)::apply);
                }
            });
            return DriverManager.getConnection(database.url().replace(":" + port, ":" + listener.getLocalPort()));
        }
    }

    /** Returns the round trips that an action takes. */
    int count(Runnable action) {
        int before = roundTrips.get();
        action.run();
        return roundTrips.get() - before;
    }

    /** PostgreSQL's driver may send BEGIN in a packet of its own, but does not wait for the response. */
    private String request(String data) {
        if (!data.endsWith("BEGIN\0")) {
            asked.set(true);
        }
        return data;
    }

    private String respond(String data) {
        boolean first = asked.getAndSet(false);
        if (first) {
            roundTrips.incrementAndGet();
        }
        return data;
    }

    private static boolean forward(Socket from, Socket to, UnaryOperator<String> filter) throws IOException {
        byte[] buffer = new byte[65_536];
        to.setTcpNoDelay(true);
        while (true) {
            int length = from.getInputStream().read(buffer);
            if (length < 0) {
                return true;
            }
            to.getOutputStream().write(filter.apply(new String(buffer, 0, length, ISO_8859_1)).getBytes(ISO_8859_1));
        }
    }
}
