package io.github.ticketinggo.fence;

import java.sql.Blob;
import java.sql.Clob;
import java.time.temporal.ChronoUnit;
import java.time.temporal.Temporal;
import org.hibernate.CacheMode;
import org.hibernate.Hibernate;
import org.hibernate.Session;
import org.hibernate.bytecode.enhance.spi.LazyPropertyInitializer;
import org.hibernate.engine.spi.SessionImplementor;
import org.hibernate.persister.entity.EntityPersister;
import org.hibernate.type.Type;
import org.jspecify.annotations.Nullable;

/** Reads entities as the transaction sees them now, through a second session, so that the application's stays as it is. */
final class CurrentRows implements AutoCloseable {
    private final SessionImplementor session;
    private @Nullable Session reader;

    CurrentRows(SessionImplementor session) {
        this.session = session;
    }

    /** Returns the property values of an entity's row, or null if it has none. */
    @Nullable Object @Nullable [] values(EntityPersister persister, Object id) {
        if (reader == null) {
            reader = session.sessionWithOptions().connection().openSession();
            reader.setCacheMode(CacheMode.IGNORE);
            reader.setDefaultReadOnly(true);
        }
        Object entity = reader.find(persister.getMappedClass(), id);
        return entity == null ? null : persister.getValues(Hibernate.unproxy(entity));
    }

    /** Compares two states of an entity, without its collections. */
    static boolean same(EntityPersister persister, @Nullable Object[] these, @Nullable Object[] those) {
        Type[] types = persister.getPropertyTypes();
        for (int i = 0; i < types.length; i++) {
            boolean comparable = !types[i].isCollectionType() && isComparable(these[i]) && isComparable(those[i]);
            if (comparable && !sameTime(these[i], those[i]) && !types[i].isEqual(these[i], those[i], persister.getFactory())) {
                return false;
            }
        }
        return true;
    }

    @Override
    public void close() {
        if (reader != null) {
            reader.close();
        }
    }

    private static boolean isComparable(@Nullable Object value) {
        return !LazyPropertyInitializer.UNFETCHED_PROPERTY.equals(value) && !(value instanceof Blob) && !(value instanceof Clob);
    }

    /** An entity that was saved keeps the nanoseconds and the zone that its row has lost. */
    private static boolean sameTime(@Nullable Object one, @Nullable Object other) {
        return one instanceof Temporal a && other instanceof Temporal b && a.isSupported(ChronoUnit.MICROS) && a.until(b, ChronoUnit.MICROS) == 0;
    }
}
