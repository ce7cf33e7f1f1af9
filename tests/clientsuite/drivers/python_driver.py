"""Drives the Python client for the suite: the blocking one, or with the argument `asyncio` the other."""

import asyncio
import os
import signal
import sys
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from datetime import datetime
from itertools import batched
from typing import Any

import ticketing_reservations as tr

MAX_COMMAND_BYTES = 1024 * 1024  # a pick may list 1,000 long keys


class BlockError(Exception):
    """The error with which the suite asks a block to fail."""


OUTCOMES: dict[type[Exception], str] = {
    BlockError: "raised",
    tr.LeaseLostError: "lost",
    tr.WaitTooLongError: "wait_too_long",
    TimeoutError: "timeout",
    tr.UnavailableError: "unavailable",
    tr.ConflictError: "conflict",
    tr.BusyError: "busy",
    tr.NotFoundError: "not_found",
    tr.UnknownSemaphoreError: "unknown_semaphore",
    tr.InvalidError: "invalid",
    tr.IndeterminateError: "indeterminate",
    tr.TicketingError: "error",
}


class Session:
    """The state between commands. With the asyncio classes, `call` returns a coroutine."""

    def __init__(self, client: tr.Client | tr.AsyncClient, admin_class: type[tr.Admin | tr.AsyncAdmin]) -> None:
        self.client = client
        self.admin_class = admin_class
        self.admin: Any = None
        self.current: Any = None
        self.seats: list[str] = []
        self.seat_map: Any = None
        self.result: object = None

    def call(self, words: list[str]) -> object:
        """Start any command but `hold` and `crowd`."""
        match words:
            case "create", id, *options:
                return self.client.create(id, **parse(options))
            case "get", id:
                return self.client.get(id)
            case "renew" | "change" | "end" | "retire" as command, *options:
                return getattr(self.current, command)(**parse(options))
            case "lookup", *options:
                return self.client.lookup(**parse(options))
            case "map", option:
                self.seats = parse([option])["keys"]
                self.seat_map = self.client.seat_map(self.seats)
                return None
            case ["states"]:
                return self.seat_map.states()
            case "pick", id, *options:
                return self._pick(id, **parse(options))
            case "semaphore", name:
                return self.client.semaphore(name)
            case "admin", address:
                self.admin = self.admin_class(address, token=os.environ["TICKETING_ADMIN_TOKEN"])
                return None
            case command, name, *options:
                return getattr(self.admin, f"{command}_semaphore")(name, **parse(options))
        raise ValueError(f"unknown command {words}")

    def _pick(self, id: str, row_length: int = 0, sold: Sequence[str] = (), **options: Any) -> object:
        if row_length:
            options["rows"] = batched(self.seats, row_length, strict=False)
        return self.seat_map.pick(id, sold=lambda: sold, **options)

    @contextmanager
    def reported(self, command: str) -> Iterator[None]:
        """Print the outcome of a command."""
        self.result = None
        try:
            yield
        except tuple(OUTCOMES) as error:
            outcome = next(name for kind, name in OUTCOMES.items() if isinstance(error, kind))
            print("done", outcome, *self._fields(command), *describe_error(error), repr(error), flush=True)
        else:
            if command in ("create", "get", "pick"):
                self.current = self.result
            print("done ok", *self._fields(command), flush=True)

    def _fields(self, command: str) -> list[str]:
        if isinstance(self.result, tr.Semaphore):
            return describe(vars(self.result))
        if isinstance(self.result, dict):
            return describe({"keys": list(self.result.values())})
        if isinstance(self.result, str):
            return describe({"states": self.result})
        if self.current is None or command not in ("create", "get", "pick", "renew", "change", "end"):
            return []
        status = self.current.status
        own = {name: getattr(self.current, name) for name in ("id", "serial", "token", "keys", "semaphore", "ended")}
        times = {
            "eta_seconds": status.eta,
            "poll_after_seconds": status.poll_after,
            "expires_in_seconds": self.current.remaining,
        }
        return describe(vars(status) | own | times)


def describe(fields: dict[str, Any]) -> list[str]:
    """Return the fields in the notation of the driver protocol."""
    return [f"{name}={notation(value)}" for name, value in fields.items()]


def notation(value: object) -> str:
    """Return one value in that notation."""
    match value:
        case None:
            return ""
        case bool():
            return str(value).lower()
        case datetime():
            return value.isoformat()
        case list() | tuple():
            return ",".join(value)
    return str(value)


def describe_error(error: Exception) -> list[str]:
    """Return the fields of an error."""
    if isinstance(error, tr.WaitTooLongError):
        return describe({"outage": error.outage, "error_retry_after": error.retry_after})
    if isinstance(error, tr.WaitTimeoutError):
        return describe({"outage": isinstance(error.__cause__, tr.IndeterminateError)})
    if isinstance(error, tr.TicketingError):
        return describe({f"error_{name}": getattr(error, name) for name in ("keys", "reason", "ended", "retry_after")})
    return []


def client_options(line: str) -> dict[str, Any]:
    """Parse an `open` command."""
    _, addresses, *words = line.split()
    options: dict[str, Any] = {"addresses": addresses, "token": os.environ.get("TICKETING_CLIENT_TOKEN")}
    for word in words:
        options["retry_for"] = int(word.removeprefix("retry="))
    return options


