package io.github.ticketinggo.fence;

import io.github.ticketinggo.Holder;
import jakarta.persistence.CacheRetrieveMode;
import jakarta.persistence.EntityManager;
import jakarta.persistence.EntityNotFoundException;
import java.util.Map;
import org.hibernate.FlushMode;
import org.hibernate.Session;
import org.hibernate.UnresolvableObjectException;
import org.hibernate.engine.spi.SessionImplementor;
import org.hibernate.resource.jdbc.spi.PhysicalConnectionHandlingMode;

/** The fence for Hibernate without Spring's transactions. With those, use {@link SpringFence}. */
public final class HibernateFence {
    private HibernateFence() {}

    /**
     * Fences the entity manager's open transaction as {@link Fence#guard} does, and reloads the entities that it has cached. The
     * commit is yours. If the fence fails, the transaction is marked for rollback.
     *
     * @throws StaleTokenException if a later holder has passed, or if no lease is left
     * @throws UnsafeFenceException without a transaction, or if entities have changes that were decided before the fence
     */
    public static void guard(EntityManager entityManager, Holder holder) {
        Frameworks.rejectSpringTransaction();
        if (!inTransaction(entityManager)) {
            throw new UnsafeFenceException("the entity manager has no transaction; call getTransaction().begin() first");
        }
        Session session = entityManager.unwrap(Session.class);
        try {
            rejectPendingChanges(entityManager);
            session.doWork(connection -> Fence.of(connection).guardManaged(connection, holder));
            reload(entityManager);
        } catch (RuntimeException e) {
            session.getTransaction().setRollbackOnly();
            throw e;
        }
    }

    static boolean isHibernate(EntityManager entityManager) {
        return entityManager.getDelegate() instanceof Session;
    }

    /** Spring's proxies answer isJoinedToTransaction for their own bookkeeping, so this asks the session. */
    static boolean inTransaction(EntityManager entityManager) {
        return entityManager.unwrap(Session.class).getTransaction().isActive();
    }

    static void rejectPendingChanges(EntityManager entityManager) {
        Session session = entityManager.unwrap(Session.class);
        if (session.getHibernateFlushMode() == FlushMode.MANUAL) {
            throw new UnsafeFenceException("with FlushMode.MANUAL, writes could reach a later transaction; use AUTO or COMMIT");
        }
        if (session.isDirty()) {
            throw new UnsafeFenceException("entities were changed before the fence, on data that may be outdated; call guard first");
        }
    }

    /**
     * Refreshes each cached entity. Clearing the session instead would detach them, and later changes to them would silently be
     * lost. From here on the session also bypasses the second-level cache, which other processes do not invalidate.
     */
    static void reload(EntityManager entityManager) {
        entityManager.setProperty("jakarta.persistence.cache.retrieveMode", CacheRetrieveMode.BYPASS);
        SessionImplementor session = entityManager.unwrap(SessionImplementor.class);
        for (Map.Entry<Object, ?> cached : session.getPersistenceContext().reentrantSafeEntityEntries()) {
            refresh(entityManager, cached.getKey());
        }
    }

    /** Reports whether the session still has its connection after the commit. */
    static boolean keepsConnection(EntityManager entityManager) {
        PhysicalConnectionHandlingMode mode =
                entityManager.unwrap(SessionImplementor.class).getJdbcCoordinator().getLogicalConnection().getConnectionHandlingMode();
        return mode == PhysicalConnectionHandlingMode.DELAYED_ACQUISITION_AND_HOLD
                || mode == PhysicalConnectionHandlingMode.IMMEDIATE_ACQUISITION_AND_HOLD;
    }

    private static void refresh(EntityManager entityManager, Object entity) {
        if (!entityManager.contains(entity)) {
            return;
        }
        try {
            entityManager.refresh(entity);
        } catch (EntityNotFoundException | UnresolvableObjectException e) {
            throw new OutdatedSnapshotException("a cached " + entity.getClass().getName()
                    + " was deleted before the fence; roll back, and retry with the fence first");
        }
    }
}
