package io.github.ticketinggo;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class JsonTest {
    private static final String SYNTAX = "{}[]\",:\\u0123456789.eE+- \ntruefalsn";

    private final Random random = new Random(1);

    @Test
    void readsWhatItWrites() throws Exception {
        for (int i = 0; i < 5000; i++) {
            Object value = value(4);
            assertThat(Json.read(Json.write(value))).isEqualTo(value);
        }
    }

    @Test
    void damagedTextIsReadOrRejected() throws Exception {
        int rejected = 0;
        for (int i = 0; i < 20_000; i++) {
            StringBuilder text = new StringBuilder(Json.write(value(3)));
            int at = random.nextInt(text.length());
            text.replace(at, at + random.nextInt(3), String.valueOf(SYNTAX.charAt(random.nextInt(SYNTAX.length()))));
            try {
                Json.read(text.toString());
            } catch (Json.SyntaxException e) {
                rejected++;
            }
        }
        assertThat(rejected).isBetween(1, 19_999);
    }

    @Test
    void noTruncatedObjectIsAccepted() {
        for (int i = 0; i < 200; i++) {
            String text = Json.write(Collections.singletonMap("a", value(3)));
            for (int length = 0; length < text.length(); length++) {
                assertThat(Fields.parse(text.substring(0, length))).isEmpty();
            }
        }
    }

    @Test
    void readsEscapesAndSpace() throws Exception {
        assertThat(Json.read(" { \"a\" : [ \"\\b\\f\\n\\r\\t\\/\\uD83d\\ude00é \" , -1.5E+2 ] }\n"))
                .isEqualTo(Map.of("a", List.of("\b\f\n\r\t/😀é ", -150.0)));
    }

    @ParameterizedTest
    @ValueSource(strings = {"", "01", "1.", "+1", "NaN", "[1,]", "[,1]", "{\"a\":1,}", "{a:1}", "[1 2]", "\"\n\"", "\"\\x\"", "\"\\u+123\"", "{}{}"})
    void rejectsWhatIsNotJson(String text) {
        assertThatThrownBy(() -> Json.read(text)).isInstanceOf(Json.SyntaxException.class);
    }

    @Test
    void deepNestingDoesNotOverflowTheStack() {
        assertThatThrownBy(() -> Json.read("[".repeat(1 << 20))).isInstanceOf(Json.SyntaxException.class);
    }

    private Object value(int depth) {
        int size = random.nextInt(4);
        return switch (random.nextInt(depth == 0 ? 4 : 6)) {
            case 0 -> null;
            case 1 -> random.nextBoolean();
            case 2 -> random.nextGaussian() * Math.pow(10, random.nextInt(-30, 30));
            case 3 -> string();
            case 4 -> Stream.generate(() -> value(depth - 1)).limit(size).toList();
            default -> {
                Map<String, Object> object = new LinkedHashMap<>();
                IntStream.range(0, size).forEach(n -> object.put(string(), value(depth - 1)));
                yield object;
            }
        };
    }

    private String string() {
        int bound = random.nextBoolean() ? 0x80 : 0x10000;
        return random.ints(random.nextInt(6), 0, bound).mapToObj(c -> String.valueOf((char) c)).collect(Collectors.joining());
    }
}
