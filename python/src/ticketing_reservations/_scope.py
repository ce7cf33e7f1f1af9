"""A `contextmanager` that also cleans up if a signal handler raises inside `__enter__` or `__exit__`.

Python can run a handler before the first statement of `__exit__`, where no `try` applies. The generator would then stay
suspended, and its hold would be renewed, for as long as anything keeps the traceback.

A `with` statement looks up `__exit__` before it calls `__enter__`, and drops the result when it ends in any way. So it
gets a new object, to which no traceback refers, and a weak reference to that closes the generator. No other lookup is
watched: a debugger or a wrapper may drop its result while the block still runs.
"""

import dis
import weakref
from collections.abc import Callable, Generator, Iterator
from contextlib import _GeneratorContextManager
from functools import partial, wraps
from inspect import GEN_CREATED, currentframe, getgeneratorstate
from types import FrameType
from typing import Any, cast

from ._decorator import checked

# With any other instruction, a scope is a plain `contextmanager`.
_WITH_INSTRUCTION = "LOAD_SPECIAL"


def _is_called_by_with(frame: FrameType | None) -> bool:
    caller = frame.f_back if frame else None
    return caller is not None and dis.opname[caller.f_code.co_code[caller.f_lasti]] == _WITH_INSTRUCTION


def _close_if_entered(generator: Generator[Any, Any, Any]) -> None:
    """A proxy written in C has no frame, so its test for `__exit__` looks like the lookup of its caller's `with`."""
    if getgeneratorstate(generator) != GEN_CREATED:
        generator.close()


class _ExitLookup:
    def __get__(self, scope: _Scope[Any] | None, _owner: object = None) -> Callable[..., bool | None]:
        if scope is None:  # ExitStack looks in the class
            return _Scope.exit
        method = partial(scope.exit)  # the interpreter would drop a bound method before calling it
        generator = scope.gen
        if _is_called_by_with(currentframe()) and getgeneratorstate(generator) == GEN_CREATED:
            scope.watch = weakref.ref(method, lambda _: _close_if_entered(generator))
        return method


class _Scope[T](_GeneratorContextManager[T]):
    watch: weakref.ref[Any] | None = None

    __exit__ = _ExitLookup()

    def __call__[F: Callable[..., Any]](self, func: F) -> F:
        return cast(F, super().__call__(checked(func)))

    def exit(self, *failure: Any) -> bool | None:
        try:
            return super().__exit__(*failure)
        finally:
            self.gen.close()
            self.watch = None  # Python would discard what a signal handler raises in the callback


def scoped[**P, T](function: Callable[P, Iterator[T]]) -> Callable[P, _GeneratorContextManager[T]]:
    """Decorate a generator function as `contextlib.contextmanager` does."""

    @wraps(function)
    def create(*arguments: P.args, **options: P.kwargs) -> _Scope[T]:
        return _Scope(function, arguments, options)  # type: ignore[arg-type]

    return create
