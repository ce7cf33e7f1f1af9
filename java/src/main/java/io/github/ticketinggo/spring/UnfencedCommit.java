package io.github.ticketinggo.spring;

import io.github.ticketinggo.internal.LockedCall;
import java.lang.System.Logger.Level;
import java.lang.reflect.Method;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;

/** Warns, once per {@link Locked} method, of a commit that a stalled holder could have made too. */
record UnfencedCommit(LockedCall call) implements TransactionSynchronization {
    private static final System.Logger LOG = System.getLogger(Locked.class.getName());
    private static final Set<Method> WARNED = ConcurrentHashMap.newKeySet();

    /** Watches the thread's current transaction, if it can write. */
    static void watch(LockedCall call) {
        boolean writable = RunningTransaction.exists() && !TransactionSynchronizationManager.isCurrentTransactionReadOnly();
        if (writable && !call.isFenced() && !WARNED.contains(call.method)) {
            TransactionSynchronizationManager.registerSynchronization(new UnfencedCommit(call));
        }
    }

    @Override
    public void afterCommit() {
        if (call.isFenced()) {
            return;
        }
        boolean first = WARNED.add(call.method);
        if (first) {
            LOG.log(Level.WARNING, "the @Locked method {0}.{1} committed a transaction without a fence, so it may act on outdated rows; "
                    + "use @Locked(fenced = true) with @Transactional, or call SpringFence.guard() first",
                    call.method.getDeclaringClass().getName(), call.method.getName());
        }
    }
}
