package io.github.ticketinggo.spring;

import io.github.ticketinggo.CurrentHolds;
import io.github.ticketinggo.Hold;
import org.aopalliance.aop.Advice;
import org.aopalliance.intercept.MethodInterceptor;
import org.aopalliance.intercept.MethodInvocation;
import org.jspecify.annotations.Nullable;
import org.springframework.aop.Pointcut;
import org.springframework.aop.PointcutAdvisor;
import org.springframework.core.Ordered;

/**
 * Reports a lost lease inside the transaction of a {@link Locked} method, which then rolls back. {@link LockedAdvisor} runs outside
 * it, and could report the loss only after the commit.
 */
final class LeaseCheckAdvisor implements PointcutAdvisor, Ordered {
    /** Transactions have the same order by default. Among equals, the bean that is defined later runs inside. */
    @Override
    public int getOrder() {
        return Ordered.LOWEST_PRECEDENCE;
    }

    @Override
    public Pointcut getPointcut() {
        return LockedAdvisor.POINTCUT;
    }

    @Override
    public Advice getAdvice() {
        return (MethodInterceptor) LeaseCheckAdvisor::invoke;
    }

    private static @Nullable Object invoke(MethodInvocation invocation) throws Throwable {
        Hold hold = CurrentHolds.innermost();
        Object result = invocation.proceed();
        hold.check();
        return result;
    }
}
