package io.github.ticketinggo;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import java.util.function.Predicate;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** Lets a crowd of virtual threads wait at a scripted member. */
class SharedStreamTest {
    private static final int WAITERS = 2 * Streams.CROWD_CALLS;
    private static final int MOST_CONNECTIONS = 20;

    private final Map<String, Future<Reply>> waiters = new ConcurrentHashMap<>();
    private ScriptedMember member;
    private HttpTransport transport;
    private ScriptedMember.Peer shared;

    /** The transport retries no call beyond its long poll. A waiter that a stall has made the probe polls again. */
    @BeforeEach
    void start() throws IOException {
        member = new ScriptedMember();
        transport = new HttpTransport(List.of(member.url()), "", null, null, Duration.ofNanos(1), true);
        for (int i = 0; i < WAITERS; i++) {
            waiters.put("waiter-" + i, poll("waiter-" + i));
        }
        Waits.until(() -> {
            waiters.replaceAll((id, reply) -> reply.isDone() ? poll(id) : reply);
            return member.openPolls() == WAITERS;
        });
        shared = member.peers.stream().max(Comparator.comparingInt(peer -> peer.polls.size())).orElseThrow();
        member.singles.clear();
    }

    @AfterEach
    void stop() throws IOException {
        transport.close();
        member.close();
    }

    private static Call call(Operation operation, String id) {
        Call call = new Call(operation, id);
        call.slack = Waits.PATIENCE;
        return call;
    }

    private Future<Reply> send(Call call) {
        FutureTask<Reply> reply = new FutureTask<>(() -> transport.exchange(call));
        Thread.startVirtualThread(reply);
        return reply;
    }

    private Future<Reply> poll(String id) {
        return send(call(Operation.WAIT, id).longPoll(Duration.ofSeconds(30)));
    }

    private void expectGrantsWithoutRetries() throws IOException {
        for (ScriptedMember.Peer peer : member.peers) {
            peer.grantAll();
        }
        waiters.forEach((id, waiter) -> {
            Reply reply = Waits.result(waiter);
            assertThat(reply.body().text("id")).contains(id);
            assertThat(reply.retried()).isFalse();
        });
    }

    /** Repeats a call until a stream other than the waiters' has served it. */
    private void expectAnotherStreamFor(Operation operation) {
        Waits.until(() -> {
            String id = "call-" + System.nanoTime();
            transport.exchange(call(operation, id));
            return member.peers.stream().anyMatch(peer -> !peer.equals(shared) && peer.served.contains(id));
        });
    }

    /** Adds waiters until some share a stream that had none before. */
    private ScriptedMember.Peer pollOnNewStream() {
        List<ScriptedMember.Peer> used = member.peers.stream().filter(peer -> !peer.polls.isEmpty()).toList();
        Predicate<ScriptedMember.Peer> isNew = peer -> !used.contains(peer) && peer.polls.size() > 1;
        Waits.until(() -> {
            String id = "waiter-" + System.nanoTime();
            waiters.put(id, poll(id));
            return member.peers.stream().anyMatch(isNew);
        });
        return member.peers.stream().filter(isNew).findFirst().orElseThrow();
    }

    private void timeOutOn(ScriptedMember.Peer current) {
        current.deaf = true;
        Call lost = call(Operation.READ, "lost");
        lost.slack = Duration.ofMillis(100);
        assertThatThrownBy(() -> transport.exchange(lost)).isInstanceOf(IndeterminateException.class);
    }

    @Test
    void eachWaiterGetsItsOwnReplyOnAFewConnections() throws IOException {
        assertThat(member.peers).hasSizeLessThanOrEqualTo(MOST_CONNECTIONS);
        assertThat(shared.polls).hasSizeGreaterThanOrEqualTo(WAITERS - Streams.FEW_CALLS);
        expectGrantsWithoutRetries();
    }

