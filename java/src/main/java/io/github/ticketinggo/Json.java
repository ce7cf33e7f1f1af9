package io.github.ticketinggo;

import java.util.ArrayList;
import java.util.HexFormat;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/** Reads and writes JSON (RFC 8259) as maps, lists, strings, numbers, booleans and null. Numbers are read as doubles. */
final class Json {
    private static final int MAX_DEPTH = 64;
    /** A double holds any whole number of this length. */
    private static final int EXACT_DIGITS = 15;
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
        StringBuilder out = new StringBuilder();
        append(out, value);
        return out.toString();
    }

    /** Like {@link #write}, at the end of a text. */
    static void append(StringBuilder out, @Nullable Object value) {
        switch (value) {
            case String string -> appendString(out, string);
            case Map<?, ?> object -> appendObject(out, object);
            case List<?> array -> appendArray(out, array);
            case null, default -> out.append(value);
        }
    }

    private static void appendObject(StringBuilder out, Map<?, ?> object) {
        String separator = "";
        out.append('{');
        for (Map.Entry<?, ?> member : object.entrySet()) {
            out.append(separator);
            append(out, member.getKey());
            out.append(':');
            append(out, member.getValue());
            separator = ",";
        }
        out.append('}');
    }

    private static void appendArray(StringBuilder out, List<?> array) {
        String separator = "";
        out.append('[');
        for (Object element : array) {
            out.append(separator);
            append(out, element);
            separator = ",";
        }
        out.append(']');
    }

    private static void appendString(StringBuilder out, String string) {
        int plainEnd = endOfPlainText(string, 0);
        out.append('"').append(string.substring(0, plainEnd));
        for (int i = plainEnd; i < string.length(); i++) {
            char c = string.charAt(i);
            if (isPlain(c)) {
                out.append(c);
            } else if (c == '"' || c == '\\') {
                out.append('\\').append(c);
            } else {
                out.append("\\u").append(HexFormat.of().toHexDigits(c));
            }
        }
        out.append('"');
    }

    /** Reports whether a character is written without an escape. */
    private static boolean isPlain(char c) {
        return c >= ' ' && c <= '~' && c != '"' && c != '\\';
    }

    /** Most strings are plain to their end, and are then copied whole. */
    private static int endOfPlainText(String string, int start) {
        int end = start;
        while (end < string.length() && isPlain(string.charAt(end))) {
            end++;
        }
        return end;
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
        expect('"');
        int start = offset;
        offset = endOfPlainText(text, start);
        String plain = text.substring(start, offset);
        String string = peek() == '"' ? plain : restOfString(plain);
        expect('"');
        return string;
    }

    private String restOfString(String start) throws SyntaxException {
        StringBuilder string = new StringBuilder(start);
        while (peek() != '"') {
            char c = next();
            if (c < ' ') {
                throw new SyntaxException(offset);
            }
            string.append(c == '\\' ? escape() : c);
        }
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

    /** Reads the usual numbers, which are short and whole, without a regular expression. */
    private Double number() throws SyntaxException {
        int start = offset;
        long whole = 0;
        while (offset - start < EXACT_DIGITS && peek() >= '0' && peek() <= '9') {
            whole = whole * 10 + next() - '0';
        }
        if (offset > start && text.charAt(start) != '0' && (peek() == ',' || peek() == '}')) {
            return (double) whole;
        }
        offset = start;
        return anyNumber();
    }

    private Double anyNumber() throws SyntaxException {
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
