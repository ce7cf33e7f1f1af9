"""Fuzzes the response parser against h11. FUZZ_ROUNDS makes it longer."""

import contextlib
import itertools
import operator
import os
import random
from functools import partial

import h11
import pytest
from scripted import BODY, chunked, reply, while_handling
from test_interrupts import Interrupt

from ticketing_reservations import _parser
from ticketing_reservations._http import AttemptError, ProtocolError

SAMPLES = [
    reply(),
    reply(200, BODY, b"Connection: close", b"Retry-After: 1", b"retry-after:\t2 ", b"Empty:"),
    chunked(BODY[:7], BODY[7:], trailer=b"A: b\r\n"),
    b"HTTP/1.1 204 No Content\r\nTicketing-Ended: released\r\n\r\n",
    b"HTTP/1.1 100 Continue\r\n\r\n" + reply(404),
    b"HTTP/1.0 200 OK\r\n\r\n" + BODY,
]
REUSABLE = [SAMPLES[0], *SAMPLES[2:-1]]
PIECES = [b"\r\n", b"\n", b"\r", b" ", b"\t", b":", b"\0", b"\xff", b"0", b"-1", b"9" * 30, b"\r\n\r\n"]
PIECES += [b"Content-Length: 5\r\n", b"Transfer-Encoding: chunked\r\n", b"Connection: upgrade\r\nUpgrade: x\r\n"]


def parse(data, rng):
    """Return the response, or None after the only kind of error that is allowed.

    Other responses may precede the data, and the stream ends after it.
    """
    parser = _parser.Parser()
    for earlier in rng.choices(REUSABLE, k=rng.randrange(3)):
        assert parser.feed(earlier).reusable
    cuts = sorted({0, len(data), *rng.choices(range(len(data) + 1), k=rng.randrange(4))})
    try:
        for start, end in itertools.pairwise(cuts):
            if response := parser.feed(data[start:end]):
                return response
        response = parser.feed(b"")
    except AttemptError:
        return None
    assert response, "the end of the stream decides"
    assert not response.reusable
    return response


def mutate(data, rng):
    for _ in range(rng.randrange(4)):
        start = rng.randrange(len(data) + 1)
        piece = rng.choice([b"", rng.randbytes(1), rng.choice(PIECES), rng.choice(PIECES), rng.choice(SAMPLES)])
        data = data[:start] + piece + data[start + rng.choice([0, 0, 1, 5, 500]) :]
    return data


def parse_with_h11(data):
    """Return the status, the headers and the body, or None."""
    connection = h11.Connection(h11.CLIENT)
    connection.send(h11.Request(method="GET", target="/", headers=[("Host", "-")]))
    connection.receive_data(data)
    connection.receive_data(b"")
    body = b""
    with contextlib.suppress(h11.RemoteProtocolError):
        while True:
            match connection.next_event():
                case h11.Response() as head:
                    pass
                case h11.Data(data=part):
                    body += part
                case h11.EndOfMessage():
                    return head.status_code, dict(head.headers), body
    return None


def test_whatever_both_parsers_accept_has_the_same_meaning():
    accepted = 0
    rounds = int(os.environ.get("FUZZ_ROUNDS", 3000))
    for seed in range(rounds):
        rng = random.Random(seed)
        data = mutate(rng.choice(SAMPLES), rng)
        actual = parse(data, rng)
        expected = parse_with_h11(data)
        if actual and expected:
            accepted += 1
            status, headers, body = expected
            assert (actual.status, actual.content) == (status, body), data
            for name in b"content-type", b"retry-after", b"ticketing-ended":
                assert actual.header(name) == headers.get(name, b"").decode("latin-1"), data
    assert accepted > rounds / 4


@pytest.mark.parametrize(
    ("data", "reusable"),
    [
        (reply(), True),
        (chunked(BODY), True),
        (b"HTTP/1.1 204 No Content\r\n\r\n", True),
        (b"HTTP/1.1 204 No Content\r\nconnection: Upgrade, Close\r\n\r\n", False),
        (reply().replace(b"1.1", b"1.0"), False),
        (reply() + b"HTT", False),
        (reply() + b"\0", False),
        (reply() + reply(404, b"{}"), False),
    ],
)
def test_a_connection_is_reused_only_after_exactly_one_response_that_allows_it(data, reusable):
    response = _parser.Parser().feed(data)
    assert response.content in (BODY, b"")
    assert response.reusable is reusable


def test_the_size_limits_apply_to_each_response():
    parser = _parser.Parser()
    large = reply(200, b" " * (_parser.MAX_RESPONSE_BYTES // 2))
    for _ in range(3):
        assert not parser.feed(large[:9])
        assert parser.feed(large[9:]).reusable


@pytest.mark.parametrize("sample", SAMPLES[:-1], ids=range(len(SAMPLES) - 1))
def test_no_part_of_a_response_passes_for_the_whole(sample):
    rng = random.Random(0)
    assert parse(sample, rng)
    assert not any(parse(sample[:length], rng) for length in range(len(sample)))


@pytest.mark.parametrize("endless", [b"HTTP/1.1 100 Continue\r\n\r\n", b"\r\n", b"HTTP/1.1 200 OK"])
def test_an_endless_head_is_rejected(endless):
    parser = _parser.Parser()
    with pytest.raises(ProtocolError):
        for _ in range(_parser.MAX_HEAD_BYTES // 1000 + 1):
            parser.feed(endless * (1000 // len(endless) + 1))


@pytest.mark.parametrize("within", [operator.call, partial(while_handling, KeyError())], ids=["plain", "except"])
def test_an_interrupt_at_each_point_stays_an_interrupt(within):
    for n in itertools.count():
        interrupt = Interrupt(n)
        raised = within(interrupt.run, _parser.Parser().feed, reply(100, b"") + chunked(BODY, trailer=b"A: b\r\n"))
        assert raised is interrupt.error
        if not raised:
            break
    assert n > 10


def test_an_except_block_changes_no_response():
    for seed, data in enumerate([*SAMPLES, reply() + reply()] * 10):
        assert while_handling(KeyError(), parse, data, random.Random(seed)) == parse(data, random.Random(seed))
