package io.github.ticketinggo;

import java.util.List;
import java.util.Objects;
import java.util.stream.Stream;

/**
 * The locks that the current thread has through {@code @Locked} or the lock registry, where no variable names them. It needs no
 * framework, so other integrations can use it too.
 */
public final class CurrentHolds {
    /** Outermost first. Unset if there are none, so that a pooled thread keeps nothing. */
    private static final ThreadLocal<List<Hold>> HOLDS = new ThreadLocal<>();

    private CurrentHolds() {}

    /** Returns the thread's holds, outermost first. */
    public static List<Hold> all() {
        return Objects.requireNonNullElse(HOLDS.get(), List.of());
    }

    /**
     * Returns the thread's latest hold, for example to read its token.
     *
     * @throws IllegalStateException if it has none
     */
    public static Hold innermost() {
        List<Hold> holds = all();
        if (holds.isEmpty()) {
            throw new IllegalStateException("this thread is in no @Locked method; call that through its bean");
        }
        return holds.get(holds.size() - 1);
    }

    /** Makes a hold current. The same thread must {@link #remove} it. */
    public static void add(Hold hold) {
        HOLDS.set(Stream.concat(all().stream(), Stream.of(hold)).toList());
    }

    /** Undoes {@link #add}, without closing the hold. */
    public static void remove(Hold hold) {
        List<Hold> others = all().stream().filter(other -> !other.equals(hold)).toList();
        if (others.isEmpty()) {
            HOLDS.remove();
        } else {
            HOLDS.set(others);
        }
    }
}
