package io.github.ticketinggo.spring;

import java.time.Duration;
import java.time.temporal.ChronoUnit;
import java.util.List;
import org.jspecify.annotations.Nullable;
import org.springframework.boot.context.properties.ConfigurationProperties;
import org.springframework.boot.context.properties.bind.DefaultValue;
import org.springframework.boot.convert.DurationUnit;

/**
 * The settings under {@code ticketing}.
 *
 * @param addresses the {@code HTTP_BIND} addresses, each {@code HOST:PORT} or a URL
 * @param token the client token
 * @param tls {@code off}, {@code system-roots} or the path of a CA file; see {@link io.github.ticketinggo.TicketingBuilder#tls(String)}
 * @param sslBundle the SSL bundle with the certificates to trust, which replaces {@code tls}
 * @param keyPrefix precedes every key of the client, and so of {@code @Locked} and the lock registry
 * @param retryFor how long a call keeps retrying while no leader responds
 * @param streams whether calls may use streams, instead of single requests only
 */
@ConfigurationProperties("ticketing")
public record TicketingProperties(
        @DefaultValue("localhost:5290") List<String> addresses,
        @Nullable String token,
        @DefaultValue("off") String tls,
        @Nullable String sslBundle,
        @DefaultValue("") String keyPrefix,
        @DurationUnit(ChronoUnit.SECONDS) @Nullable Duration retryFor,
        @DefaultValue("true") boolean streams) {
    /** Omits the token. */
    @Override
    public String toString() {
        return "TicketingProperties for " + addresses.size() + " addresses";
    }
}
