package io.github.ticketinggo.spring;

import org.springframework.transaction.support.TransactionSynchronizationManager;
import org.springframework.util.ClassUtils;

/** Spring's transaction support is optional. */
final class RunningTransaction {
    private static final boolean AVAILABLE = ClassUtils.isPresent(
            "org.springframework.transaction.support.TransactionSynchronizationManager", RunningTransaction.class.getClassLoader());

    private RunningTransaction() {}

    static boolean exists() {
        return AVAILABLE
                && TransactionSynchronizationManager.isActualTransactionActive()
                && TransactionSynchronizationManager.isSynchronizationActive();
    }
}
