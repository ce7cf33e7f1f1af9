package io.github.ticketinggo.internal;

import io.github.ticketinggo.Hold;
import io.github.ticketinggo.Holder;
import java.lang.reflect.Method;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/** A running {@code @Locked} method, as its advisors and the fence see it. Only its own thread uses it. */
public final class LockedCall implements AutoCloseable {
    private static final ThreadLocal<LockedCall> INNERMOST = new ThreadLocal<>();

    /** The annotated method. */
    public final Method method;
    /** Its lock. */
    public final Hold hold;
    /** The objects from which the keys were read, such as the seat of {@code #seat.id}. */
    public final List<Object> keySources;
    /** With {@code fenced = true}, the arguments that are not null, and the elements of those that are collections. */
    public final List<Object> arguments;
    /** Whether the method has {@code fenced = true}. */
    public final boolean fencedByAnnotation;
    /** Whether the caller already had a transaction. */
    public final boolean joinsTransaction;

    private final @Nullable LockedCall outer = INNERMOST.get();
    private boolean fenced;

    private LockedCall(Method method, Hold hold, List<Object> keySources, List<Object> arguments, boolean fencedByAnnotation,
            boolean joinsTransaction) {
        this.method = method;
        this.hold = hold;
        this.keySources = keySources;
        this.arguments = arguments;
        this.fencedByAnnotation = fencedByAnnotation;
        this.joinsTransaction = joinsTransaction;
        this.fenced = under(hold).stream().anyMatch(LockedCall::isFenced);
    }

    /** Makes a call the thread's innermost until it is closed. */
    public static LockedCall enter(Method method, Hold hold, List<Object> keySources, List<Object> arguments, boolean fencedByAnnotation,
            boolean joinsTransaction) {
        LockedCall call = new LockedCall(method, hold, keySources, arguments, fencedByAnnotation, joinsTransaction);
        INNERMOST.set(call);
        return call;
    }

    /** Returns the thread's latest call, if it is in one. */
    public static @Nullable LockedCall innermost() {
        return INNERMOST.get();
    }

    /** Returns the thread's calls that run under a holder's grant. There are several after a re-entry. */
    public static List<LockedCall> under(Holder holder) {
        List<LockedCall> calls = new ArrayList<>();
        for (LockedCall call = INNERMOST.get(); call != null; call = call.outer) {
            if (call.hold.token() == holder.token()) {
                calls.add(call);
            }
        }
        return calls;
    }

    /** Notes that the lock has passed the fence. */
    public void markFenced() {
        fenced = true;
    }

    /** Reports whether the lock has passed the fence. */
    public boolean isFenced() {
        return fenced;
    }

    @Override
    public void close() {
        if (outer == null) {
            INNERMOST.remove();
        } else {
            INNERMOST.set(outer);
        }
    }
}
