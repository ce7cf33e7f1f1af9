package io.github.ticketinggo.spring;

import io.github.ticketinggo.CurrentHolds;
import io.github.ticketinggo.Hold;
import io.github.ticketinggo.LeaseLostException;
import io.github.ticketinggo.LockKeys;
import io.github.ticketinggo.Ticketing;
import io.github.ticketinggo.TicketingException;
import java.lang.System.Logger.Level;
import java.lang.reflect.Method;
import java.util.Arrays;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Supplier;
import java.util.function.UnaryOperator;
import org.aopalliance.aop.Advice;
import org.aopalliance.intercept.MethodInterceptor;
import org.aopalliance.intercept.MethodInvocation;
import org.jspecify.annotations.Nullable;
import org.springframework.aop.Pointcut;
import org.springframework.aop.PointcutAdvisor;
import org.springframework.aop.support.AopUtils;
import org.springframework.aop.support.annotation.AnnotationMatchingPointcut;
import org.springframework.core.Ordered;
import org.springframework.core.annotation.AnnotatedElementUtils;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;
import org.springframework.util.ClassUtils;
import org.springframework.util.function.SingletonSupplier;

/** Applies {@link Locked}. */
final class LockedAdvisor implements PointcutAdvisor, Ordered {
    static final Pointcut POINTCUT = new AnnotationMatchingPointcut(null, Locked.class, true);

    /** Inside method security, and outside transactions, which have the lowest precedence by default. */
    private static final int ORDER = Ordered.LOWEST_PRECEDENCE - 100;
    private static final System.Logger LOG = System.getLogger(Locked.class.getName());

    private final SingletonSupplier<Ticketing> ticketing;
    private final SingletonSupplier<LockKeys> lockKeys;
    private final UnaryOperator<String> placeholders;
    private final Map<Method, LockedMethod> methods = new ConcurrentHashMap<>();

    /** The beans are resolved on first use, because an advisor is created before them. */
    LockedAdvisor(Supplier<Ticketing> ticketing, Supplier<LockKeys> lockKeys, UnaryOperator<String> placeholders) {
        this.ticketing = SingletonSupplier.of(ticketing);
        this.lockKeys = SingletonSupplier.of(lockKeys);
        this.placeholders = placeholders;
    }

    @Override
    public int getOrder() {
        return ORDER;
    }

    @Override
    public Pointcut getPointcut() {
        return POINTCUT;
    }

    @Override
    public Advice getAdvice() {
        return (MethodInterceptor) this::invoke;
    }

    private @Nullable Object invoke(MethodInvocation invocation) throws Throwable {
        Hold hold = lock(invocation);
        CurrentHolds.add(hold);
        try (AutoCloseable release = releaseAfterTransaction(hold)) {
            return invocation.proceed();
        } finally {
            CurrentHolds.remove(hold);
        }
    }

    private Hold lock(MethodInvocation invocation) throws InterruptedException {
        Object target = Objects.requireNonNull(invocation.getThis());
        Method method = AopUtils.getMostSpecificMethod(invocation.getMethod(), AopUtils.getTargetClass(target));
        LockedMethod locked = methods.computeIfAbsent(method, this::parse);
        try {
            return ticketing.obtain().lock(locked.request(target, invocation.getArguments(), lockKeys.obtain()), locked.waitFor());
        } catch (InterruptedException e) {
            if (Arrays.asList(invocation.getMethod().getExceptionTypes()).contains(InterruptedException.class)) {
                throw e;
            }
            Thread.currentThread().interrupt();
            throw new TicketingException("interrupted while waiting for the lock of " + method.getName(), e);
        }
    }

    private LockedMethod parse(Method method) {
        return new LockedMethod(method, Objects.requireNonNull(AnnotatedElementUtils.findMergedAnnotation(method, Locked.class)), placeholders);
    }

    /** Returns what to close when the method ends. A release before the caller's commit would show the next holder the old rows. */
    private static AutoCloseable releaseAfterTransaction(Hold hold) {
        if (!RunningTransaction.AVAILABLE || !RunningTransaction.exists()) {
            return hold;
        }
        Deferred.register(hold);
        return () -> {};
    }

    /** Spring's transaction support is optional. */
    private static final class RunningTransaction {
        static final boolean AVAILABLE = ClassUtils.isPresent(
                "org.springframework.transaction.support.TransactionSynchronizationManager", LockedAdvisor.class.getClassLoader());

        static boolean exists() {
            return TransactionSynchronizationManager.isActualTransactionActive() && TransactionSynchronizationManager.isSynchronizationActive();
        }
    }

    private record Deferred(Hold hold) implements TransactionSynchronization {
        static void register(Hold hold) {
            TransactionSynchronizationManager.registerSynchronization(new Deferred(hold));
        }

        @Override
        public void beforeCommit(boolean readOnly) {
            hold.check();
        }

        @Override
        public void afterCompletion(int status) {
            try {
                hold.close();
            } catch (LeaseLostException e) {
                LOG.log(Level.WARNING, "a lock was lost before its transaction ended", e);
            }
        }
    }
}