    @Test
    void anInterruptCancelsOnlyItsOwnCall() throws IOException {
        List<String> leaving = shared.polls.values().stream().limit(50).toList();
        leaving.forEach(id -> waiters.remove(id).cancel(true));
        Waits.until(() -> shared.canceled.size() == leaving.size());
        assertThat(shared.canceled).containsExactlyInAnyOrderElementsOf(leaving);
        expectGrantsWithoutRetries();
        assertThat(shared.ended).isFalse();
    }

    @Test
    void renewalsAndReleasesDoNotWaitForTheWaitersStream() throws InterruptedException {
        expectAnotherStreamFor(Operation.RENEW);
        shared.deaf = true;
        assertThat(transport.exchange(call(Operation.RENEW, "held")).retried()).isFalse();
        assertThat(transport.exchange(call(Operation.END, "held")).retried()).isFalse();
    }

    @Test
    void afterByeTheStreamClosesWithItsLastReply() throws IOException {
        shared.sayBye();
        expectAnotherStreamFor(Operation.READ);
        assertThat(shared.ended).isFalse();
        expectGrantsWithoutRetries();
        Waits.until(() -> shared.ended);
    }

    @Test
    void theOldStreamServesWhileItsSuccessorHangs() throws IOException {
        expectAnotherStreamFor(Operation.RENEW);
        member.hangs = true;
        int connections = member.peers.size();
        shared.sayBye();
        Waits.until(() -> {
            String id = "call-" + System.nanoTime();
            transport.exchange(call(Operation.READ, id));
            return member.peers.size() > connections && shared.served.contains(id);
        });
        assertThat(member.singles).isEmpty();
    }

    @Test
    void aBrokenStreamLeavesItsCallsInDoubt() throws IOException {
        Call creation = call(Operation.CREATE, "last").longPoll(Duration.ofSeconds(30));
        creation.retryFor = Waits.PATIENCE;
        Future<Reply> reply = send(creation);
        Waits.until(() -> shared.polls.containsValue("last"));
        shared.socket.close();
        assertThat(Waits.result(reply).retried()).isTrue();
        assertThat(creation.inDoubt).isTrue();
    }

    @Test
    void aSilentMemberGetsOneProbeAndTheRenewals() {
        expectAnotherStreamFor(Operation.RENEW);
        member.hangs = true;
        member.peers.forEach(peer -> peer.deaf = true);
        Call lost = call(Operation.READ, "lost");
        lost.slack = Duration.ofMillis(100);
        assertThatThrownBy(() -> transport.exchange(lost)).isInstanceOf(IndeterminateException.class);

        List<Future<Reply>> crowd = new ArrayList<>();
        for (int i = 0; i < WAITERS; i++) {
            crowd.add(poll("next-" + i));
        }
        Waits.until(() -> !member.singles.isEmpty());
        Future<Reply> _ = send(call(Operation.RENEW, "held"));
        Waits.until(() -> member.singles.size() >= 2);
        member.hangs = false;
        Waits.until(() -> member.openPolls() == 2 * WAITERS - 1);
        assertThat(member.singles).hasSize(2);
        assertThat(member.singles.get(0)).matches("POST /v1/reservations/next-[0-9]+/wait HTTP/1.1");
        assertThat(member.singles.get(1)).contains("/held/renew");
        assertThat(crowd).noneMatch(Future::isDone);
    }

    @Test
    void streamsThatAnswerLateCauseNoFallback() throws IOException, InterruptedException {
        transport.exchange(call(Operation.READ, "first"));
        shared.sayBye();
        ScriptedMember.Peer late = pollOnNewStream();
        timeOutOn(late);
        List<String> granted = List.copyOf(late.polls.values());
        late.grantAll();
        granted.forEach(id -> Waits.result(waiters.get(id)));

        timeOutOn(pollOnNewStream());
        pollOnNewStream();
        assertThat(member.singles).noneMatch(line -> line.contains("?wait="));
    }

    @Test
    void closingEndsTheCallsAndTheConnections() {
        transport.close();
        waiters.values().forEach(reply -> assertThatThrownBy(() -> Waits.result(reply)).isInstanceOf(IllegalStateException.class));
        Waits.until(() -> member.peers.stream().allMatch(peer -> peer.ended));
    }
}
