package io.github.ticketinggo;

import static org.assertj.core.api.Assertions.assertThat;

import io.github.ticketinggo.fence.Database;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.springframework.jdbc.core.JdbcTemplate;

/** Two Spring Boot processes with 100 threads each sell seats from PostgreSQL, under a cluster of three. */
@Tag("servers")
class ShopTest {
    private static final int SALES_PER_PHASE = 30;

    private final JdbcTemplate jdbc = Database.POSTGRESQL.jdbc();

    @Test
    @Timeout(value = 10, unit = TimeUnit.MINUTES)
    void eachSeatIsSoldOnceThroughALeaderKillAndAFrozenHolder() throws Exception {
        jdbc.execute("CREATE TABLE sales (seat int, buyer text)");
        ProcessBuilder startCluster = new ProcessBuilder(
                Child.program("cluster"), "--server", Child.program("ticketingd"), "--cli", Child.program("ticketing"), "--json");
        startCluster.environment().keySet().retainAll(List.of("PATH", "TMPDIR"));
        try (Child cluster = new Child(startCluster)) {
            Fields nodes = Fields.parse(cluster.awaitLine("identity_fingerprint")).orElseThrow();
            try (Child frozen = startInstance(nodes); Child other = startInstance(nodes)) {
                frozen.awaitLine("confirmed");
                other.awaitLine("confirmed");
                awaitMoreSales();

                killLeader(nodes);
                awaitMoreSales();

                sellPastAFrozenHolder(frozen, other);
                awaitMoreSales();

                frozen.send("stop");
                other.send("stop");
                frozen.awaitLine("stopped");
                other.awaitLine("stopped");
                List<String> sales = jdbc.queryForList("SELECT 'confirmed ' || seat || ' ' || buyer FROM sales", String.class);
                assertThat(jdbc.queryForList("SELECT seat FROM sales", Integer.class)).doesNotHaveDuplicates();
                assertThat(sales).containsAll(frozen.lines("confirmed")).containsAll(other.lines("confirmed"));
                assertThat(frozen.lines("confirmed 0 ")).isEmpty();
            }
        }
    }

    private void sellPastAFrozenHolder(Child frozen, Child other) throws Exception {
        frozen.send("stall");
        frozen.awaitLine("stalled");
        frozen.signal("STOP");
        try {
            other.send("buy");
            other.awaitLine("seat 0 is gone");
        } finally {
            frozen.signal("CONT");
        }
        frozen.send("resume");
        frozen.awaitLine("seat 0 is gone");
    }

    private void awaitMoreSales() {
        Supplier<Integer> sold = () -> jdbc.queryForObject("SELECT COUNT(*) FROM sales", Integer.class);
        int target = sold.get() + SALES_PER_PHASE;
        Waits.until(() -> sold.get() >= target);
    }

    private static Child startInstance(Fields nodes) {
        return new Child(new ProcessBuilder(
                Path.of(System.getProperty("java.home"), "bin", "java").toString(), "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC",
                "-cp", System.getProperty("java.class.path"), "io.github.ticketinggo.shop.ShopInstance",
                "--ticketing.addresses=" + String.join(",", nodes.texts("http")),
                "--spring.datasource.url=" + Database.POSTGRESQL.url()));
    }

    private static void killLeader(Fields nodes) {
        HttpClient http = HttpClient.newHttpClient();
        Waits.until(() -> {
            for (int slot = 0; slot < nodes.texts("admin").size(); slot++) {
                HttpRequest status = HttpRequest.newBuilder(URI.create("http://" + nodes.texts("admin").get(slot) + "/status")).build();
                Fields page = Fields.parse(http.send(status, HttpResponse.BodyHandlers.ofString()).body()).orElseThrow();
                if (page.object("cluster").flatMap(state -> state.text("role")).orElse("").equalsIgnoreCase("leader")) {
                    Number pid = (Number) ((List<?>) nodes.values().get("pids")).get(slot);
                    return ProcessHandle.of(pid.longValue()).orElseThrow().destroyForcibly();
                }
            }
            return false;
        });
    }
}
