package io.github.ticketinggo;

import java.time.Duration;
import java.util.Arrays;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/**
 * What a lock or a reservation asks for: keys, or one permit of a semaphore. Immutable. Durations are rounded up to seconds.
 *
 * <pre>{@code
 * Request.semaphore("door").lease(Duration.ofMinutes(10))
 * }</pre>
 */
public final class Request {
    private final List<String> keys;
    private final Map<String, Object> body;

    private Request(List<String> keys, Map<String, Object> body) {
        this.keys = keys;
        this.body = body;
    }

    /** Asks for keys, as {@link #keys(Collection)} does. */
    public static Request keys(String... keys) {
        return keys(Arrays.asList(keys));
    }

    /** Asks for 1 to 16 keys, all or none. A key has 1 to 128 bytes of UTF-8, and no space or line break. Duplicates count once. */
    public static Request keys(Collection<String> keys) {
        List<String> distinct = Names.checkKeySet(keys);
        return new Request(distinct, Map.of("keys", distinct));
    }

    /** Asks for one permit. */
    public static Request semaphore(String name) {
        return new Request(List.of(), Map.of("semaphore", Names.checkKey(name)));
    }

    /** Sets how long the grant lasts without renewal. The default is 30 s. A lock is renewed whatever its lease. */
    public Request lease(Duration lease) {
        return with("lease_seconds", Durations.wholeSeconds("lease", lease));
    }

    /** Sets whether to wait in line. By default a lock does if it has time to wait, and a reservation only for a semaphore. */
    public Request queue(boolean queue) {
        return with("queue", queue);
    }

    /** Sets how long a waiter keeps its position without polling. The default is 5 minutes, and 6 s for a lock. */
    public Request idle(Duration idle) {
        return with("idle_seconds", Durations.wholeSeconds("idle", idle));
    }

    /** Sets how long an offer is kept for a waiter. The default is 30 s, and 3 s for a lock. */
    public Request claim(Duration claim) {
        return with("claim_seconds", Durations.wholeSeconds("claim", claim));
    }

    @Override
    public String toString() {
        return Json.write(body);
    }

    /** Returns the keys, or nothing for a semaphore. */
    List<String> keyList() {
        return keys;
    }

    Fields fields() {
        return new Fields(body);
    }

    Map<String, Object> body() {
        return body;
    }

    private Request with(String field, Object value) {
        Map<String, Object> changed = new LinkedHashMap<>(body);
        changed.put(field, value);
        return new Request(keys, changed);
    }
}
