"""A `contextmanager` that also cleans up if a signal handler raises inside `__enter__` or `__exit__`.

Python can run a handler before the first statement of `__exit__`, where no `try` applies. The generator would then stay
suspended, and its hold would be renewed, for as long as anything keeps the traceback.

A `with` statement looks up `__exit__` before it calls `__enter__`, and drops the result when it ends in any way. So
each lookup returns a new object, to which no traceback refers, and a weak reference to it closes the generator.
"""

import weakref
from collections.abc import Callable, Iterator
from contextlib import _GeneratorContextManager
from functools import partial, wraps
from inspect import GEN_CREATED, getgeneratorstate
from typing import Any, ParamSpec, TypeVar

P = ParamSpec("P")
T = TypeVar("T")


class _ExitLookup:
    def __get__(self, scope: "_Scope[Any] | None", _owner: object = None) -> Callable[..., bool | None]:
        if scope is None:  # ExitStack looks in the class
            return _Scope.exit
        method = partial(scope.exit)  # the interpreter would drop a bound method before calling it
        scope.last_lookup = weakref.ref(method)
        return method


class _Scope(_GeneratorContextManager[T]):
    last_lookup: weakref.ref[Any] | None = None
    _watch: weakref.ref[Any] | None = None

    __exit__ = _ExitLookup()

    def __enter__(self) -> T:
        generator = self.gen
        is_first_entry = getgeneratorstate(generator) == GEN_CREATED
        # No variable may refer to the method, because a traceback can keep this frame.
        if is_first_entry and self.last_lookup and self.last_lookup():
            self._watch = weakref.ref(self.last_lookup(), lambda _: generator.close())
        return super().__enter__()

    def exit(self, *failure: Any) -> bool | None:
        try:
            return super().__exit__(*failure)
        finally:
            self.gen.close()
            self._watch = None  # Python would discard what a signal handler raises in the callback


def scoped(function: Callable[P, Iterator[T]]) -> Callable[P, _GeneratorContextManager[T]]:
    """Decorate a generator function as `contextlib.contextmanager` does."""

    @wraps(function)
    def create(*arguments: P.args, **options: P.kwargs) -> _Scope[T]:
        return _Scope(function, arguments, options)  # type: ignore[arg-type]

    return create
