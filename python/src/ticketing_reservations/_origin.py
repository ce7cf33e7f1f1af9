"""The URL of a server."""

import ipaddress
import logging
import math
import re
from functools import partial
from urllib.parse import quote, urlsplit

import idna

from ._fallback import Verdict

_DEFAULT_PORTS = {"http": 80, "https": 443}
_FORBIDDEN = re.compile(r"[@?#\x00-\x1f\x7f]")  # credentials, a query, a fragment and control characters
_AUTHORITY = re.compile(r"(\[[^\]]+\]|[^:\[\]]+)(:\d*)?")  # urlsplit ignores text around the brackets
_LIKE_IPV4 = re.compile(r"\d+(\.\d+){3}")
_NAME = re.compile(r"([a-z0-9_-]{1,63}\.)*[a-z0-9_-]{1,63}\.?")
_SAFE_IN_PATH = "/%!$&'()*+,;=:"

log = logging.getLogger(__package__)


class Origin:
    """A server's URL, parsed once. Connections that were idle at the monotonic time `silent_at` are not reused."""

    def __init__(self, address: str) -> None:
        """Parse an http or https URL, or raise ValueError, whose message may quote a part of it."""
        url = urlsplit(address)
        if _FORBIDDEN.search(address) or url.scheme not in _DEFAULT_PORTS:
            raise ValueError("not a plain http or https URL")
        if not url.hostname or not _AUTHORITY.fullmatch(url.netloc) or url.port == 0:
            raise ValueError("no valid host and port")
        self.address = address
        self.secure = url.scheme == "https"
        self.port = url.port or _DEFAULT_PORTS[url.scheme]
        if url.netloc.startswith("["):
            ipaddress.IPv6Address(url.hostname)
            self.host = url.hostname
            self.authority = f"[{self.host}]"
        else:
            self.host = _ascii_host(url.hostname)
            self.authority = self.host
        if self.port != _DEFAULT_PORTS[url.scheme]:
            self.authority += f":{self.port}"
        self.prefix = quote(url.path, safe=_SAFE_IN_PATH)
        self.silent_at = -math.inf
        self.verdict = Verdict(partial(_warn_of_fallback, address))


def _warn_of_fallback(address: str, cause: str) -> None:
    advice = "sending single requests, which cost more; see docs/STREAMS.md"
    log.warning("no stream to %s, because %s; %s", address, cause, advice)


def _ascii_host(host: str) -> str:
    if not host.isascii():
        return idna.encode(host).decode()  # Python's own codec would turn straße into strasse, which is another host
    if _LIKE_IPV4.fullmatch(host):
        return str(ipaddress.IPv4Address(host))  # rejects leading zeros, which a resolver reads as octal
    if not _NAME.fullmatch(host):
        raise ValueError("not a host name")
    return host
