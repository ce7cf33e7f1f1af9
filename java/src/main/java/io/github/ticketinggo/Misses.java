package io.github.ticketinggo;

import java.io.IOException;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/** Collects why attempts of a call have certainly not reached the API. */
final class Misses {
    static final String LOCK_PORT = "the port speaks the lock protocol, not HTTP";

    private final Operation operation;
    /** The first cause of each address. The deadline may cut a later attempt short. */
    private final Map<String, String> causes = new LinkedHashMap<>();
    private int count;

    Misses(Operation operation) {
        this.operation = operation;
    }

    /** Records a failed attempt, unless that may have reached the API. */
    void add(Endpoint endpoint, IOException failure, boolean connected, boolean timedOut) {
        String address = endpoint.toString();
        boolean delayedGreeting = timedOut && LOCK_PORT.equals(causes.get(address)); // as after repeated failures
        if (delayedGreeting || LOCK_PORT.equals(failure.getMessage())) {
            causes.put(address, LOCK_PORT);
            count++;
        } else if (!connected && !timedOut && UntrustedServerException.explains(failure)) {
            causes.put(address, failure.toString());
            count++;
        } else if (!connected) {
            causes.putIfAbsent(address, timedOut ? "did not respond in time while connecting" : failure.toString());
            count++;
        }
    }

    boolean coversAll(int attempts) {
        return count >= attempts;
    }

    /** Returns the failure of a call, with a message that begins with the address to correct if there is one. */
    TicketingException explain(TicketingException failure, int attempts) {
        boolean reached = !coversAll(attempts);
        if (!(failure instanceof IndeterminateException) || (reached && !causes.containsValue(LOCK_PORT))) {
            return failure;
        }
        String doubt = reached ? "; another attempt got no answer, so the outcome is unknown" : "";
        String flag = operation.isAdmin() ? "--admin-bind" : "--http-bind";
        String advice = "check that ticketingd runs with " + flag + " on this address";
        return new IndeterminateException(describe(advice) + doubt, failure.getCause(), failure.retryAfter().orElse(null));
    }

    /** Returns each address with its cause, and what to do. There must be a miss. */
    String describe(String advice) {
        List<String> parts = new ArrayList<>();
        causes.forEach((address, cause) -> parts.add(address + ": " + cause));
        parts.add(1, advice);
        return String.join("; ", parts);
    }
}
