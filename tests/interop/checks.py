"""What each published client must find on our daemon, and what they must find when they meet.

Each check gets a Stage of its own; its docstring is the sentence that a failure contradicts.
"""
import asyncio
import math
import time

from stage import LISTENERS, TOKEN, Refused

EACH, TOGETHER = [], []
LEASE = 30  # seconds; longer than any check
LATE = 1.5  # seconds that a due answer may be late on a busy machine


def check(*wires):
    def keep(f):
        EACH.append((f, wires or ("0.3", "0.1", "3")))
        return f

    return keep


def together(f):
    TOGETHER.append(f)
    return f


async def refused(kinds, what):
    try:
        grant = await what
    except Refused as e:
        assert e.kind in kinds.split("|"), "got %s, want %s" % (e, kinds)
    else:
        raise AssertionError("granted token %d, want %s" % (grant.token, kinds))


async def freed(grant):
    assert await grant.release(), "token %d: not held at its release" % grant.token


async def served_in_turn(d, holder, others, wait):
    held = await holder.acquire("k", 5, LEASE)
    waiting = []
    for i, b in enumerate(others):
        waiting.append(b.begin("k", wait, LEASE))
        await d.waiting(i + 1)
    for i, w in enumerate(waiting):
        assert not any(x.done() for x in waiting[i:]), "granted while held"
        await freed(held)
        last, held = held.token, await w
        assert held.token > last, "token %d after %d" % (held.token, last)
    await freed(held)


class Clock:
    def __init__(self):
        self.start = time.monotonic()

    def between(self, low, high):
        took = time.monotonic() - self.start
        assert low <= took <= high, "after %.3f s, want %.2f..%.2f s" % (took, low, high)


@check()
async def tokens_grow(s):
    """A released lock is granted again, under a higher token."""
    b, = await s.brokers(1, await s.daemon())
    last = 0
    for _ in range(3):
        t = await b.acquire("k", 5, LEASE)
        assert t.token > last, "token %d after %d" % (t.token, last)
        last = t.token
        await freed(t)


@check()
async def keys_of_all_kinds(s):
    """A key may have 128 bytes, any letters of UTF-8, and a tab."""
    b, = await s.brokers(1, await s.daemon())
    for key in ("k" * 128, "주문-42", "a\tb", "x"):
        await freed(await b.acquire(key, 5, LEASE))


@check()
async def longest_times(s):
    """The longest wait and lease of the wire are taken."""
    b, = await s.brokers(1, await s.daemon())
    longest = (255, 250) if s.client.wire == "3" else (65535, 65535)
    await freed(await b.acquire("k", *longest))


@check()
async def first_come_first_served(s):
    """Waiters are granted in the order of their arrival, each when the one before has released."""
    d = await s.daemon()
    holder, *others = await s.brokers(6, d)
    await served_in_turn(d, holder, others, 20)


@check()
async def wait_runs_out(s):
    """A wait of one second ends after one second, as a timeout."""
    a, b = await s.brokers(2, await s.daemon())
    t = await a.acquire("k", 5, LEASE)
    for last in (False, False, True):
        clock = Clock()
        try:
            await refused("timeout", b.acquire("k", 1, LEASE))
        except AssertionError:
            # Wire 3's client gives up by itself 0.1 s after the timeout is due: a busy machine may miss that once.
            if last or s.client.wire != "3":
                raise
            assert await b.ready()
            continue
        clock.between(0.85, 1 + LATE)
        break
    await freed(t)


@check("0.3", "0.1")
async def wait_0_is_for_ever(s):
    """A wait of 0 has no end."""
    d = await s.daemon()
    a, b = await s.brokers(2, d)
    t = await a.acquire("k", 5, LEASE)
    w = b.begin("k", 0, LEASE)
    await d.waiting(1)
    done, _ = await asyncio.wait([w], timeout=1.5)
    assert not done, "a wait of 0 has ended"
    await freed(t)
    await freed(await w)


@check("3")
async def wait_0_is_one_attempt(s):
    """A wait of 0 is answered at once."""
    a, b = await s.brokers(2, await s.daemon())
    t = await a.acquire("k", 0, LEASE)
    clock = Clock()
    await refused("timeout", b.acquire("k", 0, LEASE))
    clock.between(0, LATE)
    await freed(t)


