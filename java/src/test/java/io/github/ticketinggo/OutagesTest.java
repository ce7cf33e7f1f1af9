package io.github.ticketinggo;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.text.MessageFormat;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.logging.Logger;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

class OutagesTest {
    private static final long SPACING_NANOS = Outages.SPACING.toNanos();

    private final Logger log = Logger.getLogger(Ticketing.class.getName());
    private final List<String> messages = new CopyOnWriteArrayList<>();

    @BeforeEach
    void listen() {
        log.setFilter(entry -> {
            messages.add(MessageFormat.format(entry.getMessage(), entry.getParameters()));
            return false;
        });
    }

    @AfterEach
    void stopListening() {
        log.setFilter(null);
    }

    /** Clients of other tests may still be logging. */
    private List<String> about(String address) {
        return messages.stream().filter(message -> message.contains(address + " ")).toList();
    }

    @Test
    void anOutageIsLoggedOnceHoweverLongItLasts() {
        Outages outages = new Outages("alone", 0);
        outages.left("alone", "first", 0);
        outages.left("alone", "second", 9 * SPACING_NANOS);
        outages.answered();
        outages.left("alone", "third", 9 * SPACING_NANOS);
        assertThat(about("alone"))
                .containsExactly("alone is not answering, so calls are retried: first", "alone is not answering, so calls are retried: third");
    }

    @Test
    void flappingIsBoundedAndHidesNoLastingOutage() {
        Outages outages = new Outages("flapping", 0);
        for (int i = 0; i < 100; i++) {
            outages.answered();
            outages.left("other", "early", i);
        }
        outages.left("other", "late", SPACING_NANOS);
        assertThat(about("flapping")).containsExactly("leaving flapping for other: early", "leaving flapping for other: late");
    }

    @Test
    void aFailoverOfManyCallersIsLoggedOnceWithItsCause() throws IOException {
        ScriptedMember dead = new ScriptedMember();
        try (ScriptedMember healthy = new ScriptedMember();
                Ticketing ticketing = Ticketing.at(dead.url() + "," + healthy.url()).token("secret").retryFor(Waits.PATIENCE).build()) {
            dead.close();
            IntStream.range(0, 30).mapToObj(_ -> Waits.inThread(() -> ticketing.get("a"))).toList().forEach(Waits::result);
            assertThat(about(dead.url())).singleElement().asString()
                    .startsWith("leaving " + dead.url() + " for " + healthy.url() + ": java.")
                    .doesNotContain("secret");
        }
    }

    @Test
    void aByeIsNotLogged() throws IOException {
        try (ScriptedMember member = new ScriptedMember(); Ticketing ticketing = Ticketing.at(member.url()).build()) {
            Waits.until(() -> ticketing.get("a").isPresent() && member.peers.stream().anyMatch(peer -> !peer.served.isEmpty()));
            ScriptedMember.Peer first = member.peers.stream().filter(peer -> !peer.served.isEmpty()).findFirst().orElseThrow();
            first.sayBye();
            Waits.until(() -> ticketing.get("a").isPresent() && first.ended);
            assertThat(about(member.url())).isEmpty();
        }
    }
}
