package io.github.ticketinggo;

import java.io.IOException;
import java.io.InputStream;
import java.net.ProxySelector;
import java.net.URI;
import java.net.URISyntaxException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.KeyStore;
import java.security.cert.Certificate;
import java.security.cert.CertificateFactory;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.regex.Pattern;
import javax.net.ssl.SSLContext;
import javax.net.ssl.TrustManagerFactory;
import org.jspecify.annotations.Nullable;

/** Configures a client. The defaults suit a local node without tokens. Building does not connect. */
public final class TicketingBuilder {
    private static final Pattern TOKEN = Pattern.compile("[!-~]*");

    private final String addresses;
    private final List<Function<String, Consumer<ObservedCall>>> observers = new ArrayList<>();
    private String token = "";
    private String keyPrefix = "";
    private @Nullable SSLContext tls;
    private @Nullable ProxySelector proxy;
    private Duration retryFor = Call.DEFAULT_RETRY_FOR;
    private boolean streams = true;

    TicketingBuilder(String addresses) {
        this.addresses = addresses;
    }

    /** Sets the client token, or the admin token for {@link #buildAdmin}. Null or an empty string means none. */
    public TicketingBuilder token(@Nullable String token) {
        String stripped = token == null ? "" : token.strip();
        if (!TOKEN.matcher(stripped).matches()) {
            throw new InvalidRequestException("the token must consist of printable ASCII characters without space");
        }
        this.token = stripped;
        return this;
    }

    /**
     * Sets a prefix of up to 62 bytes for all keys of locks, reservations, lookups and seat maps. The client adds and removes it, so
     * only {@link Holder#serverKeys} shows it. It counts toward a key's 128 bytes, and does not apply to semaphores or IDs.
     */
    public TicketingBuilder keyPrefix(String prefix) {
        this.keyPrefix = LockKeys.checkPrefix(prefix);
        return this;
    }

    /** Makes https the default scheme, and trusts the JVM's certificate authorities. */
    public TicketingBuilder tls() {
        try {
            return tls(SSLContext.getDefault());
        } catch (GeneralSecurityException e) {
            throw new TicketingException("the JVM has no default TLS context", e);
        }
    }

    /**
     * Configures TLS from a setting: {@code off}, {@code system-roots} for {@link #tls()}, or a path for {@link #tls(Path)}. Null or an
     * empty string means {@code off}, and the usual words for false and true mean the first two.
     *
     * @throws InvalidRequestException if the setting is neither such a word nor a file of certificates
     */
    public TicketingBuilder tls(@Nullable String setting) {
        String stripped = setting == null ? "" : setting.strip();
        return switch (stripped.toLowerCase(Locale.ROOT)) {
            case "", "off", "false", "no", "0" -> withoutTls();
            case "system-roots", "on", "true", "yes", "1" -> tls();
            default -> tls(Path.of(stripped));
        };
    }

    private TicketingBuilder withoutTls() {
        this.tls = null;
        return this;
    }

    /** Makes https the default scheme, and trusts only the certificates in a PEM file. */
    public TicketingBuilder tls(Path caFile) {
        try (InputStream pem = Files.newInputStream(caFile)) {
            KeyStore roots = KeyStore.getInstance(KeyStore.getDefaultType());
            roots.load(null, null);
            for (Certificate certificate : CertificateFactory.getInstance("X.509").generateCertificates(pem)) {
                roots.setCertificateEntry("root-" + roots.size(), certificate);
            }
            if (roots.size() == 0) {
                throw new InvalidRequestException(caFile + " contains no certificate");
            }
            TrustManagerFactory trust = TrustManagerFactory.getInstance(TrustManagerFactory.getDefaultAlgorithm());
            trust.init(roots);
            SSLContext context = SSLContext.getInstance("TLS");
            context.init(null, trust.getTrustManagers(), null);
            return tls(context);
        } catch (IOException | GeneralSecurityException e) {
            throw new InvalidRequestException("cannot read certificates from " + caFile + ": " + e);
        }
    }

    /** Makes https the default scheme, and uses the given context. */
    public TicketingBuilder tls(SSLContext context) {
        this.tls = context;
        return this;
    }

    /**
     * Sends all requests through the HTTP proxy that this selector names. Without TLS, that proxy can read the token. By default, only
     * https addresses use a proxy, which is the JVM's.
     */
    public TicketingBuilder proxy(ProxySelector selector) {
        this.proxy = selector;
        return this;
    }

    /** Adds an observer of this client's calls. It runs after each call, on other threads, so it can neither delay nor fail one. */
    public TicketingBuilder observer(Consumer<ObservedCall> observer) {
        observers.add(_ -> observer);
        return this;
    }

    /**
     * Like {@link #observer(Consumer)}, for an observer that needs the caller's context, such as its current span.
     *
     * @param context runs on the caller's thread before each call, and must not block
     */
    public <C extends @Nullable Object> TicketingBuilder observer(Supplier<C> context, BiConsumer<C, ObservedCall> observer) {
        observers.add(_ -> {
            C captured = context.get();
            return call -> observer.accept(captured, call);
        });
        return this;
    }

    /** Sets how long a call keeps retrying while no server responds or there is no leader. The default is 15 s. */
    public TicketingBuilder retryFor(Duration retryFor) {
        this.retryFor = Durations.requirePositive("retryFor", retryFor);
        return this;
    }

    /**
     * Sets whether calls use streams, which they do by default. Without them, a proxy sees every call as a request, but calls cost
     * more, and each waiter occupies a connection.
     */
    public TicketingBuilder streams(boolean streams) {
        this.streams = streams;
        return this;
    }

    /** Returns a client. The addresses are those of {@code HTTP_BIND}. */
    public Ticketing build() {
        Transport transport = keyPrefix.isEmpty() ? transport() : new PrefixedTransport(transport(), keyPrefix);
        Client client = new Client(transport, new SystemClock("ticketing-renewal"), new Refusals(true));
        observers.forEach(client::observe);
        return client;
    }

    /** Returns a client that controls semaphores. The addresses are those of {@code ADMIN_BIND}. */
    public TicketingAdmin buildAdmin() {
        return new TicketingAdmin(transport());
    }

    private HttpTransport transport() {
        List<String> bases = new ArrayList<>();
        for (String address : addresses.split("[,\\s]+", -1)) {
            if (!address.isEmpty()) {
                bases.add(baseUrl(address, bases.size() + 1));
            }
        }
        if (bases.isEmpty()) {
            throw new InvalidRequestException("no address given");
        }
        return new HttpTransport(bases, token, tls, proxy, retryFor, streams);
    }

    /** Errors give the position of the address, because its text may contain a password. */
    private String baseUrl(String address, int position) {
        String defaultScheme = tls == null ? "http://" : "https://";
        String url = address.contains("://") ? address : defaultScheme + address;
        if (!isPlainHttpUrl(url)) {
            throw new InvalidRequestException("address " + position
                    + " must be HOST:PORT, or an http or https URL without credentials or a query; Java allows no _ in a host name");
        }
        if (tls != null && url.startsWith("http://")) {
            throw new InvalidRequestException("address " + position + " uses http although TLS is configured");
        }
        return url.replaceFirst("/+$", "");
    }

    private static boolean isPlainHttpUrl(String url) {
        try {
            URI uri = new URI(url);
            return url.matches("https?://[^@?#]+") && uri.getHost() != null && uri.getPort() <= 0xFFFF;
        } catch (URISyntaxException e) {
            return false;
        }
    }
}
