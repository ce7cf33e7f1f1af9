package io.github.ticketinggo.spring;

import io.github.ticketinggo.LeaseLostException;
import io.github.ticketinggo.LockKeys;
import io.github.ticketinggo.UnavailableException;
import io.github.ticketinggo.fence.SpringFence;
import java.lang.annotation.Documented;
import java.lang.annotation.ElementType;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;

/**
 * Runs a bean's method under a lock, which is renewed until the method ends.
 *
 * <p>The lock is taken before the method's transaction begins, and released after it has ended. If the caller already has a
 * transaction, the lock is kept until that one ends. Set {@link #fenced} if the method writes to the database: a
 * commit without a fence logs a warning, once per method.
 *
 * <p>The call fails with {@link UnavailableException} if there is no grant in time, and with {@link LeaseLostException} after the
 * method if the lease was lost, unless its last fenced transaction has committed. A loss that is known before the commit rolls the
 * transaction back.
 *
 * <p>As with {@code @Transactional}, a call from within the same object bypasses the annotation. {@link SpringFence#guard()} then
 * fails. The application does not start if the method is private, static or final, or returns a future or a publisher,
 * or a deferred response of Spring MVC. Neither does it start if the method is a lifecycle callback, such as a
 * {@code @PostConstruct} method, because Spring calls those without the lock.
 */
@Documented
@Retention(RetentionPolicy.RUNTIME)
@Target(ElementType.METHOD)
public @interface Locked {
    /**
     * A SpEL expression over the parameters, such as {@code #order.seatIds} or {@code 'event-' + #p0}. Its value is a name, or a
     * collection or array of up to 16 distinct names, which are locked all or none. A name is a string, a number, a UUID, an enum
     * constant or a date. Null and empty values are errors, and so is {@code +} with a collection or an entity.
     * {@link LockKeys} turns each name into a key.
     */
    String keys();

    /** Plain text that precedes each name, such as {@code seat-}. */
    String prefix() default "";

    /**
     * The name of the {@code Ticketing} bean that takes the lock. It may be a {@code ${property}}. The default is the only such bean, or
     * the {@code @Primary} one. If there is no such bean, the application does not start.
     */
    String client() default "";

    /** How long to queue, such as {@code 500ms}, or {@code 0s} to fail at once. It may be a {@code ${property}}. */
    String waitFor() default "10s";

    /** How long the keys stay blocked if this process dies. The default is the server's, 30 s. It may be a {@code ${property}}. */
    String lease() default "";

    /**
     * Whether to call {@link SpringFence#guard()} before the method runs. The call then fails without a transaction, and the
     * application does not start if the method's own class calls it on {@code this}.
     */
    boolean fenced() default false;

    /** Whether a lost lease fails a method that has returned normally. */
    FailIfLost failIfLost() default FailIfLost.UNLESS_FENCED;

    /** The choices of {@link #failIfLost}. */
    enum FailIfLost {
        /** It fails unless its last fenced transaction has committed. */
        UNLESS_FENCED,
        /** It always fails, for a method whose work after a fenced commit still needs the keys. */
        ALWAYS,
        /** It never fails, and its transaction is not rolled back, for a method that checks the token itself. */
        NEVER
    }
}
