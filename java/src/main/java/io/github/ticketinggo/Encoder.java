package io.github.ticketinggo;

import static java.nio.charset.StandardCharsets.US_ASCII;
import static java.nio.charset.StandardCharsets.UTF_8;

import java.net.URLEncoder;
import java.time.Duration;
import java.util.StringJoiner;

/**
 * Turns a call into a single request, or into a line of a stream. Every part is ASCII without line breaks: names are percent-encoded,
 * JSON is escaped, and the builder checks the token.
 */
final class Encoder {
    static final String STREAM_PROTOCOL = "ticketing-stream";

    private static final int USUAL_LINE_BYTES = 256;

    private final String token;

    Encoder(String token) {
        this.token = token;
    }

    byte[] request(Endpoint endpoint, Call call, Duration longPoll) {
        String method = call.operation.method();
        boolean hasBody = !call.body.isEmpty() || call.operation == Operation.SET_SEMAPHORE;
        String body = hasBody ? call.json() : "";
        StringBuilder request = head(endpoint, method, target(call, longPoll)).append("Content-Type: application/json\r\n");
        if (call.leave) {
            request.append("Ticketing-Leave: true\r\n");
        }
        if (call.maxWait != null) {
            request.append("Ticketing-Max-Wait: ").append(call.maxWait.toNanos() / 1e9).append("\r\n");
        }
        if (!method.equals("GET")) {
            request.append("Content-Length: ").append(body.length()).append("\r\n");
        }
        return bytes(request.append("\r\n").append(body));
    }

    /** Returns the request for a stream. */
    byte[] upgrade(Endpoint endpoint) {
        return bytes(head(endpoint, "GET", "/v1/stream").append("Connection: Upgrade\r\nUpgrade: " + STREAM_PROTOCOL + "\r\n\r\n"));
    }

    static byte[] line(int number, Call call, Duration longPoll) {
        StringBuilder line = new StringBuilder(USUAL_LINE_BYTES).append("{\"n\":").append(number);
        line.append(",\"op\":\"").append(call.operation.nameOnStream()).append("\",\"id\":");
        Json.append(line, call.name);
        if (!call.serial.isEmpty()) {
            Json.append(line.append(",\"serial\":"), call.serial);
        }
        if (!longPoll.isZero()) {
            line.append(",\"wait\":").append(seconds(longPoll)).append(call.leave ? ",\"leave\":true" : "");
        }
        if (call.maxWait != null) {
            line.append(",\"max_wait\":").append(call.maxWait.toNanos() / 1e9);
        }
        if (call.body.isEmpty()) {
            return bytes(line.append("}\n"));
        }
        String bodyWithoutOpeningBrace = call.json().substring(1);
        return bytes(line.append(',').append(bodyWithoutOpeningBrace).append('\n'));
    }

    static byte[] cancellation(int number) {
        return ("{\"n\":" + number + ",\"op\":\"cancel\"}\n").getBytes(US_ASCII);
    }

    /** Returns the path and query of a single request. */
    static String target(Call call, Duration longPoll) {
        StringJoiner query = new StringJoiner("&", "?", "").setEmptyValue("");
        if (!call.serial.isEmpty()) {
            query.add("serial=" + URLEncoder.encode(call.serial, UTF_8));
        }
        if (!longPoll.isZero()) {
            query.add("wait=" + seconds(longPoll));
        }
        return call.operation.target(call.name) + query;
    }

    private StringBuilder head(Endpoint endpoint, String method, String target) {
        StringBuilder head = new StringBuilder(endpoint.requestStart(method, target)).append("User-Agent: ticketing-java\r\n");
        return token.isEmpty() ? head : head.append("Authorization: Bearer ").append(token).append("\r\n");
    }

    /** Rounds up to milliseconds. */
    private static double seconds(Duration time) {
        return time.plusMillis(1).minusNanos(1).toMillis() / 1000.0;
    }

    private static byte[] bytes(StringBuilder text) {
        return text.toString().getBytes(US_ASCII);
    }
}
