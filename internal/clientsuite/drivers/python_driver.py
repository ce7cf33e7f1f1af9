"""Drives the Python client for the suite: the blocking one, or with the argument `asyncio` the other."""

import asyncio
import os
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

import ticketing_reservations as tr


class BlockError(Exception):
    """The error with which the suite asks a block to fail."""


OUTCOMES: dict[type[Exception], str] = {
    BlockError: "raised",
    tr.LeaseLostError: "lost",
    TimeoutError: "timeout",
    tr.UnavailableError: "unavailable",
    tr.BusyError: "busy",
    tr.IndeterminateError: "indeterminate",
    tr.TicketingError: "error",
}


@contextmanager
def reported() -> Iterator[None]:
    """Print the outcome of a command."""
    try:
        yield
    except tuple(OUTCOMES) as error:
        outcome = next(name for kind, name in OUTCOMES.items() if isinstance(error, kind))
        print("done", outcome, repr(error), flush=True)
    else:
        print("done ok", flush=True)


def client_options(line: str) -> dict[str, Any]:
    """Parse an `open` command."""
    _, addresses, *words = line.split()
    options: dict[str, Any] = {"addresses": addresses, "token": os.environ.get("TICKETING_CLIENT_TOKEN")}
    for word in words:
        options["retry_for"] = int(word.removeprefix("retry="))
    return options


def hold_options(line: str) -> dict[str, Any]:
    """Parse a `hold` command."""
    options: dict[str, Any] = {}
    for word in line.split()[1:]:
        match word.split("=", 1):
            case "keys", keys:
                options["keys"] = keys.split(",")
            case "semaphore", name:
                options["semaphore"] = name
            case "queue", value:
                options["queue"] = value == "true"
            case "lease", seconds:
                options["lease"] = int(seconds)
            case "deadline", seconds:
                options["timeout"] = int(seconds)
            case _:
                raise ValueError(f"unknown option {word}")
    return options


def leave_block(line: str) -> None:
    """Execute a block's command."""
    if line.strip() == "raise":
        raise BlockError


def drive() -> None:
    """Execute the commands with the blocking client."""
    with tr.Client(**client_options(sys.stdin.readline())) as client:
        print("done ok", flush=True)
        for line in sys.stdin:
            with reported(), client.hold(**hold_options(line)) as held:
                print("held", held.token, flush=True)
                leave_block(sys.stdin.readline())


async def drive_asyncio() -> None:
    """Execute the commands with the asyncio client."""
    commands = asyncio.StreamReader()
    await asyncio.get_running_loop().connect_read_pipe(lambda: asyncio.StreamReaderProtocol(commands), sys.stdin)
    first = await commands.readline()
    async with tr.AsyncClient(**client_options(first.decode())) as client:
        print("done ok", flush=True)
        async for line in commands:
            if not line.startswith(b"hold"):  # meant for a block that was canceled
                continue
            options = hold_options(line.decode())
            timeout = options.pop("timeout", None)
            with reported():
                async with asyncio.timeout(timeout), client.hold(**options) as held:
                    print("held", held.token, flush=True)
                    command = await commands.readline()
                    leave_block(command.decode())


if sys.argv[1:] == ["asyncio"]:
    asyncio.run(drive_asyncio())
else:
    drive()
