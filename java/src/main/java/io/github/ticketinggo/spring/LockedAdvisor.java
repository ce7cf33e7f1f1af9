package io.github.ticketinggo.spring;

import io.github.ticketinggo.CurrentHolds;
import io.github.ticketinggo.Hold;
import io.github.ticketinggo.LeaseLostException;
import io.github.ticketinggo.Request;
import io.github.ticketinggo.Ticketing;
import io.github.ticketinggo.TicketingException;
import io.github.ticketinggo.internal.LockedCall;
import java.lang.reflect.Method;
import java.sql.SQLException;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.UnaryOperator;
import java.util.stream.Stream;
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

/** Applies {@link Locked}. */
final class LockedAdvisor implements PointcutAdvisor, Ordered {
    static final Pointcut POINTCUT = new AnnotationMatchingPointcut(null, Locked.class, true);

    /** Inside method security, and outside transactions, which have the lowest precedence by default. */
    private static final int ORDER = Ordered.LOWEST_PRECEDENCE - 100;
    /** Bounds the search of an exception's causes, which may form a cycle. */
    private static final int MAX_CAUSES = 32;

    private final LockingBeans beans;
    private final UnaryOperator<String> placeholders;
    private final Map<Method, LockedMethod> methods = new ConcurrentHashMap<>();

    LockedAdvisor(LockingBeans beans, UnaryOperator<String> placeholders) {
        this.beans = beans;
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
        Object target = Objects.requireNonNull(invocation.getThis());
        Method method = AopUtils.getMostSpecificMethod(invocation.getMethod(), AopUtils.getTargetClass(target));
        LockedMethod locked = methods.computeIfAbsent(method, this::parse);
        KeySources sources = new KeySources();
        List<Object> arguments = locked.watchedArguments(invocation.getArguments());
        Request request = locked.request(target, invocation.getArguments(), beans.lockKeys(locked), sources);
        Hold hold = lock(invocation, beans.client(locked), request, locked.waitFor());
        locked.configure(hold);
        boolean joins = RunningTransaction.exists();
        CurrentHolds.add(hold);
        try (AutoCloseable release = joins ? releaseAfterTransaction(hold) : hold;
                LockedCall call = LockedCall.enter(method, hold, sources.objects(), arguments, locked.fenced(), joins)) {
            return proceed(invocation, hold);
        } finally {
            CurrentHolds.remove(hold);
        }
    }

    /** The database ends a frozen holder's connection. Its errors would hide why. */
    private static @Nullable Object proceed(MethodInvocation invocation, Hold hold) throws Throwable {
        try {
            return invocation.proceed();
        } catch (RuntimeException failure) {
            Stream<Throwable> causes = Stream.<Throwable>iterate(failure, Objects::nonNull, Throwable::getCause).limit(MAX_CAUSES);
            if (causes.anyMatch(SQLException.class::isInstance)) {
                checkLease(hold, failure);
            }
            throw failure;
        }
    }

    private static void checkLease(Hold hold, RuntimeException failure) {
        try {
            hold.check();
        } catch (LeaseLostException loss) {
            loss.addSuppressed(failure);
            throw loss;
        }
    }

    private static Hold lock(MethodInvocation invocation, Ticketing client, Request request, Duration waitFor) throws InterruptedException {
        OpenInView.releaseConnections();
        try {
            return client.lock(request, waitFor);
        } catch (InterruptedException e) {
            if (Arrays.asList(invocation.getMethod().getExceptionTypes()).contains(InterruptedException.class)) {
                throw e;
            }
            Thread.currentThread().interrupt();
            throw new TicketingException("interrupted while waiting for the lock of " + invocation.getMethod().getName(), e);
        }
    }

    private LockedMethod parse(Method method) {
        return new LockedMethod(method, Objects.requireNonNull(AnnotatedElementUtils.findMergedAnnotation(method, Locked.class)), placeholders);
    }

    /** Returns what to close when the method ends. */
    private static AutoCloseable releaseAfterTransaction(Hold hold) {
        DeferredRelease.register(hold);
        return () -> {};
    }
}
