"""Serves a stream of the fake, by turning each call into the request that it stands for."""

import json
import threading
from collections.abc import Callable, Iterable
from contextlib import suppress
from email.message import Message

from .._lines import OPERATIONS
from ._routes import Json

# Takes a method, path, query, headers and content. Returns a status, fields, and the seconds of Retry-After.
type Execute = Callable[[str, list[str], dict[str, str], Message, bytes], tuple[int, Json, int]]

_ROUTES = {operation: (method, "reservations", action) for (method, action), operation in OPERATIONS.items()}
_ROUTES["map"] = "GET", "maps", ""
_HEADERS = {"leave": "Ticketing-Leave", "max_wait": "Ticketing-Max-Wait"}


class Stream:
    """Like the fake's single requests, a long poll runs to its end even if it is canceled."""

    def __init__(self, execute: Execute, write: Callable[[bytes], object]) -> None:
        self._execute = execute
        self._write = write
        self._writing = threading.Lock()

    def serve(self, lines: Iterable[bytes]) -> None:
        """Answer calls until the stream ends, or until a line is no call."""
        with suppress(OSError, ValueError, KeyError, TypeError):
            for line in lines:
                call = json.loads(line)
                if call["op"] == "cancel":
                    continue
                arguments = call.pop("n"), *_ROUTES[call.pop("op")], call.pop("id"), call
                if call.get("wait"):
                    threading.Thread(target=self._answer, args=arguments, daemon=True).start()  # until the poll ends
                else:
                    self._answer(*arguments)

    def _answer(self, number: int, method: str, collection: str, action: str, id: str, call: Json) -> None:
        path = ["v1", collection, id, *action.split("/")[1:]]
        query: dict[str, str] = {name: str(call.pop(name)) for name in ("serial", "wait") if name in call}
        headers = Message()
        for name, header in _HEADERS.items():
            if name in call:
                headers[header] = json.dumps(call.pop(name))
        status, fields, retry_after = self._execute(method, path, query, headers, json.dumps(call).encode())
        reply = {"n": number, **fields, "status": status}
        if status == 204:
            reply.setdefault("ended", "unknown")
        if retry_after:
            reply["retry_after_seconds"] = retry_after
        with self._writing, suppress(OSError, ValueError):  # the stream has ended
            self._write(json.dumps(reply).encode() + b"\n")
