package io.github.ticketinggo;

import java.util.HashMap;
import java.util.LinkedHashMap;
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
        if (call.body.containsKey("keys")) {
            Map<String, Object> body = new LinkedHashMap<>(call.body);
            body.put("keys", new Fields(body).texts("keys").stream().map(key -> Names.checkKey(prefix + key)).toList());
            call.body(body);
        }
        try {
            Reply reply = server.exchange(call);
            return new Reply(withoutPrefix(reply.body()), reply.ended(), reply.sent(), reply.took(), reply.retried());
        } catch (WaitTooLongException e) {
            throw e; // it names no keys
        } catch (UnavailableException e) {
            throw new UnavailableException(String.valueOf(e.getMessage()), e.keys().stream().map(this::strip).toList());
        }
    }

    @Override
    public void acceptOnlyReleases() {
        server.acceptOnlyReleases();
    }

    @Override
    public void close() {
        server.close();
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
