package io.github.ticketinggo.fence;

import jakarta.persistence.EntityManager;
import java.lang.reflect.Method;
import java.util.List;
import java.util.Optional;
import javax.sql.DataSource;
import org.hibernate.engine.spi.SessionImplementor;
import org.jspecify.annotations.Nullable;
import org.springframework.dao.DataAccessException;
import org.springframework.orm.jpa.EntityManagerFactoryInfo;
import org.springframework.orm.jpa.EntityManagerHolder;
import org.springframework.orm.jpa.JpaDialect;

/** An entity manager that Spring has bound to the thread: for a transaction, or for a whole web request. */
record JpaCache(EntityManager entityManager, @Nullable JpaDialect dialect) implements SessionCache {
    static Optional<SessionCache> of(Object factory, Object resource, DataSource dataSource) {
        if (!(resource instanceof EntityManagerHolder holder)) {
            return Optional.empty();
        }
        JpaDialect dialect = null;
        if (factory instanceof EntityManagerFactoryInfo info) {
            DataSource itsSource = info.getDataSource();
            if (itsSource != null && !SpringFence.unwrap(itsSource).equals(dataSource)) {
                return Optional.empty();
            }
            dialect = info.getJpaDialect();
        }
        EntityManager entityManager = holder.getEntityManager();
        if (!Frameworks.HAS_HIBERNATE || !HibernateFence.isHibernate(entityManager)) {
            throw new UnsafeFenceException("the fence can reload only Hibernate's entities; use Fence.transact with plain JDBC");
        }
        if (!HibernateFence.inTransaction(entityManager)) {
            throw new UnsafeFenceException("the thread's entity manager is not part of this transaction; use a JpaTransactionManager");
        }
        return Optional.of(new JpaCache(entityManager, dialect));
    }

    @Override
    public void rejectPendingChanges() {
        HibernateFence.rejectPendingChanges(entityManager);
    }

    @Override
    public void rejectManualFlush() {
        HibernateFence.rejectManualFlush(entityManager);
    }

    @Override
    public void flushIfCurrent() {
        HibernateFence.rejectOutdatedChanges(entityManager);
        flush();
    }

    @Override
    public void watchDetached(List<Object> objects, OutdatedUse use) {
        OutdatedEntity.watch(entityManager.unwrap(SessionImplementor.class), objects, use);
    }

    @Override
    public void expectLoads(List<Object> keySources, Method method) {
        DetachedWarnings.expectLoads(entityManager.unwrap(SessionImplementor.class), keySources, method);
    }

    @Override
    public void reload() {
        HibernateFence.reload(entityManager);
    }

    /** Fails with the exception that a flush during Spring's commit would have thrown. */
    @Override
    public void flush() {
        try {
            entityManager.flush();
        } catch (RuntimeException e) {
            DataAccessException translated = dialect == null ? null : dialect.translateExceptionIfPossible(e);
            throw translated == null ? e : translated;
        }
    }

    @Override
    public void setRollbackOnly() {
        HibernateFence.setRollbackOnly(entityManager);
    }

    @Override
    public boolean keepsConnection() {
        return HibernateFence.keepsConnection(entityManager);
    }
}
