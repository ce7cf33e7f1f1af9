package io.github.ticketinggo;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.util.Map;

/** A standalone ticketingd on free ports. */
final class Daemon implements AutoCloseable {
    static final String TOKEN = "the-client-token-of-the-test";
    private static final String ADMIN_TOKEN = "the-admin-token-of-the-test";

    private final Child child;
    final String address;
    private final String adminAddress;

    Daemon(Map<String, String> settings) {
        ProcessBuilder builder = new ProcessBuilder(
                Child.program("ticketingd"), "--bind", "off", "--admin-bind", "127.0.0.1:0", "--http-bind", "127.0.0.1:0");
        builder.environment().clear();
        builder.environment().putAll(Map.of("CLIENT_TOKENS", TOKEN, "ADMIN_TOKEN", ADMIN_TOKEN, "LOG_FORMAT", "json"));
        builder.environment().putAll(settings);
        child = new Child(builder);
        address = logged("http");
        adminAddress = logged("admin");
    }

    TicketingBuilder client() {
        return Ticketing.at(address).token(TOKEN);
    }

    TicketingAdmin admin() {
        return Ticketing.at(adminAddress).token(ADMIN_TOKEN).buildAdmin();
    }

    void forceRelease(String key, long token) throws IOException, InterruptedException {
        HttpRequest request = HttpRequest.newBuilder(URI.create("http://" + adminAddress + "/keys/" + key + "/release"))
                .headers("Authorization", "Bearer " + ADMIN_TOKEN, "Content-Type", "application/json")
                .POST(HttpRequest.BodyPublishers.ofString(Json.write(Map.of("token", token, "why", "test"))))
                .build();
        assertThat(HttpClient.newHttpClient().send(request, HttpResponse.BodyHandlers.ofString()).statusCode()).isEqualTo(200);
    }

    @Override
    public void close() {
        child.close();
    }

    private String logged(String field) {
        return Fields.parse(child.awaitLine("\"" + field + "\":\"")).orElseThrow().text(field).orElseThrow();
    }
}
