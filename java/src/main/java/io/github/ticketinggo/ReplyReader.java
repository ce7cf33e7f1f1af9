package io.github.ticketinggo;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.EOFException;
import java.io.IOException;
import java.io.InputStream;
import java.net.ProtocolException;
import java.util.Arrays;

/** Reads the lines of a stream. Its errors never quote the input. */
final class ReplyReader {
    static final int MAX_LINE_BYTES = 1 << 20;

    private static final int FIRST_BUFFER_BYTES = 16 << 10;

    /** A reply, or a notice with the number 0. */
    record Line(int number, Fields fields) {
        boolean isBye() {
            return number == 0 && fields.flag("bye").orElse(false);
        }

        Response reply() throws ProtocolException {
            return new Response(fields.integer("status").orElseThrow(ReplyReader::malformed), fields);
        }
    }

    private final InputStream input;
    private byte[] buffer = new byte[FIRST_BUFFER_BYTES];
    private int position;
    private int limit;
    private volatile boolean delivered;
    private boolean ending;

    ReplyReader(InputStream input) {
        this.input = input;
    }

    /** Reads up to the reply with this number. After an exception, the stream is unusable. */
    Response read(int number) throws IOException {
        while (true) {
            Line line = next();
            if (line.number() == number) {
                return line.reply();
            }
        }
    }

    /** Reads one line. After an exception, the stream is unusable. */
    Line next() throws IOException {
        Fields fields = Fields.parse(line()).orElseThrow(ReplyReader::malformed);
        Line line = new Line(fields.integer("n").orElseThrow(ReplyReader::malformed), fields);
        if (!delivered) {
            delivered = line.isBye() || fields.integer("status").isPresent();
        }
        ending |= line.isBye();
        return line;
    }

    /** Reports whether any line has arrived. */
    boolean hasDelivered() {
        return delivered;
    }

    /** Reports whether the server has not said {@code bye}, and nothing has followed the last reply. */
    boolean reusable() {
        return !ending && position == limit;
    }

    private String line() throws IOException {
        int length = 0;
        while (true) {
            if (position + length == limit) {
                fill();
            }
            length = endOfLine(position + length) - position;
            if (position + length < limit) {
                String line = new String(buffer, position, length, UTF_8);
                position += length + 1;
                return line;
            }
        }
    }

    /** Returns the offset of the next line feed, or the limit. The reply for a seat map can have 300 KB. */
    private int endOfLine(int start) {
        for (int i = start; i < limit; i++) {
            if (buffer[i] == '\n') {
                return i;
            }
        }
        return limit;
    }

    /** Moves the unfinished line to the front, and reads at least one more byte. */
    private void fill() throws IOException {
        if (position > 0) {
            System.arraycopy(buffer, position, buffer, 0, limit - position);
            limit -= position;
            position = 0;
        }
        if (limit == MAX_LINE_BYTES) {
            throw new ProtocolException("a reply exceeds " + MAX_LINE_BYTES + " bytes");
        }
        if (limit == buffer.length) {
            buffer = Arrays.copyOf(buffer, 2 * limit);
        }
        int count = input.read(buffer, limit, buffer.length - limit);
        if (count <= 0) {
            throw new EOFException("the stream ended before the reply did");
        }
        limit += count;
    }

    private static ProtocolException malformed() {
        return new ProtocolException("the stream has an invalid line");
    }
}
