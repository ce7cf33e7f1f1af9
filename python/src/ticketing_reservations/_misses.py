"""Why the attempts of a call have certainly not reached the API."""

import os

from ._http import LOCK_PORT, AttemptTimeoutError, ConnectError, ConnectTimeoutError


class Misses:
    """Collects the failed attempts of one call. `flag` is the server's flag for the listener."""

    def __init__(self, flag: str) -> None:
        self._flag = flag
        self._causes: dict[str, str] = {}  # the first of each address; the deadline may cut a later attempt short
        self._reached = False

    def add(self, address: str, failure: Exception) -> None:
        """Record a failed attempt."""
        if isinstance(failure, AttemptTimeoutError) and self._causes.get(address) == LOCK_PORT:
            return  # a lock port delays its greeting after repeated failures
        if str(failure) == LOCK_PORT:
            self._causes[address] = LOCK_PORT
        elif isinstance(failure, ConnectError):
            self._causes.setdefault(address, cause_of(failure))
        else:
            self._reached = True

    def explain(self, advice: str = "") -> str:
        """Return a message that begins with the address to correct, or "" if there is none."""
        if self._reached and LOCK_PORT not in self._causes.values():
            return ""
        parts = [f"{address}: {cause}" for address, cause in self._causes.items()]
        parts.insert(1, advice or f"check that ticketingd runs with {self._flag} on this address")
        if self._reached:
            parts.append("another attempt got no response; outcome unknown")
        return "; ".join(parts)


def cause_of(failure: Exception) -> str:
    """Return why an attempt has failed, in a few words."""
    if isinstance(failure, ConnectTimeoutError):
        return "timed out while connecting"
    error = failure.__cause__
    # asyncio says only "Connect call failed". The numbers of resolver and TLS errors are not the system's.
    if isinstance(error, OSError) and type(error).__module__ == "builtins" and error.errno:
        return os.strerror(error.errno)
    return str(failure) or repr(error)
