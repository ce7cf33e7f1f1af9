package io.github.ticketinggo;

import java.time.Duration;
import java.time.Instant;
import java.time.OffsetDateTime;
import java.time.format.DateTimeParseException;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.stream.Stream;

/** A JSON object with typed access. A field of another type counts as absent. */
record Fields(Map<?, ?> values) {
    static final Fields NONE = new Fields(Map.of());

    /** Returns nothing unless the text is a JSON object. */
    static Optional<Fields> parse(String text) {
        try {
            return Json.read(text) instanceof Map<?, ?> object ? Optional.of(new Fields(object)) : Optional.empty();
        } catch (Json.SyntaxException e) {
            return Optional.empty();
        }
    }

    Optional<String> text(String name) {
        return get(name, String.class);
    }

    Optional<Boolean> flag(String name) {
        return get(name, Boolean.class);
    }

    OptionalInt integer(String name) {
        return values.get(name) instanceof Number number ? OptionalInt.of(number.intValue()) : OptionalInt.empty();
    }

    /** Reads a number of seconds. */
    Optional<Duration> duration(String name) {
        return get(name, Number.class).map(seconds -> Duration.ofNanos((long) (Math.max(0, seconds.doubleValue()) * 1e9)));
    }

    Optional<Instant> time(String name) {
        try {
            return text(name).map(time -> OffsetDateTime.parse(time).toInstant());
        } catch (DateTimeParseException e) {
            return Optional.empty();
        }
    }

    Optional<Fields> object(String name) {
        return values.get(name) instanceof Map<?, ?> object ? Optional.of(new Fields(object)) : Optional.empty();
    }

    List<String> texts(String name) {
        return textsOf(elements(name));
    }

    List<List<String>> lists(String name) {
        return elements(name).filter(List.class::isInstance).map(list -> textsOf(((List<?>) list).stream())).toList();
    }

    List<Fields> objects(String name) {
        return elements(name).filter(Map.class::isInstance).map(object -> new Fields((Map<?, ?>) object)).toList();
    }

    /** Reads the lower-case name of a constant, which must be present. */
    <E extends Enum<E>> E constant(String name, Class<E> type) {
        String value = text(name).orElse("");
        try {
            return Enum.valueOf(type, value.toUpperCase(Locale.ROOT));
        } catch (IllegalArgumentException e) {
            throw new UnexpectedResponseException("the response has the unknown state " + Json.write(value));
        }
    }

    /** Returns the fencing token, or 0 if there is none. */
    long token() {
        try {
            return Long.parseUnsignedLong(text("token").orElse("0"));
        } catch (NumberFormatException e) {
            throw new UnexpectedResponseException("the response has a malformed token");
        }
    }

    private static List<String> textsOf(Stream<?> elements) {
        return elements.filter(String.class::isInstance).map(String.class::cast).toList();
    }

    private Stream<?> elements(String name) {
        return values.get(name) instanceof List<?> list ? list.stream() : Stream.empty();
    }

    private <T> Optional<T> get(String name, Class<T> type) {
        return Optional.ofNullable(values.get(name)).filter(type::isInstance).map(type::cast);
    }
}
