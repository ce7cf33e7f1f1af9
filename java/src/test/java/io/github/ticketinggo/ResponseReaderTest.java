package io.github.ticketinggo;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.ByteArrayInputStream;
import java.io.EOFException;
import java.io.IOException;
import java.net.ProtocolException;
import java.util.List;
import java.util.Map;
import java.util.Random;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Each failure of a random test names its seed. */
class ResponseReaderTest {
    private static final String OK = "HTTP/1.1 200 OK\r\n";
    private static final String CHUNKED = OK + "Transfer-Encoding: chunked\r\n\r\n";
    private static final List<String> FRAGMENTS = List.of("\r", "\n", "\r\n", ":", " ", "\t", ";", "-", "0", "ffffffffffffffff", "\0", "ÿ",
            "99999999999999999999", "Content-Length: 1\r\n", "Transfer-Encoding: chunked\r\n", "HTTP/1.1 100 Continue\r\n\r\n");

    /** A response whose serial is random text. */
    private record Sample(String wire, String serial) {}

    private static ResponseReader reader(String wire) {
        return new ResponseReader(new ByteArrayInputStream(wire.getBytes(ISO_8859_1)));
    }

    /** Delivers the bytes in pieces of random sizes. */
    private static ResponseReader reader(String wire, Random random) {
        return new ResponseReader(new ByteArrayInputStream(wire.getBytes(ISO_8859_1)) {
            @Override
            public synchronized int read(byte[] target, int offset, int length) {
                return super.read(target, offset, 1 + random.nextInt(random.nextBoolean() ? 3 : length));
            }
        });
    }

    private static Sample sample(Random random) {
        String serial = "s" + Long.toHexString(random.nextLong()).repeat(random.nextInt(random.nextInt(10) == 0 ? 400 : 3));
        String body = Json.write(Map.of("serial", serial, "state", "held"));
        String end = random.nextInt(4) == 0 ? "\n" : "\r\n";
        StringBuilder wire = new StringBuilder(("HTTP/1.1 103 Early Hints" + end + "Ticketing-Ended: no" + end + end).repeat(random.nextInt(3)));
        wire.append(random.nextBoolean() ? "HTTP/1.1 200" : "HTTP/1.1 201 Créé").append(end);
        wire.append(random.nextBoolean() ? "ticketing-ENDED:released \t" : "Ticketing-Ended:" + end + " released").append(end);
        if (random.nextBoolean()) {
            wire.append(("Content-Length: " + body.length() + end).repeat(1 + random.nextInt(2))).append(end).append(body);
            return new Sample(wire.toString(), serial);
        }
        wire.append("Transfer-Encoding: Chunked").append(end).append(end);
        int from = 0;
        while (from < body.length()) {
            int size = 1 + random.nextInt(body.length() - from);
            wire.append(Integer.toHexString(size)).append(random.nextBoolean() ? "" : " ;a=b").append(end);
            wire.append(body, from, from + size).append(end);
            from += size;
        }
        wire.append("0").append(end).append(("Trailer: x" + end).repeat(random.nextInt(2))).append(end);
        return new Sample(wire.toString(), serial);
    }

    private static String serial(Response response) {
        return response.result(new Call(Operation.READ, "a")).text("serial").orElseThrow();
    }

    @Test
    void responsesAreReadWholeHoweverTheyAreFramedAndSplit() throws IOException {
        for (int seed = 0; seed < 2000; seed++) {
            Random random = new Random(seed);
            List<Sample> samples = List.of(sample(random), sample(random));
            ResponseReader reader = reader(samples.get(0).wire() + samples.get(1).wire(), random);
            for (Sample sample : samples) {
                Response response = reader.read();
                assertThat(serial(response)).as("seed %d", seed).isEqualTo(sample.serial());
                assertThat(response.ended()).as("seed %d", seed).isEqualTo("released");
            }
            assertThat(reader.reusable()).as("seed %d", seed).isTrue();
        }
    }

    @Test
    void aTruncatedResponseIsNoResponse() {
        for (int seed = 0; seed < 2000; seed++) {
            Random random = new Random(seed);
            String wire = sample(random).wire();
            int length = random.nextBoolean() ? random.nextInt(wire.length()) : wire.length() - 1 - random.nextInt(8);
            assertThatThrownBy(reader(wire.substring(0, length), random)::read, "seed %d", seed).isInstanceOf(EOFException.class);
        }
    }

    @Test
    void damagedInputFailsCleanlyAndAlikeHoweverItIsSplit() {
        for (int seed = 0; seed < 20_000; seed++) {
            Random random = new Random(seed);
            StringBuilder wire = new StringBuilder(sample(random).wire());
            for (int edits = 1 + random.nextInt(4); edits > 0; edits--) {
                int at = random.nextInt(wire.length());
                String noise = random.nextBoolean() ? FRAGMENTS.get(random.nextInt(FRAGMENTS.size())) : Character.toString(random.nextInt(256));
                wire.replace(at, at + random.nextInt(3), noise);
            }
            assertThat(outcome(reader(wire.toString(), random))).as("seed %d", seed).isEqualTo(outcome(reader(wire.toString())));
        }
    }

    private static String outcome(ResponseReader reader) {
        try {
            return serial(reader.read());
        } catch (IOException e) {
            assertThat(reader.reusable()).isFalse();
            return e.toString();
        } catch (TicketingException e) {
            return e.toString();
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {
        "SSH-2.0\r\n", "HTTP/2 200\r\n\r\n", "HTTP/1.1 101 Upgrade\r\n\r\n", OK + "no colon\r\n\r\n", OK + " folded: first\r\n\r\n",
        OK + "Content-Length: -1\r\n\r\n", OK + "Content-Length: 1\r\nContent-Length: 2\r\n\r\nab", OK + "Content-Length: 1048577\r\n\r\n",
        OK + "Transfer-Encoding: gzip, chunked\r\n\r\n", CHUNKED + "-1\r\n", CHUNKED + "100001\r\n", CHUNKED + "1\r\nab\r\n0\r\n\r\n"
    })
    void aMalformedResponseIsRejected(String wire) {
        assertThatThrownBy(reader(wire)::read).isInstanceOf(ProtocolException.class);
    }

    @Test
    void endlessInputIsCutOff() {
        int many = ResponseReader.MAX_LINE_BYTES;
        List<String> wires = List.of("H".repeat(many + 1), OK + "a: b\r\n".repeat(many), "HTTP/1.1 100\r\n\r\n".repeat(many),
                CHUNKED + "1\r\na\r\n".repeat(many), OK + "\r\n" + " ".repeat(ResponseReader.MAX_BODY_BYTES + 1));
        for (String wire : wires) {
            assertThatThrownBy(reader(wire)::read).isInstanceOf(ProtocolException.class).hasMessageContaining("exceed");
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {
        OK + "\r\n{}", OK + "Connection: keep-alive, Close\r\nContent-Length: 0\r\n\r\n", "HTTP/1.0 200 OK\r\nContent-Length: 0\r\n\r\n",
        OK + "Content-Length: 1\r\n\r\n{}", OK + "Content-Length: 5\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n",
        "HTTP/1.1 204 No Content\r\nContent-Length: 2\r\n\r\n"
    })
    void aConnectionWithAnUncertainEndIsNotReused(String wire) throws IOException {
        ResponseReader reader = reader(wire);
        reader.read();
        assertThat(reader.reusable()).isFalse();
    }
}