@check()
async def lease_runs_out(s):
    """A lease of one second frees the lock after one second; the late release does not hit the next holder."""
    a, b = await s.brokers(2, await s.daemon())
    clock = Clock()
    t = await a.acquire("k", 5, 1)
    u = await b.acquire("k", 10, LEASE)
    clock.between(0.99, 1 + LATE)
    assert u.token > t.token
    assert not await t.release(), "a late release said: released"
    await refused("timeout|indeterminate", a.acquire("k", 1, LEASE))
    await freed(u)


@check()
async def full_queue(s):
    """Where the queue is full, the client hears the definite no of its wire: busy, or on 0.1 a timeout at once."""
    d = await s.daemon(MAX_WAITERS="2")
    a, b, c, e = await s.brokers(4, d)
    t = await a.acquire("k", 5, LEASE)
    waiting = []
    for n, waiter in enumerate((b, c)):
        waiting.append(waiter.begin("k", 20, LEASE))
        await d.waiting(n + 1)
    clock = Clock()
    if s.client.wire == "0.1":
        await refused("timeout", e.acquire("k", 10, LEASE))
    else:  # 0.3's client tries again for its wait, here one second
        await refused("busy", e.acquire("k", 1, LEASE))
    clock.between(0, 1 + LATE)
    await freed(t)
    for w in waiting:
        await freed(await w)


@check()
async def token_right(s):
    """Any of the daemon's tokens lets a client in."""
    b, = await s.brokers(1, await s.daemon(CLIENT_TOKENS="another-0123456789," + TOKEN), token=TOKEN)
    await freed(await b.acquire("k", 5, LEASE))


@check()
async def token_wrong(s):
    """A wrong token gets nothing, and leaves nothing behind."""
    d = await s.daemon(CLIENT_TOKENS=TOKEN)
    puppet = await s.puppet()
    b = await s.open(puppet, d.addrs[s.client.wire], token="not-" + TOKEN, ready=False)
    await refused("timeout|notconnected|auth", b.acquire("k", 1, LEASE))
    assert await d.granted() == 0, "a client without the token was granted a lock"
    await puppet.stop()
    good = await s.open(await s.puppet(), d.addrs[s.client.wire], token=TOKEN, ready=False)
    for _ in range(3):  # challenges are held back for up to 8 s after so many wrong answers
        if await good.ready():
            break
    await freed(await good.acquire("k", 10, LEASE))


@check()
async def tls(s):
    """TLS 1.3 with a CA of one's own, and the token inside."""
    ca, cert, key = s.packages.certificate()
    d = await s.daemon(TLS_CERT=cert, TLS_KEY=key, CLIENT_TOKENS=TOKEN)
    b = await s.open(await s.puppet(), d.addrs[s.client.wire].replace("127.0.0.1", "localhost"), token=TOKEN, ca=ca)
    t = await b.acquire("k", 5, LEASE)
    w = b.begin("k", 20, LEASE)
    await d.waiting(1)
    await freed(t)
    await freed(await w)


@check()
async def drop_releases(s):
    """A grant that the program lets go of is released by the client in the background."""
    a, b = await s.brokers(2, await s.daemon())
    await (await a.acquire("k", 5, LEASE)).drop()
    await freed(await b.acquire("k", 5, LEASE))


@check()
async def one_at_a_time(s):
    """Never two holders of a key, and each holder's token is above all before."""
    d = await s.daemon()
    await contend(await s.brokers(4, d), rounds=25, keys=3)


async def contend(brokers, rounds, keys, sets=()):
    """Six tasks for each broker fight for a few keys; brokers in `sets` ask for two at once."""
    holder, last = {}, {}

    async def fight(b, task):
        for n in range(rounds):
            first = (task + n) % keys
            names = sorted({"k%d" % first, "k%d" % ((first + 1 + n % (keys - 1)) % keys)}) if b in sets else ["k%d" % first]
            t = await b.acquire(names, 60, LEASE)
            for k in names:
                assert k not in holder, "%s: token %d granted while %d holds it" % (k, t.token, holder[k])
                assert t.token > last.get(k, 0), "%s: token %d after %d" % (k, t.token, last[k])
                holder[k] = last[k] = t.token
            await asyncio.sleep(0)
            for k in names:
                del holder[k]
            await freed(t)

    await asyncio.gather(*(fight(b, i) for b in brokers for i in range(6)))


