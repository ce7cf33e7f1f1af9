package io.github.ticketinggo;

import java.util.ArrayList;
import java.util.HexFormat;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.StringJoiner;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/** Reads and writes JSON (RFC 8259) as maps, lists, strings, numbers, booleans and null. Numbers are read as doubles. */
final class Json {
    private static final int MAX_DEPTH = 64;
    private static final int END = -1;
    private static final Pattern NUMBER = Pattern.compile("-?(?:0|[1-9][0-9]*+)(?:\\.[0-9]++)?(?:[eE][+-]?[0-9]++)?");

    /** The text is not JSON, or is nested too deeply. */
    static final class SyntaxException extends Exception {
        private static final long serialVersionUID = 1L;

        SyntaxException(int offset) {
            super("invalid JSON at offset " + offset);
        }
    }

    private final String text;
    private int offset;

    private Json(String text) {
        this.text = text;
    }

    static @Nullable Object read(String text) throws SyntaxException {
        Json reader = new Json(text);
        Object value = reader.value(0);
        reader.skipSpace();
        if (reader.peek() != END) {
            throw new SyntaxException(reader.offset);
        }
        return value;
    }

    /** Writes ASCII only, so the result is also safe in a message. */
    static String write(@Nullable Object value) {
        if (value instanceof Map<?, ?> object) {
            StringJoiner members = new StringJoiner(",", "{", "}");
            object.forEach((name, member) -> members.add(write(name) + ":" + write(member)));
            return members.toString();
        }
        if (value instanceof List<?> array) {
            return array.stream().map(Json::write).collect(Collectors.joining(",", "[", "]"));
        }
        return value instanceof String string ? quote(string) : String.valueOf(value);
    }

    private static String quote(String string) {
        StringBuilder quoted = new StringBuilder("\"");
        for (int i = 0; i < string.length(); i++) {
            char c = string.charAt(i);
            if (c == '"' || c == '\\') {
                quoted.append('\\').append(c);
            } else if (c < ' ' || c > '~') {
                quoted.append("\\u").append(HexFormat.of().toHexDigits(c));
            } else {
                quoted.append(c);
            }
        }
        return quoted.append('"').toString();
    }

    private @Nullable Object value(int depth) throws SyntaxException {
        if (depth > MAX_DEPTH) {
            throw new SyntaxException(offset);
        }
        skipSpace();
        return switch (peek()) {
            case '{' -> object(depth);
            case '[' -> array(depth);
            case '"' -> string();
            case 't' -> literal("true", true);
            case 'f' -> literal("false", false);
            case 'n' -> literal("null", null);
            default -> number();
        };
    }

    private Map<String, @Nullable Object> object(int depth) throws SyntaxException {
        Map<String, @Nullable Object> members = new LinkedHashMap<>();
        expect('{');
        skipSpace();
        while (peek() != '}') {
            if (!members.isEmpty()) {
                expect(',');
            }
            String name = string();
            expect(':');
            members.put(name, value(depth + 1));
            skipSpace();
        }
        expect('}');
        return members;
    }

    private List<@Nullable Object> array(int depth) throws SyntaxException {
        List<@Nullable Object> elements = new ArrayList<>();
        expect('[');
        skipSpace();
        while (peek() != ']') {
            if (!elements.isEmpty()) {
                expect(',');
            }
            elements.add(value(depth + 1));
            skipSpace();
        }
        expect(']');
        return elements;
    }

    private String string() throws SyntaxException {
        StringBuilder string = new StringBuilder();
        expect('"');
        while (peek() != '"') {
            char c = next();
            if (c < ' ') {
                throw new SyntaxException(offset);
            }
            string.append(c == '\\' ? escape() : c);
        }
        expect('"');
        return string.toString();
    }

    private char escape() throws SyntaxException {
        char c = next();
        return switch (c) {
            case '"', '\\', '/' -> c;
            case 'b' -> '\b';
            case 'f' -> '\f';
            case 'n' -> '\n';
            case 'r' -> '\r';
            case 't' -> '\t';
            case 'u' -> codeUnit();
            default -> throw new SyntaxException(offset);
        };
    }

    private char codeUnit() throws SyntaxException {
        int unit = 0;
        for (int i = 0; i < 4; i++) {
            char digit = next();
            if (!HexFormat.isHexDigit(digit)) {
                throw new SyntaxException(offset);
            }
            unit = unit * 16 + HexFormat.fromHexDigit(digit);
        }
        return (char) unit;
    }

    private Double number() throws SyntaxException {
        Matcher number = NUMBER.matcher(text).region(offset, text.length());
        if (!number.lookingAt()) {
            throw new SyntaxException(offset);
        }
        offset = number.end();
        return Double.valueOf(number.group());
    }

    private @Nullable Object literal(String word, @Nullable Object value) throws SyntaxException {
        if (!text.startsWith(word, offset)) {
            throw new SyntaxException(offset);
        }
        offset += word.length();
        return value;
    }

    private void expect(char wanted) throws SyntaxException {
        skipSpace();
        if (peek() != wanted) {
            throw new SyntaxException(offset);
        }
        offset++;
    }

    private void skipSpace() {
        while (peek() == ' ' || peek() == '\t' || peek() == '\r' || peek() == '\n') {
            offset++;
        }
    }

    private int peek() {
        return offset < text.length() ? text.charAt(offset) : END;
    }

    private char next() throws SyntaxException {
        if (peek() == END) {
            throw new SyntaxException(offset);
        }
        char c = text.charAt(offset);
        offset++;
        return c;
    }
}
