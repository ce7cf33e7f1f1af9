"""What threads and event loops do alike to get a stream to one address: they apply the rule of `_fallback`."""

import time
from abc import ABC, abstractmethod
from dataclasses import replace
from http import HTTPStatus
from typing import Literal, Protocol

from . import _fallback
from ._fallback import Ending, Fallback, Route
from ._http import LOCK_PORT, AttemptError, AttemptTimeoutError, ConnectError, ConnectTimeoutError, Request, Response
from ._origin import Origin
from ._transport import Outcome

MAX_STREAMS_PER_ATTEMPT = 2  # that may end before they have sent it; then it becomes a single request

type Detour = Literal["single", "probe"]


class Shared(Protocol):
    """A stream that carries the calls of many callers."""

    heard: float

    def is_trusted(self) -> bool: ...

    def takes_calls(self) -> bool: ...

    def is_old(self) -> bool: ...

    def retire(self) -> None: ...


class Witness:
    """Reports a stream's first line, and the first call that it has failed before that."""

    def __init__(self, fallback: Fallback | None) -> None:
        self._fallback = fallback
        self._has_failed = False

    def hear(self) -> None:
        """Record a line. It may follow a failure, as at a member that waits for a leader."""
        fallback, self._fallback = self._fallback, None
        if fallback:
            fallback.delivered()

    def fail(self) -> None:
        """Record a call that the stream has failed."""
        fallback = self._fallback
        had_failed, self._has_failed = self._has_failed, True
        if fallback and not had_failed:
            fallback.barren(time.monotonic())


def opens_stream(outcome: object) -> bool:
    """Return whether the outcome of an upgrade is a usable stream."""
    return isinstance(outcome, Response) and outcome.status == HTTPStatus.SWITCHING_PROTOCOLS and outcome.reusable


def leaves_connection(outcome: object) -> bool:
    """Return whether the connection of an upgrade can take a single request."""
    return isinstance(outcome, Response) and outcome.status != HTTPStatus.SWITCHING_PROTOCOLS and outcome.reusable


class BaseLink[S: Shared](ABC):
    """One pool's way to one address. Its dials run in the background, and belong to no caller."""

    def __init__(self, origin: Origin) -> None:
        self._origin = origin
        self._fallback = Fallback(origin.verdict)
        self._latest: S | None = None
        self._is_closed = False

    def current(self) -> S | None:
        """Return the shared stream, if it takes new calls."""
        latest = self._latest
        return latest if latest and latest.takes_calls() else None

    def discard(self, heard_before: float) -> None:
        """Retire the shared stream, unless it has shown a sign of life since that time."""
        latest = self._latest
        if latest and latest.heard < heard_before:
            latest.retire()

    def judge(self, request: Request, outcome: Outcome, way: Detour) -> None:
        """Take the outcome of a single request that was sent instead of a call, or None if its caller has left."""
        reaction = self._fallback.judge(time.monotonic(), _ending(outcome), is_probe=way == "probe")
        if reaction == "fail":
            self._wake_all(_for_bystanders(outcome))
            return
        if reaction == "trial" and not self._is_closed:
            self._dial(_for_dial(request), is_trial=True)
        if way == "probe":
            self._wake_one()

    def _route(self, request: Request, deadline: float) -> tuple[Route, S | None]:
        """Return the route of a call without a current stream, and the old stream. Raise at the call's `deadline`."""
        now = time.monotonic()
        if now >= deadline:
            raise ConnectTimeoutError("timed out")
        latest = self._latest
        old = latest if latest and latest.is_old() else None
        if latest and not latest.is_trusted():
            latest.retire()
        route = self._fallback.route(now, request.connect_timeout, is_urgent=request.is_urgent, has_old=bool(old))
        if route.dials:
            self._dial(_for_dial(request), is_trial=False)
        return route, old

    def _report_failure(self, outcome: Response | Exception, *, is_trial: bool) -> None:
        """Record a dial that has opened no stream, and wake the calls that wait."""
        now = time.monotonic()
        error = None
        if isinstance(outcome, ConnectTimeoutError):
            return
        if isinstance(outcome, Response):
            # After a proper 101, only this one stream is unusable, as if the server had been busy.
            is_busy = outcome.status == HTTPStatus.SWITCHING_PROTOCOLS
            self._fallback.refused(now, HTTPStatus.TOO_MANY_REQUESTS if is_busy else outcome.status, is_trial=is_trial)
        elif not isinstance(outcome, AttemptError) or _is_unreached(outcome):
            self._fallback.unreachable(now, is_trial=is_trial)
            error = outcome
        else:
            self._fallback.unanswered(now, outcome, is_trial=is_trial)
        if self._origin.verdict.is_singly:
            self._drop_old()
        self._wake_all(error)

    def _report_trial_connected(self) -> None:
        self._fallback.trial_connected(time.monotonic())
        self._wake_all(None)

    def _drop_old(self) -> None:
        latest = self._latest
        if latest and not latest.takes_calls():
            latest.retire()

    @abstractmethod
    def _dial(self, request: Request, *, is_trial: bool) -> None:
        """Start a dial."""

    @abstractmethod
    def _wake_all(self, error: Exception | None) -> None:
        """Make the calls that wait ask again, or fail with `error`."""

    @abstractmethod
    def _wake_one(self) -> None:
        """Make one call that waits ask again."""


def _for_dial(request: Request) -> Request:
    return replace(request, connect_timeout=_fallback.CONNECT_SECONDS)


def _for_bystanders(outcome: Outcome) -> AttemptError:
    """Return the error of the calls that have waited for a failed probe. None of them was sent."""
    if isinstance(outcome, AttemptError) and _is_unreached(outcome):
        return outcome
    cause = f"HTTP {outcome.status}" if isinstance(outcome, Response) else outcome
    return ConnectError(f"no stream has opened, and a single request has failed: {cause}")


def _is_unreached(error: AttemptError) -> bool:
    return isinstance(error, ConnectError) or str(error) == LOCK_PORT


def _ending(outcome: Outcome) -> Ending:
    if isinstance(outcome, Response):
        return outcome.status
    return "timeout" if outcome is None or isinstance(outcome, AttemptTimeoutError) else "failed"


def own_copy(error: Exception) -> Exception:
    """Return the error of a dial for one of the calls that have waited for it."""
    return error.copy() if isinstance(error, AttemptError) else error
