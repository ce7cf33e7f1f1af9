"""The blocking `hold` decorates only what runs while the key is held."""

import asyncio
from contextlib import asynccontextmanager, contextmanager
from functools import partial, wraps

import pytest


async def coroutine():
    pytest.fail("the body has run")


async def async_generator():
    yield pytest.fail("the body has run")


def generator():
    yield pytest.fail("the body has run")


class Job:
    async def __call__(self):
        pytest.fail("the body has run")


def wrapped(function, finish=lambda result: result):
    return wraps(function)(lambda: finish(function()))


@pytest.mark.parametrize("function", [coroutine, async_generator, generator, partial(coroutine), Job(), Job().__call__])
def test_a_deferred_body_is_rejected_at_once(client, function):
    with pytest.raises(TypeError, match="would run after the release"):
        client.hold(keys="a")(function)


@pytest.mark.parametrize(
    "function",
    [
        *map(wrapped, (coroutine, async_generator, generator)),
        contextmanager(generator),
        asynccontextmanager(async_generator),
    ],
)
def test_one_behind_another_decorator_is_rejected_at_its_call(client, function):
    decorated = client.hold(keys="a")(function)
    with pytest.raises(TypeError, match="would run after the release"):
        decorated()
    assert client.lookup("a") == {"a": "free"}


def test_a_body_that_runs_during_the_call_is_held(client):
    def yields_states():
        yield from client.lookup("a").values()

    def returns_generator():
        return (state for state in client.lookup("a").values())

    async def awaited():
        return returns_generator()

    for function in returns_generator, wrapped(yields_states, list), wrapped(awaited, asyncio.run):
        assert list(client.hold(keys="a")(function)()) == ["held"]
