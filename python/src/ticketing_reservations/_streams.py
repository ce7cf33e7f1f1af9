"""Opens streams, and serves one blocking caller at a time on each.

Threads do not share a stream, because an exception that strikes its reader would stall the others. A caller cancels
its call by closing the stream.
"""

import time

from . import _fallback, _forks
from ._http import LOCK_PORT, AttemptError, AttemptTimeoutError, Request, Response
from ._lines import Lines
from ._sockets import AsyncConnection, Connection


class Upgrade:
    """The context of one request for a stream. It records the result, and suppresses what calls for a fallback."""

    def __init__(self, request: Request, connection: Connection | AsyncConnection, fork_epoch: int) -> None:
        self.patience = _fallback.patience(request.connect_timeout)
        self.response: Response | None = None  # the caller sets this
        self._request = request
        self._began = time.monotonic()
        self._is_private = _forks.withhold(connection, fork_epoch)

    @property
    def has_opened(self) -> bool:
        """Whether the connection has become a stream that no other process has."""
        return self._is_private and self._is_reusable and self._has_switched

    @property
    def leaves_connection(self) -> bool:
        """Whether the connection can take a single request."""
        return self._is_reusable and not self._has_switched

    @property
    def _is_reusable(self) -> bool:
        return self.response is not None and self.response.reusable

    @property
    def _has_switched(self) -> bool:
        return self.response is not None and self.response.status == 101

    def __enter__(self) -> None:
        return None

    def __exit__(self, _type: object, error: BaseException | None, _traceback: object) -> bool:
        fallback = self._request.origin.fallback
        timed_out = isinstance(error, AttemptTimeoutError)
        if self.has_opened:
            fallback.opened()
        elif self.response:
            fallback.refused(self.response.status)
        elif not isinstance(error, AttemptError) or (timed_out and self.patience < _fallback.CONCLUSIVE_SECONDS):
            fallback.abandoned()
        elif str(error) == LOCK_PORT:
            return False
        else:
            fallback.unanswered(error)
        self._request.spend(time.monotonic() - self._began)
        return isinstance(error, AttemptError)


class Stream:
    """A blocking connection that has been upgraded. One that has raised anything must be closed."""

    def __init__(self, connection: Connection) -> None:
        self.suits = connection.suits  # a `bye` or the end makes an idle stream readable
        self.close = connection.close
        self._connection = connection
        self._lines = Lines()
        self._number = 0

    def exchange(self, request: Request, line: bytes) -> Response:
        """Send a call that `_lines.encode` has returned, and return the reply or raise AttemptError."""
        self._number += 1
        try:
            return self._connection.exchange(b'{"n":%d,%b' % (self._number, line), request.timeout, self._feed)
        except AttemptError:
            if not self._lines.has_delivered:
                request.origin.fallback.failed()
            raise

    def _feed(self, data: bytes) -> Response | None:
        lines = self._lines
        awaited = None
        for line in lines.split(data):
            reply = lines.parse(line)
            if reply and reply.number == self._number:
                awaited = reply
        if awaited:
            awaited.reusable = not lines.is_ending and not lines.unfinished
        return awaited
