package io.github.ticketinggo;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;

/** As many keys of a {@link SeatMap} as fit into one request, with the ID under which the leader keeps them. */
final class MapPart {
    /** Of the keys in JSON. A server accepts a body of 1 MiB. */
    static final int MAX_BYTES = 900_000;

    private final Transport transport;
    private final List<String> keys;
    /** Empty until the keys have been posted. */
    private volatile String id = "";

    private MapPart(Transport transport, List<String> keys) {
        this.transport = transport;
        this.keys = keys;
    }

    /** Equal lists give equal parts, so all processes of a shop share their maps on the leader. */
    static List<MapPart> split(Transport transport, List<String> keys) {
        List<MapPart> parts = new ArrayList<>();
        int start = 0;
        int bytes = 0;
        for (int i = 0; i < keys.size(); i++) {
            int keyBytes = Json.write(transport.serverKey(keys.get(i))).length() + ",".length();
            if (bytes + keyBytes > MAX_BYTES) {
                parts.add(new MapPart(transport, keys.subList(start, i)));
                start = i;
                bytes = 0;
            }
            bytes += keyBytes;
        }
        if (start < keys.size()) {
            parts.add(new MapPart(transport, keys.subList(start, keys.size())));
        }
        return parts;
    }

    String read() {
        String known = id;
        if (known.isEmpty()) {
            return post();
        }
        try {
            return letters(transport.call(new Call(Operation.READ_MAP, known)).body());
        } catch (UnknownMapException e) {
            return post();
        }
    }

    private String post() {
        Fields body = transport.call(new Call(Operation.POST_MAP, "").body(Map.of("keys", keys))).body();
        String letters = letters(body);
        id = body.text("id").orElse("");
        return letters;
    }

    private String letters(Fields body) {
        String letters = body.text("states").orElse("");
        if (letters.length() != keys.size()) {
            throw new UnexpectedResponseException("the response has " + letters.length() + " states for " + keys.size() + " keys");
        }
        return letters;
    }
}
