"""Keeps the blocking `hold` from decorating a function whose work would run only after the release."""

import asyncio
import inspect
import warnings
from collections.abc import Callable
from concurrent.futures import Future
from contextlib import _GeneratorContextManagerBase
from functools import wraps
from typing import Any


def _defers_body(function: object) -> bool:
    tests = inspect.iscoroutinefunction, inspect.isasyncgenfunction, inspect.isgeneratorfunction
    return any(test(function) or test(type(function).__call__) for test in tests)


def _name(function: object) -> str:
    return getattr(function, "__qualname__", type(function).__qualname__)


def _error(function: object) -> TypeError:
    return TypeError(
        f"the blocking hold cannot decorate {_name(function)}, whose work would run after the release; "
        "use `with client.hold(...)` inside a generator, and AsyncClient's `async with` inside an `async def`"
    )


def _pending_code(result: object) -> object:
    """Return the code that a generator or a `contextmanager` has yet to run."""
    if isinstance(result, _GeneratorContextManagerBase):
        result = result.gen
    if inspect.isasyncgen(result):
        return result.ag_code
    return result.gi_code if inspect.isgenerator(result) else None


def _check_result(function: Callable[..., Any], result: object) -> None:
    """Reject an awaitable or the function's own body. Any other lazy result may need no key, so it gets a warning."""
    if isinstance(result, asyncio.Future | Future) and result.done():
        return
    if isinstance(result, asyncio.Future):
        result.cancel()
    if inspect.iscoroutine(result):
        result.close()
    code = _pending_code(result)
    is_body = code is not None and code is getattr(inspect.unwrap(function), "__code__", None)
    if is_body or inspect.isawaitable(result):
        raise _error(function)
    if code is not None or isinstance(result, Future):
        message = f"the hold of {_name(function)} has ended before its {type(result).__name__}, which runs without keys"
        warnings.warn(message, RuntimeWarning, stacklevel=4)


def checked(function: Callable[..., Any]) -> Callable[..., Any]:
    """Return a function that does its work when it is called, or raise TypeError.

    A plain function may return a coroutine, as Django's `dispatch` does, or run one to its end, as `async_to_sync`
    does. Only its result shows which.
    """
    if _defers_body(function):
        raise _error(function)

    @wraps(function)
    def call(*arguments: object, **options: object) -> object:
        result = function(*arguments, **options)
        _check_result(function, result)
        return result

    return call
