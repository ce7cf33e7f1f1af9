package io.github.ticketinggo.spring;

import io.github.ticketinggo.InvalidRequestException;
import java.time.temporal.TemporalAccessor;
import java.util.List;
import java.util.UUID;
import org.jspecify.annotations.Nullable;
import org.springframework.core.convert.TypeDescriptor;
import org.springframework.expression.TypeConverter;
import org.springframework.expression.spel.support.StandardTypeConverter;

/**
 * Turns values into lock names. The text of any other value, such as an entity or a list of seats, would give two buyers of one seat
 * different keys, and both would pass the fence.
 *
 * <p>As a converter, it applies the same rule to the operands of SpEL's {@code +}, except null, which SpEL never converts.
 */
final class LockNames implements TypeConverter {
    /** Types whose text is the same in every process. */
    private static final List<Class<?>> TYPES = List.of(CharSequence.class, Number.class, Character.class, UUID.class, TemporalAccessor.class);

    private final TypeConverter standard = new StandardTypeConverter();
    private final String origin;

    /** The origin starts each error message. */
    LockNames(String origin) {
        this.origin = origin;
    }

    String of(@Nullable Object value) {
        if (value instanceof Enum<?> constant) {
            return constant.name();
        }
        if (value == null || value.toString().isEmpty()) {
            throw invalid("a name is null or empty");
        }
        if (TYPES.stream().noneMatch(type -> type.isInstance(value))) {
            throw invalid("a " + value.getClass().getName() + " is no name; use its ID, as in #seat.id or #seats.!['seat-' + id]");
        }
        return value.toString();
    }

    InvalidRequestException invalid(String problem) {
        return new InvalidRequestException(origin + ": " + problem);
    }

    /** SpEL falls back on toString for what cannot be converted, so this accepts every source of a string. */
    @Override
    public boolean canConvert(@Nullable TypeDescriptor source, TypeDescriptor target) {
        return target.getType() == String.class || standard.canConvert(source, target);
    }

    @Override
    public @Nullable Object convertValue(@Nullable Object value, @Nullable TypeDescriptor source, TypeDescriptor target) {
        boolean becomesText = target.getType() == String.class && !(value instanceof String);
        return becomesText ? of(value) : standard.convertValue(value, source, target);
    }
}