# ---- broken lines ----
@check()
async def line_breaks_while_holding(s):
    """A holder whose connections broke releases over new ones."""
    d = await s.daemon()
    relay = await s.relay(d.addrs[s.client.wire])
    b = await s.open(await s.puppet(), relay.addr)
    t = await b.acquire("k", 5, LEASE)
    relay.cut()
    assert await b.ready(), "has not come back"
    await freed(t)


@check()
async def line_breaks_while_waiting(s):
    """A waiter whose connections broke is in the queue again (0.3, 0.1), or its caller is told (wire 3)."""
    d = await s.daemon()
    holder, = await s.brokers(1, d)
    relay = await s.relay(d.addrs[s.client.wire])
    b = await s.open(await s.puppet(), relay.addr)
    t = await holder.acquire("k", 5, LEASE)
    w = b.begin("k", 20, LEASE)
    await d.waiting(1)
    relay.cut()
    if s.client.wire == "3":
        await refused("indeterminate", w)
        await d.waiting(0)
        await freed(t)
        assert await b.ready(), "has not come back"
        w = b.begin("k", 5, LEASE)
    elif s.client.wire == "0.1":  # its client gives up unless a connection is there when it tries again
        try:
            await asyncio.gather(freed(t), w)
        except Refused as e:
            assert e.kind == "notconnected", e
            assert await b.ready(), "has not come back"
            w = b.begin("k", 5, LEASE)
    else:
        await d.until("reconnection", lambda status: status["waiters"] == 1 and status["connections"] >= 3)
        await freed(t)
    await freed(await w)


@check("0.3")
async def lost_grant_is_found(s):
    """A grant whose reply was lost is found again by the same acquire, long before its lease ends."""
    d = await s.daemon()
    holder, = await s.brokers(1, d)
    relay = await s.relay(d.addrs["0.3"])
    b = await s.open(await s.puppet(), relay.addr)
    t = await holder.acquire("k", 5, LEASE)
    w = b.begin("k", 20, LEASE)
    await d.waiting(1)
    relay.hold_replies()
    await freed(t)
    await d.until("hand-over", lambda status: status["totals"]["grants"] == 2)
    relay.cut()
    clock = Clock()
    u = await w
    clock.between(0, 8)
    # The cut may come before the loop has written the reply: that grant is revoked, and nothing of it was lost.
    revoked = (await d.until("status", lambda status: True))["totals"]["revocations"]
    assert await d.granted() == 2 + revoked, "a grant of its own, not the lost one"
    await freed(u)


@check("0.1", "3")
async def lost_grant_ends_with_its_lease(s):
    """A grant whose reply was lost blocks the key no longer than its lease."""
    d = await s.daemon()
    a, = await s.brokers(1, d)
    relay = await s.relay(d.addrs[s.client.wire])
    b = await s.open(await s.puppet(), relay.addr)
    relay.hold_replies()
    before_grant = Clock()
    w = b.begin("k", 20, 2)
    await d.until("grant", lambda status: status["totals"]["grants"] == 1)
    after_grant = Clock()
    await relay.withholding.wait()  # a grant that is cut off before it is written would be revoked
    relay.cut()
    t = await a.acquire("k", 20, LEASE)
    after_grant.between(0, 2 + LATE)
    before_grant.between(1.99, math.inf)
    await freed(t)
    try:
        await freed(await w)
    except Refused as e:
        assert e.kind in ("indeterminate", "notconnected"), e


@check()
async def daemon_restarts(s):
    """A client outlives a killed daemon, and FIRST_TOKEN keeps the tokens growing."""
    d = await s.daemon()
    b, = await s.brokers(1, d)
    t = await b.acquire("k", 5, LEASE)
    await d.again(FIRST_TOKEN=str(t.token + 1000))
    assert await b.ready(), "has not come back"
    assert not await t.release(), "a lock of the killed daemon was released"
    u = await b.acquire("k", 5, LEASE)
    assert u.token >= t.token + 1000, "token %d, want FIRST_TOKEN %d or more" % (u.token, t.token + 1000)
    await freed(u)


