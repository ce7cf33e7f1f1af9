package io.github.ticketinggo.fence;

import org.springframework.transaction.support.TransactionSynchronizationManager;

/** Detects frameworks whose caches and commits a plain JDBC fence cannot reach. It works without them on the class path. */
final class Frameworks {
    static final boolean HAS_SPRING = isPresent("org.springframework.transaction.support.TransactionSynchronizationManager");
    static final boolean HAS_SPRING_JPA =
            isPresent("org.springframework.orm.jpa.EntityManagerHolder") && isPresent("jakarta.persistence.EntityManager");
    static final boolean HAS_HIBERNATE = isPresent("org.hibernate.Session");
    static final boolean HAS_SPRING_MYBATIS = isPresent("org.mybatis.spring.SqlSessionHolder");

    private Frameworks() {}

    static void rejectSpringTransaction() {
        if (HAS_SPRING && TransactionSynchronizationManager.isActualTransactionActive()) {
            throw new UnsafeFenceException("Spring manages this thread's transaction; use SpringFence.guard");
        }
    }

    /** Rejects a call from within Session.doWork, which would leave the session's entities stale. */
    static void rejectHibernateWork() {
        if (!HAS_HIBERNATE) {
            return;
        }
        if (StackWalker.getInstance().walk(frames -> frames.anyMatch(frame -> frame.getClassName().startsWith("org.hibernate.")))) {
            throw new UnsafeFenceException("Hibernate manages this connection; use HibernateFence.guard");
        }
    }

    private static boolean isPresent(String className) {
        try {
            Class.forName(className, false, Frameworks.class.getClassLoader());
            return true;
        } catch (ClassNotFoundException | LinkageError e) {
            return false;
        }
    }
}
