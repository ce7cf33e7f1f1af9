package io.github.ticketinggo;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Test;

class LockKeysTest {
    private final LockKeys keys = new LockKeys("shop/");

    /** Two releases that differed here would not exclude each other. */
    @Test
    void theMappingIsFixed() {
        assertThat(keys.of("seat-12")).isEqualTo("seat-12");
        assertThat(keys.of("열 A#1 100%\n")).isEqualTo("열%20A%231%20100%25%0A");
        assertThat(keys.of("a".repeat(123))).hasSize(123);
        assertThat(keys.of("a".repeat(124))).startsWith("%%");
        assertThat(keys.of("a".repeat(1_000_000))).isEqualTo("%%cdc76e5c9914fb9281a1c7e284d73e67f1809a48a497200e046d39ccc7112cd0");
    }

    @Test
    void differentNamesGetDifferentValidKeys() {
        Random random = new Random(1);
        List<String> parts = List.of(" ", "%", "20", "%20", "#", "\r", "가", "a".repeat(60));
        Map<String, String> names = new HashMap<>();
        for (int i = 0; i < 5000; i++) {
            String name = random.ints(1 + random.nextInt(6), 0, parts.size()).mapToObj(parts::get).collect(Collectors.joining());
            assertThat(names.computeIfAbsent(Names.checkKey("shop/" + keys.of(name)), key -> name)).isEqualTo(name);
        }
    }
}
