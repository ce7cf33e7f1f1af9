package io.github.ticketinggo;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.util.HexFormat;
import java.util.regex.Pattern;

/**
 * Turns arbitrary names into keys, so that different names get different keys. {@code @Locked} and the lock registry use it.
 *
 * <ol>
 *   <li>Each space, ASCII control character, {@code %} and {@code #} of the name becomes {@code %XX}, in upper-case hex.
 *   <li>If the client's prefix and that text exceed 128 bytes of UTF-8, the key is {@code %%} and the SHA-256 of the name in lower-case hex.
 * </ol>
 */
public final class LockKeys {
    private static final String HASH_MARK = "%%";
    private static final int HASH_CHARACTERS = 64;
    private static final int MAX_PREFIX_BYTES = Names.MAX_KEY_BYTES - HASH_MARK.length() - HASH_CHARACTERS;
    private static final Pattern ESCAPED = Pattern.compile("[\\p{Cntrl} %#]");

    private final int maxBytes;

    /** Creates a mapping that leaves room for the client's {@link TicketingBuilder#keyPrefix}, which may be empty. */
    public LockKeys(String clientPrefix) {
        this.maxBytes = Names.MAX_KEY_BYTES - checkPrefix(clientPrefix).getBytes(UTF_8).length;
    }

    static String checkPrefix(String prefix) {
        if (prefix.getBytes(UTF_8).length > MAX_PREFIX_BYTES) {
            throw new InvalidRequestException("a key prefix has at most " + MAX_PREFIX_BYTES + " bytes of UTF-8");
        }
        return prefix.isEmpty() ? prefix : Names.checkKey(prefix);
    }

    /** Returns the key of a name, which must not be empty. */
    public String of(String name) {
        if (name.isEmpty()) {
            throw new InvalidRequestException("a lock name must not be empty");
        }
        String key = ESCAPED.matcher(Names.checkUnicode(name))
                .replaceAll(match -> String.format("%%%02X", (int) match.group().charAt(0)));
        if (key.getBytes(UTF_8).length <= maxBytes) {
            return key;
        }
        return HASH_MARK + sha256(name);
    }

    private static String sha256(String name) {
        try {
            return HexFormat.of().formatHex(MessageDigest.getInstance("SHA-256").digest(name.getBytes(UTF_8)));
        } catch (NoSuchAlgorithmException e) {
            throw new AssertionError("every JVM has SHA-256", e);
        }
    }
}
