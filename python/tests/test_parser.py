"""Fuzzes the response parser against h11 alone. FUZZ_ROUNDS makes it longer."""

import gzip
import itertools
import operator
import os
import random
from functools import partial

import httpx
import pytest
from scripted import BODY, chunked, reply, while_handling

from ticketing_reservations import _parser

SAMPLES = [
    reply(),
    reply(200, BODY, b"Connection: close", b"Retry-After: 1", b"retry-after:\t2 ", b"Empty:"),
    reply(200, gzip.compress(BODY, mtime=0), b"Content-Encoding: gzip"),
    chunked(BODY[:7], BODY[7:], trailer=b"A: b\r\n"),
    b"HTTP/1.1 204 No Content\r\nTicketing-Ended: released\r\n\r\n",
    b"HTTP/1.1 100 Continue\r\n\r\n" + reply(404),
    b"HTTP/1.0 200 OK\r\n\r\n" + BODY,
]
PIECES = [b"\r\n", b"\n", b"\r", b" ", b"\t", b":", b"\0", b"\xff", b"0", b"-1", b"9" * 30, b"\r\n\r\n"]
PIECES += [b"Content-Length: 5\r\n", b"Transfer-Encoding: chunked\r\n", b"Connection: upgrade\r\nUpgrade: x\r\n"]


def parse(data, rng):
    """Return the response, or None after the only kind of error that is allowed. The stream ends after the data."""
    parser = _parser.Parser()
    cuts = sorted({0, len(data), *rng.choices(range(len(data) + 1), k=rng.randrange(4))})
    try:
        for start, end in itertools.pairwise(cuts):
            if response := parser.feed(data[start:end]):
                return response
        response = parser.feed(b"")
    except httpx.RequestError:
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


def test_whatever_h11_accepts_has_the_same_meaning(monkeypatch):
    assert _parser.httptools
    accepted = 0
    rounds = int(os.environ.get("FUZZ_ROUNDS", 3000))
    for seed in range(rounds):
        rng = random.Random(seed)
        data = mutate(rng.choice(SAMPLES), rng)
        actual = parse(data, rng)
        with monkeypatch.context() as patch:
            patch.setattr(_parser, "httptools", None)
            expected = parse(data, rng)
        if expected:
            accepted += 1
            assert actual, data
            assert (actual.status, actual.content) == (expected.status, expected.content), data
            for name in b"content-type", b"retry-after", b"ticketing-ended":
                assert actual.header(name) == expected.header(name), data
    assert accepted > rounds / 4


@pytest.mark.parametrize("sample", SAMPLES[:-1], ids=range(len(SAMPLES) - 1))
def test_no_part_of_a_response_passes_for_the_whole(sample):
    rng = random.Random(0)
    assert parse(sample, rng)
    assert not any(parse(sample[:length], rng) for length in range(len(sample)))


@pytest.mark.parametrize("endless", [b"HTTP/1.1 100 Continue\r\n\r\n", b"\r\n", b"HTTP/1.1 200 OK"])
def test_an_endless_head_is_rejected(endless):
    parser = _parser.Parser()
    with pytest.raises(httpx.RemoteProtocolError):
        for _ in range(_parser.MAX_HEAD_BYTES // 1000 + 1):
            parser.feed(endless * (1000 // len(endless) + 1))


@pytest.mark.parametrize("within", [operator.call, partial(while_handling, KeyError())], ids=["plain", "except"])
def test_an_interrupt_inside_a_callback_stays_an_interrupt(monkeypatch, within):
    def interrupt(*_):
        monkeypatch.undo()
        raise KeyboardInterrupt

    monkeypatch.setattr(_parser._Reader, "on_body", interrupt)
    with pytest.raises(KeyboardInterrupt):
        within(_parser.Parser().feed, reply())


def test_an_except_block_changes_no_response():
    for seed, data in enumerate([*SAMPLES, reply() + reply()] * 10):
        assert while_handling(KeyError(), parse, data, random.Random(seed)) == parse(data, random.Random(seed))
