package io.github.ticketinggo;

import static java.nio.charset.StandardCharsets.US_ASCII;

import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.Proxy;
import java.net.ProxySelector;
import java.net.Socket;
import java.net.URI;
import java.nio.channels.SocketChannel;
import java.security.NoSuchAlgorithmException;
import java.util.List;
import java.util.regex.Pattern;
import javax.net.ssl.SNIHostName;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLException;
import javax.net.ssl.SSLParameters;
import javax.net.ssl.SSLSocket;
import org.jspecify.annotations.Nullable;

/** One configured address, and how to speak to it: in plain text or TLS, directly or through the JVM's HTTP proxy. */
final class Endpoint {
    private static final int HTTP_PORT = 80;
    private static final int HTTPS_PORT = 443;
    private static final Pattern IP_ADDRESS = Pattern.compile("[0-9.]+|.*:.*");

    private final URI url;
    private final boolean secure;
    /** Without the brackets of an IPv6 address. */
    private final String host;
    private final int port;
    private final @Nullable SSLContext tls;
    private final @Nullable InetSocketAddress proxy;

    /** An https URL without a context uses the JVM's. */
    Endpoint(String baseUrl, @Nullable SSLContext tls) {
        this.url = URI.create(URI.create(baseUrl).toASCIIString());
        this.secure = url.getScheme().equals("https");
        this.host = url.getHost().replaceAll("[\\[\\]]", "");
        int defaultPort = secure ? HTTPS_PORT : HTTP_PORT;
        this.port = url.getPort() < 0 ? defaultPort : url.getPort();
        this.tls = tls;
        this.proxy = proxyFor(url);
    }

    /** Returns the unresolved address to connect to. */
    InetSocketAddress firstHop() {
        return proxy == null
                ? InetSocketAddress.createUnresolved(host, port)
                : InetSocketAddress.createUnresolved(proxy.getHostString(), proxy.getPort());
    }

    /** Returns the request line and the Host header for a path with its query. */
    String requestStart(String method, String target) {
        String base = proxy == null || secure ? url.getRawPath() : url.toString();
        return method + " " + base + target + " HTTP/1.1\r\nHost: " + url.getRawAuthority() + "\r\n";
    }

    /** Prepares a channel that is connected to the first hop. It sends nothing that belongs to a call. */
    Connection establish(SocketChannel channel) throws IOException {
        Socket socket = channel.socket();
        socket.setTcpNoDelay(true);
        if (!secure) {
            return new Connection(channel, socket);
        }
        if (proxy != null) {
            openTunnel(socket);
        }
        return new Connection(channel, handshake(socket));
    }

    @Override
    public String toString() {
        return url.toString();
    }

    private static @Nullable InetSocketAddress proxyFor(URI url) {
        ProxySelector selector = ProxySelector.getDefault();
        List<Proxy> proxies = selector == null ? List.of() : selector.select(url);
        if (proxies.isEmpty() || proxies.get(0).type() != Proxy.Type.HTTP) {
            return null;
        }
        return (InetSocketAddress) proxies.get(0).address();
    }

    private void openTunnel(Socket socket) throws IOException {
        String authority = url.getHost() + ":" + port;
        socket.getOutputStream().write(("CONNECT " + authority + " HTTP/1.1\r\nHost: " + authority + "\r\n\r\n").getBytes(US_ASCII));
        int status = new ResponseReader(socket.getInputStream()).readTunnelStatus();
        if (status / 100 != 2) {
            throw new IOException("the proxy refused a tunnel with HTTP " + status);
        }
    }

    private SSLSocket handshake(Socket plain) throws IOException {
        String name = host.endsWith(".") ? host.substring(0, host.length() - 1) : host;
        SSLSocket socket = (SSLSocket) context().getSocketFactory().createSocket(plain, name, port, true);
        SSLParameters parameters = socket.getSSLParameters();
        parameters.setEndpointIdentificationAlgorithm("HTTPS"); // without it, any trusted certificate would do
        if (!IP_ADDRESS.matcher(name).matches()) {
            parameters.setServerNames(List.of(new SNIHostName(name))); // the JDK omits a name that has no dot
        }
        socket.setSSLParameters(parameters);
        socket.startHandshake();
        return socket;
    }

    private SSLContext context() throws SSLException {
        try {
            return tls == null ? SSLContext.getDefault() : tls;
        } catch (NoSuchAlgorithmException e) {
            throw new SSLException("the JVM has no default TLS context", e);
        }
    }
}
