package io.github.ticketinggo.spring;

import java.lang.System.Logger.Level;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.stream.Stream;
import org.hibernate.Session;
import org.hibernate.engine.spi.SessionImplementor;
import org.hibernate.resource.jdbc.spi.LogicalConnectionImplementor;
import org.springframework.orm.jpa.EntityManagerHolder;
import org.springframework.transaction.support.TransactionSynchronizationManager;
import org.springframework.util.ClassUtils;

/** Under open-in-view, a request keeps its connection from its first query on. Waiters would take the pool from the lock's holder. */
final class OpenInView {
    private static final System.Logger LOG = System.getLogger(Locked.class.getName());
    private static final boolean AVAILABLE = Stream.of("org.springframework.orm.jpa.EntityManagerHolder", "org.hibernate.Session")
            .allMatch(name -> ClassUtils.isPresent(name, OpenInView.class.getClassLoader()));
    private static final AtomicBoolean WARNED = new AtomicBoolean();

    private OpenInView() {}

    /** Returns the thread's connections that are in no transaction to their pools. A session keeps its entities, and reconnects by itself. */
    static void releaseConnections() {
        if (AVAILABLE) {
            Sessions.releaseConnections();
        }
    }

    /** Loaded only if Hibernate is present. */
    private static final class Sessions {
        static void releaseConnections() {
            if (TransactionSynchronizationManager.isActualTransactionActive()) {
                return;
            }
            for (Object resource : TransactionSynchronizationManager.getResourceMap().values()) {
                if (resource instanceof EntityManagerHolder holder && holder.getEntityManager().getDelegate() instanceof Session) {
                    release(holder.getEntityManager().unwrap(SessionImplementor.class));
                }
            }
        }

        private static void release(SessionImplementor session) {
            LogicalConnectionImplementor connection = session.getJdbcCoordinator().getLogicalConnection();
            if (!connection.isPhysicallyConnected() || session.isTransactionInProgress()) {
                return;
            }
            if (!connection.getResourceRegistry().hasRegisteredResources()) {
                connection.manualDisconnect();
                return;
            }
            boolean warned = WARNED.getAndSet(true);
            if (!warned) {
                LOG.log(Level.WARNING, "a request waits for a lock with an open result stream, and so keeps its connection, which can starve "
                        + "the holder; close the stream first, or set spring.jpa.open-in-view=false");
            }
        }
    }
}