def parse(words: list[str]) -> dict[str, Any]:
    """Parse the options of a command."""
    options: dict[str, Any] = {}
    for word in words:
        match word.split("=", 1):
            case "keys" | "sold" as name, keys:
                options[name] = keys.split(",") if keys else []
            case "seats", count:
                options["keys"] = [f"seat-{number}" for number in range(int(count))]
            case "from" | "rows" as name, lists:
                options["from_" if name == "from" else name] = [keys.split(",") for keys in lists.split("/")]
            case "pick" | "count" | "row_length" as name, value:
                options[name] = int(value)
            case "semaphore" | "rate" | "reason" | "message" as name, value:
                options[name] = value
            case "queue", value:
                options["queue"] = value == "true"
            case "throw_if_lost", value:
                options["raise_if_lost"] = value == "true"
            case "fences", _:
                pass  # see enter_block
            case "lease" | "idle" | "claim" | "max_wait" | "capacity" as name, value:
                options[name] = int(value)
            case "deadline" | "wait", seconds:
                options["timeout"] = int(seconds)
            case _:
                raise ValueError(f"unknown option {word}")
    return options


def take_limit(words: list[str], *names: str) -> int | None:
    """Remove an option that limits the call from outside, and return its seconds."""
    for word in words:
        name, _, seconds = word.partition("=")
        if name in names:
            words.remove(word)
            return int(seconds)
    return None


@contextmanager
def alarm(seconds: int | None) -> Iterator[None]:
    """Interrupt a blocking call, as the time limit of a job does."""

    def interrupt(_signal: int, _frame: object) -> None:
        raise TimeoutError

    signal.signal(signal.SIGALRM, interrupt)
    signal.alarm(seconds or 0)
    try:
        yield
    finally:
        signal.alarm(0)


def enter_block(held: tr.Reservation | tr.AsyncReservation, words: list[str]) -> None:
    """Mark the holder as the fences of a `hold` command would, and announce the block."""
    for word in words:
        name, _, endings = word.partition("=")
        if name != "fences":
            continue
        for ending in endings.split(","):
            held.mark_fenced(False)
            if ending == "commit":
                held.mark_fenced(True)
    print("held", held.token, flush=True)


def leave_block(line: str) -> None:
    """Execute a block's command."""
    if line.strip() == "raise":
        raise BlockError


def run_crowd(client: tr.Client, size: int, words: list[str]) -> None:
    """Execute `crowd` with the blocking client."""

    def buy() -> None:
        with client.hold(**parse(words)):
            pass

    with ThreadPoolExecutor(size) as threads:
        for buyer in [threads.submit(buy) for _ in range(size)]:
            buyer.result()


def drive() -> None:
    """Execute the commands with the blocking client."""
    with tr.Client(**client_options(sys.stdin.readline())) as client:
        print("done ok", flush=True)
        session = Session(client, tr.Admin)
        for line in sys.stdin:
            words = line.split()
            limit = take_limit(words, "cancel") if words[0] == "hold" else take_limit(words, "cancel", "deadline")
            with session.reported(words[0]), alarm(limit):
                if words[0] == "hold":
                    with client.hold(**parse(words[1:])) as held:
                        enter_block(held, words)
                        leave_block(sys.stdin.readline())
                elif words[0] == "crowd":
                    run_crowd(client, int(words[1]), words[2:])
                else:
                    session.result = session.call(words)


async def hold_asyncio(client: tr.AsyncClient, words: list[str], commands: asyncio.StreamReader) -> None:
    """Execute `hold` with the asyncio client."""
    async with client.hold(**parse(words)) as held:
        enter_block(held, words)
        command = await commands.readline()
        leave_block(command.decode())


async def run_crowd_asyncio(client: tr.AsyncClient, size: int, words: list[str]) -> None:
    """Execute `crowd` with the asyncio client."""

    async def buy() -> None:
        async with client.hold(**parse(words)):
            pass

    await asyncio.gather(*(buy() for _ in range(size)))


async def drive_asyncio() -> None:
    """Execute the commands with the asyncio client."""
    commands = asyncio.StreamReader(limit=MAX_COMMAND_BYTES)
    await asyncio.get_running_loop().connect_read_pipe(lambda: asyncio.StreamReaderProtocol(commands), sys.stdin)
    first = await commands.readline()
    async with tr.AsyncClient(**client_options(first.decode())) as client:
        print("done ok", flush=True)
        session = Session(client, tr.AsyncAdmin)
        async for line in commands:
            words = line.decode().split()
            if words == ["return"]:  # meant for a block that was canceled
                continue
            with session.reported(words[0]):
                async with asyncio.timeout(take_limit(words, "cancel", "deadline")):  # it cancels the task
                    if words[0] == "hold":
                        await hold_asyncio(client, words[1:], commands)
                    elif words[0] == "crowd":
                        await run_crowd_asyncio(client, int(words[1]), words[2:])
                    else:
                        started = session.call(words)
                        session.result = await started if asyncio.iscoroutine(started) else started


if sys.argv[1:] == ["asyncio"]:
    asyncio.run(drive_asyncio())
else:
    drive()
