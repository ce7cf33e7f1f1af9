package io.github.ticketinggo.spring;

import io.github.ticketinggo.LockKeys;
import io.github.ticketinggo.Ticketing;
import java.util.Arrays;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import org.jspecify.annotations.Nullable;
import org.springframework.beans.factory.BeanFactoryUtils;
import org.springframework.beans.factory.ListableBeanFactory;

/** Finds the beans that a {@link Locked} method needs. It does so on first use, because an advisor is created before them. */
final class LockingBeans {
    private final ListableBeanFactory beans;
    /** By the name in the annotation. */
    private final Map<String, Ticketing> clients = new ConcurrentHashMap<>();
    private volatile @Nullable LockKeys lockKeys;

    LockingBeans(ListableBeanFactory beans) {
        this.beans = beans;
    }

    /** Throws what a call of the method would throw for a missing or ambiguous bean. */
    void require(LockedMethod locked) {
        client(locked);
        lockKeys(locked);
    }

    Ticketing client(LockedMethod locked) {
        Ticketing client = clients.get(locked.client());
        if (client == null) { // not in computeIfAbsent, because creating a bean can run any code
            client = locked.client().isEmpty() ? defaultClient(locked) : namedClient(locked);
            clients.put(locked.client(), client);
        }
        return client;
    }

    /** All clients share one mapping, so that a name has the same key whether a method names its client or gets it by default. */
    LockKeys lockKeys(LockedMethod locked) {
        LockKeys known = lockKeys;
        if (known != null) {
            return known;
        }
        LockKeys found = beans.getBeanProvider(LockKeys.class).getIfUnique();
        if (found == null) {
            throw failure(locked, "all clients share one LockKeys, but there are " + names(LockKeys.class)
                    + "; keep the one with the longest prefix, or mark it @Primary");
        }
        lockKeys = found;
        return found;
    }

    private Ticketing defaultClient(LockedMethod locked) {
        Ticketing client = beans.getBeanProvider(Ticketing.class).getIfUnique();
        if (client == null) {
            throw failure(locked, "none of the Ticketing beans " + names(Ticketing.class)
                    + " is the default; name one in @Locked(client = \"...\"), or mark one @Primary");
        }
        return client;
    }

    private Ticketing namedClient(LockedMethod locked) {
        String name = locked.client();
        if (!beans.containsBean(name) || !beans.isTypeMatch(name, Ticketing.class)) {
            throw failure(locked, "no Ticketing bean is named \"" + name + "\"; set client to one of " + names(Ticketing.class));
        }
        return beans.getBean(name, Ticketing.class);
    }

    private String names(Class<?> type) {
        return Arrays.toString(BeanFactoryUtils.beanNamesForTypeIncludingAncestors(beans, type));
    }

    private static IllegalStateException failure(LockedMethod locked, String reason) {
        return new IllegalStateException("cannot apply @Locked to " + locked.method() + ": " + reason);
    }
}
