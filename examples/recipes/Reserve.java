import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.time.Duration;
import java.util.UUID;
import java.util.regex.Pattern;

/** Queues for two seats, renews the lease and releases them. Needs Java 17. */
public class Reserve {
    private static final HttpClient CLIENT = HttpClient.newHttpClient();
    private static final String URL =
            System.getenv().getOrDefault("TICKETING_URL", "http://127.0.0.1:5290") + "/v1/reservations/" + UUID.randomUUID();

    public static void main(String[] args) throws IOException, InterruptedException {
        String cart = call("PUT", "", """
                {"keys": ["seat-12", "seat-13"], "queue": true, "lease_seconds": 60}""");
        String query = "?serial=" + field(cart, "serial");
        try {
            while (!field(cart, "state").equals("held")) {
                System.out.println("waiting");
                cart = call("POST", "/wait" + query + "&wait=25", "");
            }
            cart = call("POST", "/renew" + query, "{\"lease_seconds\": 900}");
            System.out.println("held with token " + field(cart, "token")); // record the sale here, fenced by the token
        } finally {
            call("DELETE", query, "");
        }
    }

    /** Every request is safe to retry. */
    private static String call(String method, String path, String body) throws IOException, InterruptedException {
        HttpRequest request = HttpRequest.newBuilder(URI.create(URL + path))
                .method(method, HttpRequest.BodyPublishers.ofString(body))
                .header("Authorization", "Bearer " + System.getenv().getOrDefault("TICKETING_CLIENT_TOKEN", ""))
                .header("Content-Type", "application/json")
                .timeout(Duration.ofSeconds(40))
                .build();
        for (int retries = 5; ; retries--) {
            HttpResponse<String> response = CLIENT.send(request, HttpResponse.BodyHandlers.ofString());
            int status = response.statusCode();
            if (status < 300) {
                return response.body();
            }
            if (retries == 0 || (status != 429 && status != 503)) {
                throw new IOException("HTTP " + status + ": " + response.body());
            }
            Thread.sleep(1000 * response.headers().firstValueAsLong("Retry-After").orElse(1));
        }
    }

    /** The JDK has no JSON parser. Use your application's in place of this. */
    private static String field(String json, String name) {
        return Pattern.compile('"' + name + "\":\\s*\"([^\"]*)").matcher(json).results().findFirst().orElseThrow().group(1);
    }
}