@check()
async def program_dies(s):
    """A dead client's waiters leave the queue at once; what it holds ends with the lease."""
    d = await s.daemon()
    a, = await s.brokers(1, d)
    dying = await s.puppet()
    b = await s.open(dying, d.addrs[s.client.wire])
    clock = Clock()
    await b.acquire("k", 5, 2)
    w = b.begin("k", 20, LEASE)
    await d.waiting(1)
    await dying.stop()
    w.cancel()
    await d.waiting(0)
    t = await a.acquire("k", 10, LEASE)
    clock.between(1.9, 2 + LATE)
    await freed(t)


# ---- one wire only ----
@check("0.1")
async def replies_in_order(s):
    """Two acquires for one key on one connection are answered in order: the client cannot tell the replies apart."""
    d = await s.daemon()
    a, = await s.brokers(1, d)
    relay = await s.relay(d.addrs["0.1"], most=1)
    b = await s.open(await s.puppet(), relay.addr)
    t = await a.acquire("k", 5, LEASE)
    first = b.begin("k", 15, LEASE)
    await d.waiting(1)
    second = b.begin("k", 1, LEASE)
    await d.waiting(2)
    await d.waiting(1)  # the second one's wait is over
    await asyncio.wait([first], timeout=0.3)
    assert not first.done(), "the second one's timeout was taken for the first one's"
    await freed(t)
    u = await first
    await refused("timeout", second)
    await freed(u)


@check("3")
async def set_is_one_grant(s):
    """A set is granted and released as a whole, and a set that waits keeps its place in each queue."""
    d = await s.daemon()
    a, b, c = await s.brokers(3, d)
    t = await a.acquire(["c", "a", "b"], 5, LEASE)
    for keys in ("a", "b", "c", ["c", "d"]):
        await refused("timeout", b.acquire(keys, 0, LEASE))
    w = b.begin(["c", "d"], 20, LEASE)
    await d.waiting(1)
    await refused("timeout", c.acquire("d", 0, LEASE))
    late = c.begin("d", 20, LEASE)
    await d.waiting(2)
    await freed(t)
    u = await w
    assert u.token > t.token and not late.done(), "the set was overtaken"
    await freed(u)
    await freed(await late)
    await freed(await a.acquire(["%s%02d" % ("k" * 126, i) for i in range(16)], 5, LEASE))


@check("3")
async def sets_one_at_a_time(s):
    """Sets that overlap are granted one after the other, and never block each other for ever."""
    brokers = await s.brokers(4, await s.daemon())
    await contend(brokers, rounds=15, keys=5, sets=brokers[:3])


@check("0.3")
async def upstream_settings(s):
    """A daemon that is started as upstream's was serves upstream's clients."""
    probe = await s.daemon()
    host, port = probe.addrs["0.3"].rsplit(":", 1)
    probe.stop()
    none = dict.fromkeys(LISTENERS.values())
    d = await s.daemon(**none, socket_bind=host, server_port=port, debug_mode="1")
    b, = await s.brokers(1, d)
    await freed(await b.acquire("k", 5, LEASE))


# ---- all clients on one daemon ----
async def one_of_each(s, everyone, daemon, **how):
    async def one(client):
        addr = daemon.addrs[client.wire]
        return await s.open(await s.puppet(client), addr.replace("127.0.0.1", "localhost") if "ca" in how else addr, **how)

    return await asyncio.gather(*(one(client) for client in everyone))


@together
async def one_queue(s, everyone):
    """A lock held over one wire is held for all, and its queue is one, in order of arrival."""
    d = await s.daemon()
    brokers = await one_of_each(s, everyone, d)
    for turn in (brokers, brokers[::-1]):
        await served_in_turn(d, turn[0], turn[1:], 30)


@together
async def one_holder(s, everyone):
    """Clients of all wires fight for the same keys, those of wire 3 for two at once; one holder at a time."""
    brokers = await one_of_each(s, everyone, await s.daemon())
    await contend(brokers, rounds=20, keys=4, sets=[b for b, c in zip(brokers, everyone) if c.wire == "3"])


@together
async def one_door(s, everyone):
    """Token and TLS hold for all listeners."""
    ca, cert, key = s.packages.certificate()
    d = await s.daemon(TLS_CERT=cert, TLS_KEY=key, CLIENT_TOKENS=TOKEN)
    assert set(d.addrs) == set(LISTENERS), "listeners %s" % sorted(d.addrs)
    await contend(await one_of_each(s, everyone, d, token=TOKEN, ca=ca), rounds=5, keys=2)
