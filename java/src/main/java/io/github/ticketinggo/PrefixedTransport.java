package io.github.ticketinggo;

import java.time.Duration;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * Adds a prefix to each key that it sends, and removes it from each key that it receives. A reservation's keys, as the server knows
 * them, stay available in the field {@link #SERVER_KEYS}. Semaphores and their permits keep their names.
 */
record PrefixedTransport(Transport server, String prefix) implements Transport {
    static final String SERVER_KEYS = "server_keys";

    @Override
    public Reply exchange(Call call) throws InterruptedException {
        Fields given = new Fields(call.body);
        Map<String, Object> body = new LinkedHashMap<>(call.body);
        body.computeIfPresent("keys", (name, _) -> serverKeys(given.texts(name)));
        body.computeIfPresent("from", (name, _) -> given.lists(name).stream().map(this::serverKeys).toList());
        call.body(body);
        try {
            Reply reply = server.exchange(call);
            return new Reply(withoutPrefix(reply.body()), reply.ended(), reply.sent(), reply.took(), reply.retried());
        } catch (WaitTooLongException e) {
            throw e; // it names no keys
        } catch (UnavailableException e) {
            throw UnavailableException.refused(call.operation, given, e.keys().stream().map(this::strip).toList());
        }
    }

    @Override
    public Duration retryFor() {
        return server.retryFor();
    }

    @Override
    public String serverKey(String key) {
        return Names.checkKey(prefix + key);
    }

    @Override
    public void acceptOnlyReleases() {
        server.acceptOnlyReleases();
    }

    @Override
    public void close() {
        server.close();
    }

    private List<String> serverKeys(List<String> keys) {
        return keys.stream().map(this::serverKey).toList();
    }

    private Fields withoutPrefix(Fields response) {
        Map<Object, Object> body = new HashMap<>(response.values());
        Optional<Fields> lookup = response.object("keys");
        if (lookup.isPresent()) {
            Map<String, Object> states = new HashMap<>();
            lookup.get().values().forEach((key, state) -> states.put(strip(String.valueOf(key)), state));
            body.put("keys", states);
        } else if (response.text("semaphore").isEmpty()) {
            body.put(SERVER_KEYS, response.texts("keys"));
            body.put("keys", response.texts("keys").stream().map(this::strip).toList());
        }
        return new Fields(body);
    }

    private String strip(String key) {
        return key.startsWith(prefix) ? key.substring(prefix.length()) : key;
    }
}
