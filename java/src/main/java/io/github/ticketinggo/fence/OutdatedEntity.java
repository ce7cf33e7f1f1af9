package io.github.ticketinggo.fence;

import java.util.Collection;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.WeakHashMap;
import java.util.stream.Stream;
import org.hibernate.Hibernate;
import org.hibernate.engine.spi.EntityKey;
import org.hibernate.engine.spi.SessionFactoryImplementor;
import org.hibernate.engine.spi.SessionImplementor;
import org.hibernate.event.service.spi.EventListenerRegistry;
import org.hibernate.event.spi.EventType;
import org.hibernate.event.spi.MergeContext;
import org.hibernate.event.spi.MergeEvent;
import org.hibernate.event.spi.MergeEventListener;
import org.hibernate.event.spi.PostLoadEvent;
import org.hibernate.event.spi.PostLoadEventListener;
import org.hibernate.persister.entity.EntityPersister;
import org.jspecify.annotations.Nullable;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;

/**
 * A detached entity that names a lock and differs from its row. The transaction commits only if it loads the entity again, and
 * neither changes nor saves this copy.
 *
 * <p>The copy is not refreshed, because its difference may be an edit, as in a request body, and that would silently be lost.
 */
final class OutdatedEntity implements TransactionSynchronization {
    /** Those of the thread's transactions. Unset if there are none. */
    private static final ThreadLocal<List<OutdatedEntity>> WATCHED = new ThreadLocal<>();
    private static final Set<SessionFactoryImplementor> OBSERVED = Collections.newSetFromMap(new WeakHashMap<>());

    private final SessionImplementor session;
    private final EntityPersister persister;
    private final Object entity;
    private final EntityKey key;
    private final @Nullable Object[] valuesAtFence;
    private boolean awaitsReload;
    private boolean merged;

    private OutdatedEntity(SessionImplementor session, EntityPersister persister, Object entity, Object id) {
        this.session = session;
        this.persister = persister;
        this.entity = entity;
        this.key = session.generateEntityKey(id, persister);
        this.valuesAtFence = persister.getValues(entity);
    }

    /** Watches the objects that are outdated entities, and the outdated elements of their loaded collections. */
    static void watch(SessionImplementor session, List<Object> objects) {
        try (CurrentRows rows = new CurrentRows(session)) {
            for (Object object : objects) {
                OutdatedEntity candidate = ifDetached(session, object);
                if (candidate != null && candidate.isOutdatedWithElements(rows)) {
                    candidate.awaitsReload = !candidate.isLoaded();
                    candidate.register();
                }
            }
        }
    }

    @Override
    public void beforeCommit(boolean readOnly) {
        if (awaitsReload || merged || session.contains(entity) || !CurrentRows.same(persister, valuesAtFence, persister.getValues(entity))) {
            throw rejection();
        }
    }

    @Override
    public void afterCompletion(int status) {
        List<OutdatedEntity> others = watched().stream().filter(other -> !other.equals(this)).toList();
        if (others.isEmpty()) {
            WATCHED.remove();
        } else {
            WATCHED.set(others);
        }
    }

    private static @Nullable OutdatedEntity ifDetached(SessionImplementor session, @Nullable Object object) {
        if (object == null || !Hibernate.isInitialized(object)) { // an uninitialized proxy has no state that could be old
            return null;
        }
        Object entity = Hibernate.unproxy(object);
        EntityPersister persister = session.getFactory().getMappingMetamodel().findEntityDescriptor(entity.getClass());
        if (persister == null || session.contains(entity)) {
            return null;
        }
        Object id = persister.getIdentifier(entity, session);
        return id == null ? null : new OutdatedEntity(session, persister, entity, id);
    }

    private boolean isOutdatedWithElements(CurrentRows rows) {
        @Nullable Object[] current = rows.values(persister, key.getIdentifier());
        if (current == null) { // a new entity with an assigned ID
            return false;
        }
        boolean outdated = differsFrom(current);
        for (int i = 0; i < current.length; i++) {
            if (persister.getPropertyTypes()[i].isCollectionType() && valuesAtFence[i] != null && Hibernate.isInitialized(valuesAtFence[i])) {
                outdated |= watchElements(elements(valuesAtFence[i]), elements(current[i]), rows);
            }
        }
        return outdated;
    }

    /** Returns whether the collection has changed, or any entity in it. */
    private boolean watchElements(Collection<?> old, Collection<?> current, CurrentRows rows) {
        boolean outdated = old.size() != current.size();
        for (Object object : old) {
            OutdatedEntity element = ifDetached(session, object);
            if (element == null) {
                continue;
            }
            @Nullable Object[] row = rows.values(element.persister, element.key.getIdentifier());
            if (row == null || element.differsFrom(row)) {
                element.register();
                outdated = true;
            }
        }
        return outdated;
    }

    private static Collection<?> elements(@Nullable Object collection) {
        if (collection instanceof Map<?, ?> map) {
            return map.values();
        }
        return collection instanceof Collection<?> elements ? elements : List.of();
    }

    /** With the row's version, any difference is an edit. */
    private boolean differsFrom(@Nullable Object[] row) {
        if (persister.isVersioned() && Objects.equals(persister.getVersion(entity), row[persister.getVersionProperty()])) {
            return false;
        }
        return !CurrentRows.same(persister, valuesAtFence, row);
    }

    private boolean isLoaded() {
        return session.getPersistenceContext().getEntity(key) != null;
    }

    private void register() {
        observe(session.getFactory());
        TransactionSynchronizationManager.registerSynchronization(this);
        WATCHED.set(Stream.concat(watched().stream(), Stream.of(this)).toList());
    }

    private OutdatedSnapshotException rejection() {
        return new OutdatedSnapshotException("the " + entity.getClass().getName() + " that was passed to a @Locked method is detached, and "
                + "differs from its row; pass its ID instead, or load it by its ID after the fence and use only that copy");
    }

    private static List<OutdatedEntity> watched() {
        return Objects.requireNonNullElse(WATCHED.get(), List.of());
    }

    /** Hibernate has listeners only for a whole factory. */
    private static synchronized void observe(SessionFactoryImplementor factory) {
        boolean first = OBSERVED.add(factory);
        if (first) {
            EventListenerRegistry listeners = factory.getEventEngine().getListenerRegistry();
            listeners.getEventListenerGroup(EventType.MERGE).prependListener(new Observer());
            listeners.getEventListenerGroup(EventType.POST_LOAD).appendListener(new Observer());
        }
    }

    private static final class Observer implements MergeEventListener, PostLoadEventListener {
        @Override
        public void onPostLoad(PostLoadEvent event) {
            for (OutdatedEntity outdated : watched()) {
                outdated.awaitsReload = outdated.awaitsReload && !outdated.isLoaded();
            }
        }

        @Override
        @SuppressWarnings("ReferenceEquality") // an entity's equals may compare IDs, and the reloaded copy has the same
        public void onMerge(MergeEvent event) {
            Object original = event.getOriginal();
            for (OutdatedEntity outdated : watched()) {
                if (Hibernate.isInitialized(original) && Hibernate.unproxy(original) == outdated.entity) {
                    outdated.merged = true;
                    if (!outdated.persister.isVersioned()) { // otherwise callers expect Hibernate's own exception
                        throw outdated.rejection();
                    }
                }
            }
        }

        @Override
        public void onMerge(MergeEvent event, MergeContext copies) {
            onMerge(event);
        }
    }
}
