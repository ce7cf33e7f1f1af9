package io.github.ticketinggo.fence;

import java.lang.reflect.Method;
import java.util.ArrayList;
import java.util.List;
import javax.sql.DataSource;
import org.springframework.transaction.support.TransactionSynchronizationManager;

/** What a persistence framework keeps in memory during a Spring transaction. */
interface SessionCache {
    /** Fails if writes could outlast the transaction. */
    default void rejectManualFlush() {}

    /** Fails if writes were decided before the fence and have not been sent. */
    default void rejectPendingChanges() {}

    /** Sends the writes from before the fence, unless they would overwrite a later commit. */
    default void flushIfCurrent() {}

    /** Keeps the transaction from acting on those of the objects that are outdated entities beyond the reach of {@link #reload}. */
    default void watchDetached(List<Object> objects, OutdatedUse use) {}

    /** Warns at the commit if the method's keys come from a detached entity that the transaction has not loaded. */
    default void expectLoads(List<Object> keySources, Method method) {}

    /** Discards or reloads cached rows. */
    void reload();

    /** Sends buffered writes. */
    default void flush() {}

    /** Keeps the framework from writing at the commit, and from reporting success. */
    default void setRollbackOnly() {}

    /** Reports whether the transaction's connection is still ours after the commit. */
    default boolean keepsConnection() {
        return true;
    }

    /** Returns the caches that are bound to the current thread for a data source. */
    static List<SessionCache> of(DataSource dataSource) {
        List<SessionCache> caches = new ArrayList<>();
        TransactionSynchronizationManager.getResourceMap().forEach((factory, resource) -> {
            if (Frameworks.HAS_SPRING_JPA) {
                JpaCache.of(factory, resource, dataSource).ifPresent(caches::add);
            }
            if (Frameworks.HAS_SPRING_MYBATIS) {
                MyBatisCache.of(resource).ifPresent(caches::add);
            }
        });
        return caches;
    }
}
