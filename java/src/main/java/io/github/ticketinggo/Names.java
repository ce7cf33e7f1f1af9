package io.github.ticketinggo;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.util.Collection;
import java.util.List;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/** Checks keys and IDs before they are sent. */
final class Names {
    static final int MAX_KEY_BYTES = 128;
    private static final int MAX_KEYS = 16;
    private static final Pattern ID = Pattern.compile("[!-.0-~]{1,128}");

    private Names() {}

    static String checkId(String id) {
        if (!ID.matcher(id).matches() || id.equals(".") || id.equals("..")) {
            throw new InvalidRequestException("an ID is 1 to 128 printable ASCII characters without space or /, and not . or ..");
        }
        return id;
    }

    static String checkKey(@Nullable String key) {
        if (key == null || key.isEmpty()) {
            throw new InvalidRequestException("a key or semaphore name must not be null or empty");
        }
        if (key.length() <= MAX_KEY_BYTES && isVisibleAscii(key)) { // one pass, because a pick has up to 1,000 keys
            return key;
        }
        if (key.length() > MAX_KEY_BYTES || key.getBytes(UTF_8).length > MAX_KEY_BYTES) {
            throw new InvalidRequestException("a key has at most " + MAX_KEY_BYTES + " bytes of UTF-8; LockKeys shortens any name");
        }
        if (key.indexOf(' ') >= 0 || key.indexOf('\r') >= 0 || key.indexOf('\n') >= 0) {
            throw new InvalidRequestException(Json.write(key) + " contains a space or a line break; LockKeys escapes any name");
        }
        return checkUnicode(key);
    }

    private static boolean isVisibleAscii(String key) {
        for (int i = 0; i < key.length(); i++) {
            char c = key.charAt(i);
            if (c <= ' ' || c > '~') {
                return false;
            }
        }
        return true;
    }

    /** Rejects unpaired surrogates, which UTF-8 would turn into a different name. */
    static String checkUnicode(String name) {
        for (int i = 0; i < name.length(); i++) {
            if (Character.isSurrogate(name.charAt(i))) { // an encoder is too costly for every key of a seat map
                return checkEncodable(name);
            }
        }
        return name;
    }

    private static String checkEncodable(String name) {
        if (!UTF_8.newEncoder().canEncode(name)) {
            throw new InvalidRequestException(Json.write(name) + " is not valid Unicode");
        }
        return name;
    }

    static int checkPickSize(int count) {
        if (count < 1 || count > MAX_KEYS) {
            throw new InvalidRequestException("a pick takes 1 to " + MAX_KEYS + " keys, not " + count + "; use several carts for more");
        }
        return count;
    }

    /** Returns the distinct keys in their order. */
    static List<String> checkKeySet(Collection<String> keys) {
        List<String> distinct = keys.stream().map(Names::checkKey).distinct().toList();
        if (distinct.isEmpty() || distinct.size() > MAX_KEYS) {
            throw new InvalidRequestException("a key set has 1 to " + MAX_KEYS + " distinct keys, not " + distinct.size());
        }
        return distinct;
    }
}
