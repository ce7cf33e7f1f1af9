package io.github.ticketinggo;

import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.net.InetAddress;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.nio.channels.SocketChannel;

/**
 * An established connection, which one thread uses at a time. It lies on a blocking channel, because an interrupt ends a read of
 * that and not of a plain socket. Any thread may close it.
 */
final class Connection {
    private final SocketChannel channel;
    private final InetAddress peer;
    private final InputStream input;
    private final OutputStream output;
    private final ResponseReader responses;

    /** The socket is the channel's own, or a TLS socket on top of that. */
    Connection(SocketChannel channel, Socket socket) throws IOException {
        this.channel = channel;
        this.peer = socket.getInetAddress();
        this.input = socket.getInputStream();
        this.output = socket.getOutputStream();
        this.responses = new ResponseReader(input);
    }

    InetAddress peer() {
        return peer;
    }

    Response send(byte[] request) throws IOException {
        output.write(request);
        return responses.read();
    }

    boolean reusable() {
        return responses.reusable();
    }

    /** Reports, without blocking, whether the peer has neither closed the connection nor sent anything since its last response. */
    boolean isQuiet() {
        try {
            if (input.available() > 0) { // TLS may have decrypted it already
                return false;
            }
            channel.configureBlocking(false);
            int count = channel.read(ByteBuffer.allocate(1));
            channel.configureBlocking(true);
            return count == 0;
        } catch (IOException e) {
            return false;
        }
    }

    void close() {
        close(channel);
    }

    /** Closes the channel alone: closing a TLS socket would wait for a blocked write. */
    static void close(SocketChannel channel) {
        try {
            channel.close();
        } catch (IOException expected) {
            // The descriptor is released anyway.
        }
    }
}
