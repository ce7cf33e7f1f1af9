package io.github.ticketinggo.spring;

import io.github.ticketinggo.LeaseLostException;
import io.github.ticketinggo.internal.LockedCall;
import org.jspecify.annotations.Nullable;
import org.springframework.transaction.TransactionExecution;
import org.springframework.transaction.TransactionExecutionListener;

/** Sees the transactions that no advisor of a {@link Locked} method does: those that begin inside it, and the end of its caller's. */
final class TransactionObserver implements TransactionExecutionListener {
    @Override
    public void afterBegin(TransactionExecution transaction, @Nullable Throwable failure) {
        LeaseLostException _ = DeferredRelease.takeLoss(); // of an earlier transaction, under another manager
        LockedCall call = LockedCall.innermost();
        if (call != null && failure == null) {
            UnfencedCommit.watch(call);
        }
    }

    /** The database ends a frozen holder's connection. The failure of the rollback would hide why. */
    @Override
    public void afterRollback(TransactionExecution transaction, @Nullable Throwable failure) {
        LeaseLostException loss = DeferredRelease.takeLoss();
        if (loss != null && failure != null) {
            loss.addSuppressed(failure);
            throw loss;
        }
    }
}
