"""Keeps the blocking `hold` from decorating a function whose body would run only after the release."""

import inspect
from collections.abc import Callable
from contextlib import _GeneratorContextManagerBase
from functools import wraps
from typing import Any


def _defers_body(function: object) -> bool:
    tests = inspect.iscoroutinefunction, inspect.isasyncgenfunction, inspect.isgeneratorfunction
    return any(test(function) or test(type(function).__call__) for test in tests)


def _error(function: object) -> TypeError:
    name = getattr(function, "__qualname__", type(function).__qualname__)
    return TypeError(
        f"the blocking hold cannot decorate {name}, whose body would run after the release; "
        "use `with client.hold(...)` inside a generator, and AsyncClient's `async with` inside an `async def`"
    )


def _pending_code(result: object) -> object:
    """Return the code that a coroutine, a generator or a `contextmanager` has yet to run."""
    if isinstance(result, _GeneratorContextManagerBase):
        result = result.gen
    if inspect.iscoroutine(result):
        return result.cr_code
    if inspect.isasyncgen(result):
        return result.ag_code
    return result.gi_code if inspect.isgenerator(result) else None


def checked(function: Callable[..., Any]) -> Callable[..., Any]:
    """Return a function that runs its body when it is called, or raise TypeError.

    Another decorator may run the body to its end, as `async_to_sync` does. Only its result shows whether it has.
    """
    if _defers_body(function):
        raise _error(function)
    body = inspect.unwrap(function)
    if not inspect.isfunction(body) or not _defers_body(body):
        return function

    @wraps(function)
    def call(*arguments: object, **options: object) -> object:
        result = function(*arguments, **options)
        if _pending_code(result) is not body.__code__:
            return result
        if inspect.iscoroutine(result):
            result.close()
        raise _error(function)

    return call
