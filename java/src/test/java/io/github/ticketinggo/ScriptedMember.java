package io.github.ticketinggo;

import static java.nio.charset.StandardCharsets.US_ASCII;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Future;

/** A member with streams that answers every call at once, except long polls, which the test answers. */
final class ScriptedMember implements AutoCloseable {
    private static final String HELD = "\"serial\":\"7\",\"state\":\"held\"";

    /** The member's end of a connection. */
    static final class Peer {
        final Socket socket;
        /** The IDs of its open long polls, by number. */
        final Map<Integer, String> polls = new ConcurrentHashMap<>();
        /** The IDs of its other calls, and of the polls that the client has canceled. */
        final Queue<String> served = new ConcurrentLinkedQueue<>();
        final Queue<String> canceled = new ConcurrentLinkedQueue<>();
        volatile boolean isStream;
        volatile boolean ended;
        /** Whether it drops the lines that arrive. */
        volatile boolean deaf;

        Peer(Socket socket) {
            this.socket = socket;
        }

        synchronized void write(String text) throws IOException {
            socket.getOutputStream().write(text.getBytes(US_ASCII));
        }

        void sayBye() throws IOException {
            write("{\"n\":0,\"bye\":true}\n");
        }

        void grantAll() throws IOException {
            for (int number : List.copyOf(polls.keySet())) {
                reply(number, polls.remove(number));
            }
        }

        private void reply(int number, String id) throws IOException {
            write("{\"n\":" + number + ",\"status\":200,\"id\":\"" + id + "\"," + HELD + "}\n");
        }
    }

    final List<Peer> peers = new CopyOnWriteArrayList<>();
    /** The request lines of single requests. */
    final List<String> singles = new CopyOnWriteArrayList<>();
    /** Whether it leaves upgrades and single requests unanswered. */
    volatile boolean hangs;
    private final ServerSocket listener = new ServerSocket(0, 1024, InetAddress.getLoopbackAddress());

    ScriptedMember() throws IOException {
        Future<?> _ = Waits.inThread(() -> {
            while (true) {
                Peer peer = new Peer(listener.accept());
                peers.add(peer);
                Future<?> _ = Waits.inThread(() -> serve(peer));
            }
        });
    }

    String url() {
        return "http://127.0.0.1:" + listener.getLocalPort();
    }

    int openPolls() {
        return peers.stream().filter(peer -> !peer.ended).mapToInt(peer -> peer.polls.size()).sum();
    }

    @Override
    public void close() throws IOException {
        listener.close();
        for (Peer peer : peers) {
            peer.socket.close();
        }
    }

    private Peer serve(Peer peer) throws IOException {
        try (Socket socket = peer.socket) {
            socket.setTcpNoDelay(true);
            BufferedReader input = new BufferedReader(new InputStreamReader(socket.getInputStream(), US_ASCII));
            for (String line = input.readLine(); line != null; line = input.readLine()) {
                if (!peer.isStream) {
                    input.lines().takeWhile(header -> !header.isEmpty()).forEach(_ -> {});
                    serveRequest(peer, line);
                } else if (!peer.deaf) {
                    serveCall(peer, Fields.parse(line).orElseThrow());
                }
            }
            return peer;
        } finally {
            peer.ended = true;
        }
    }

    private void serveRequest(Peer peer, String requestLine) throws IOException {
        boolean upgrade = requestLine.contains("/v1/stream ");
        if (!upgrade) {
            singles.add(requestLine);
        }
        if (hangs) {
            return;
        }
        if (upgrade) {
            peer.isStream = true;
            peer.write("HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: ticketing-stream\r\n\r\n");
        } else {
            peer.write("HTTP/1.1 200 OK\r\nContent-Length: " + (HELD.length() + 2) + "\r\n\r\n{" + HELD + "}");
        }
    }

    private static void serveCall(Peer peer, Fields call) throws IOException {
        int number = call.integer("n").orElseThrow();
        String id = call.text("id").orElse("");
        if (call.text("op").orElseThrow().equals("cancel")) {
            peer.canceled.add(String.valueOf(peer.polls.remove(number)));
            peer.write("{\"n\":" + number + ",\"status\":503}\n");
        } else if (call.duration("wait").isPresent()) {
            peer.polls.put(number, id);
        } else {
            peer.served.add(id);
            peer.reply(number, id);
        }
    }
}
