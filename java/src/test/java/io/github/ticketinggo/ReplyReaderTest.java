package io.github.ticketinggo;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.net.ProtocolException;
import java.util.Random;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class ReplyReaderTest {
    private static final String REPLY = "{\"n\":2,\"status\":204,\"ended\":\"좌석\"}\n";

    private static ReplyReader reader(byte[] wire, int bytesPerRead) {
        return new ReplyReader(new ByteArrayInputStream(wire) {
            @Override
            public synchronized int read(byte[] buffer, int offset, int length) {
                return super.read(buffer, offset, Math.min(length, bytesPerRead));
            }
        });
    }

    @ParameterizedTest
    @ValueSource(ints = {1, 7, 1024, 1 << 20})
    void otherLinesAreSkippedWhereverAReadEnds(int bytesPerRead) throws IOException {
        String other = "{\"n\":1,\"status\":200,\"new\":\"" + "x".repeat(5000) + "\"}\n{\"n\":0}\n";
        ReplyReader replies = reader((other + REPLY).getBytes(UTF_8), bytesPerRead);
        assertThat(replies.read(2).ended()).isEqualTo("좌석");
        assertThat(replies.reusable()).isTrue();
    }

    @ParameterizedTest
    @ValueSource(strings = {"\n", "[]\n", "{}\n", "{\"n\":2}\n", "{\"n\":\"2\",\"status\":200}\n"})
    void aMalformedLineIsRejected(String line) {
        assertThatThrownBy(() -> reader(line.getBytes(UTF_8), 9).read(2)).isInstanceOf(ProtocolException.class);
    }

    @Test
    void anEndlessLineIsRejected() {
        assertThatThrownBy(() -> reader(new byte[2 * ReplyReader.MAX_LINE_BYTES], 9999).read(2)).hasMessageContaining("exceeds");
    }

    @Test
    void damagedInputGivesAReplyOrAnIoException() {
        Random random = new Random(1);
        int rejected = 0;
        for (int i = 0; i < 5000; i++) {
            byte[] wire = ("{\"n\":0,\"bye\":true}\n" + REPLY).getBytes(UTF_8);
            wire[random.nextInt(wire.length)] = (byte) random.nextInt();
            try {
                assertThat(reader(wire, 1 + random.nextInt(64)).read(2)).isNotNull();
            } catch (IOException e) {
                rejected++;
            }
        }
        assertThat(rejected).isBetween(1, 4999);
    }
}
