"""The blocking `hold` decorates only what runs while the key is held."""

import asyncio
import os
import subprocess
import sys
from concurrent.futures import Future
from contextlib import asynccontextmanager, contextmanager
from functools import partial, wraps

import pytest
from conftest import PATIENCE


async def coroutine():
    pytest.fail("the body has run")


async def async_generator():
    yield pytest.fail("the body has run")


def generator():
    yield pytest.fail("the body has run")


class Job:
    async def __call__(self):
        pytest.fail("the body has run")


class Awaitable:
    def __await__(self):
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
        lambda: coroutine(),
        partial(wrapped(coroutine)),
        Awaitable,
        contextmanager(generator),
        asynccontextmanager(async_generator),
    ],
)
def test_one_behind_another_decorator_is_rejected_at_its_call(client, function):
    decorated = client.hold(keys="a")(function)
    with pytest.raises(TypeError, match="would run after the release"):
        decorated()
    assert client.lookup("a") == {"a": "free"}


def test_a_task_is_rejected_and_never_runs(client):
    tasks = []

    @client.hold(keys="a")
    def start():
        tasks.append(asyncio.create_task(coroutine()))
        return tasks[0]

    async def main():
        with pytest.raises(TypeError, match="would run after the release"):
            start()
        await asyncio.wait(tasks)

    asyncio.run(main())
    assert tasks[0].cancelled()


@pytest.mark.parametrize("result", [generator(), async_generator(), (n for n in ()), Future()])
def test_a_lazy_result_that_may_need_no_key_is_returned_with_a_warning(client, result):
    with pytest.warns(RuntimeWarning, match="runs without keys") as warned:
        assert client.hold(keys="a")(lambda: result)() is result
    assert warned[0].filename == __file__


@pytest.mark.filterwarnings("error::RuntimeWarning")
def test_a_finished_future_is_a_result(client):
    async def main():
        for future in Future(), asyncio.Future():
            future.set_result(7)
            assert client.hold(keys="a")(lambda future=future: future)().result() == 7

    asyncio.run(main())


DJANGO_VIEWS = """
import asyncio
import django
import pytest
from django.conf import settings
from django.http import HttpResponse
from django.test import AsyncClient, Client
from django.urls import path
from django.utils.decorators import method_decorator
from django.views import View
from ticketing_reservations.testing import FakeServer

settings.configure(ROOT_URLCONF=__name__, ALLOWED_HOSTS=["*"], SECRET_KEY="test")
django.setup()

class Blocking(View):
    def post(self, request):
        return HttpResponse(fake.client.lookup("a")["a"])

class Async(View):
    async def post(self, request):
        raise SystemExit("the handler has run")

def on_method(name):
    return lambda view: method_decorator(hold, name=name)(type("Buy", (view,), {})).as_view()

def post_async(url):
    return asyncio.run(AsyncClient().post(url))

urlpatterns = []
with FakeServer() as fake:
    hold = fake.client.hold(keys="a")
    for decorate in on_method("dispatch"), on_method("post"), lambda view: hold(view.as_view()):
        for post in Client().post, post_async:
            urlpatterns[:] = [path("", decorate(Blocking))]
            assert post("/").content == b"held"
            with pytest.raises(TypeError, match="would run after the release"):
                urlpatterns[:] = [path("", decorate(Async))]
                post("/")
"""


def test_an_async_view_of_django_is_rejected():
    """Django's settings are global, so this needs a process of its own."""
    environment = os.environ | {"PYTHONPATH": os.pathsep.join(sys.path)}
    subprocess.run([sys.executable, "-B", "-c", DJANGO_VIEWS], env=environment, timeout=PATIENCE, check=True)


@pytest.mark.filterwarnings("ignore:the hold of")
def test_a_body_that_runs_during_the_call_is_held(client):
    def yields_states():
        yield from client.lookup("a").values()

    def returns_generator():
        return (state for state in client.lookup("a").values())

    async def awaited():
        return returns_generator()

    for function in returns_generator, wrapped(yields_states, list), wrapped(awaited, asyncio.run):
        assert list(client.hold(keys="a")(function)()) == ["held"]
