"""A server that answers with given bytes, and one way to call both kinds of client."""

import asyncio
import contextlib
import inspect
import json
import re
import socket
import struct
import threading

from conftest import PATIENCE

import ticketing_reservations as tr

HELD = {"id": "a", "serial": "7", "state": "held", "keys": ["a"], "token": "9", "expires_in_seconds": 30}
BODY = json.dumps(HELD).encode()


def reply(status=200, body=BODY, *headers, kind=b"application/json"):
    lines = [b"HTTP/1.1 %d X" % status, b"Content-Type: " + kind, b"Content-Length: %d" % len(body), *headers]
    return b"\r\n".join([*lines, b"", body])


def chunked(*parts, trailer=b""):
    head = b"HTTP/1.1 200 OK\r\nContent-Type: application/json\r\nTransfer-Encoding: chunked\r\n\r\n"
    return head + b"".join(b"%x;x=y\r\n%b\r\n" % (len(part), part) for part in parts) + b"0\r\n" + trailer + b"\r\n"


def hang_up(connection):
    connection.shutdown(socket.SHUT_RDWR)


def reset(connection):
    connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    connection.close()


def while_handling(error, function, *arguments):
    """Call a function from an application's except block."""
    try:
        raise error
    except type(error):
        return function(*arguments)


class Scripted:
    """Answers each request with the next script, or the last. A script is bytes, or a list of bytes and calls.

    A request for a stream gets the script `upgrade`. By default that refuses, in the one way that lasts and is not
    logged. Each line of a stream counts as a request.
    """

    def __init__(self, *scripts, host="127.0.0.1", tls=None, upgrade=None):
        self.upgrade = reply(401, b"") if upgrade is None else upgrade
        self.upgrades = []
        self.requests = []
        self.connections = []
        self.ended = threading.Semaphore(0)  # counts the connections that have ended
        self._scripts = list(scripts) or [reply()]
        self._tls = tls
        self._listener = socket.create_server((host, 0), family=socket.AF_INET6 if ":" in host else socket.AF_INET)
        self.port = self._listener.getsockname()[1]
        self.address = f"[{host}]:{self.port}" if ":" in host else f"{host}:{self.port}"

    def __enter__(self):
        threading.Thread(target=self._accept, daemon=True).start()  # until __exit__
        return self

    def __exit__(self, *_):
        for each in self._listener, *self.connections:
            with contextlib.suppress(OSError):
                hang_up(each)
        self._listener.close()

    def _accept(self):
        with contextlib.suppress(OSError):
            while True:
                connection, _ = self._listener.accept()
                threading.Thread(target=self._serve, args=[connection], daemon=True).start()  # until it is closed

    def _serve(self, connection):
        with contextlib.suppress(OSError):
            connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            if self._tls:
                connection = self._tls.wrap_socket(connection, server_side=True)
            self.connections.append(connection)
            while request := read_request(connection):
                script = self._script_for(request.replace(b":%d\r\n" % self.port, b":PORT\r\n"))
                for step in script if isinstance(script, list) else [script]:
                    step(connection) if callable(step) else connection.sendall(step)
        connection.close()
        self.ended.release()

    def _script_for(self, request):
        if b"/v1/stream " in request:
            self.upgrades.append(request)
            return self.upgrade
        self.requests.append(request)
        return self._scripts.pop(0) if len(self._scripts) > 1 else self._scripts[0]


def read_request(connection):
    request = connection.recv(1)
    if request == b"{":
        while not request.endswith(b"\n") and (byte := connection.recv(1)):
            request += byte
        return request
    while request and (part := connection.recv(65536)):
        request += part
        head, separator, body = request.partition(b"\r\n\r\n")
        length = re.search(rb"Content-Length: (\d+)", head)
        if separator and len(body) >= int(length[1] if length else 0):
            return request
    return None


class Caller:
    """Calls either client as if it were blocking. The event loop runs only during a call."""

    def __init__(self, runner=None):
        self.runner = runner
        self._clients = []

    def client(self, address, retry_for=0, **options):
        kind = tr.AsyncClient if self.runner else tr.Client
        self._clients.append(kind(address, retry_for=retry_for, **options))
        return self._clients[-1]

    def admin(self, address):
        kind = tr.AsyncAdmin if self.runner else tr.Admin
        self._clients.append(kind(address, token="admin", retry_for=0))
        return self._clients[-1]

    def close(self):
        for client in self._clients:
            self(client.aclose if self.runner else client.close)

    def __call__(self, method, *arguments, **options):
        result = method(*arguments, **options)
        return self.runner.run(asyncio.wait_for(result, PATIENCE)) if inspect.iscoroutine(result) else result

    def outcome(self, method, *arguments, **options):
        """Return what a program can tell from a call: a token, or an error's class, fields and cause."""
        try:
            return getattr(self(method, *arguments, **options), "token", None)
        except tr.TicketingError as error:
            cause = error.__cause__
            return type(error).__name__, error.status, error.retry_after, cause and type(cause).__name__
