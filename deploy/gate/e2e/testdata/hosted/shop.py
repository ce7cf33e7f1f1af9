"""The shop of index.php, for uwsgi_pass and proxy_pass."""

import json
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any


def application(environ: dict[str, Any], start_response: Callable[..., object]) -> list[bytes]:
    """Record the request, and respond with what the shop has seen."""
    body = environ["wsgi.input"].read()
    with Path("journal").open("a", encoding="utf-8") as journal:
        journal.write(f"{environ['REQUEST_METHOD']} {environ['REQUEST_URI']}\n")
    while environ["QUERY_STRING"] == "hold" and not Path("proceed").exists():
        time.sleep(0.05)

    entry = environ.get("HTTP_TICKETING_ENTRY", "")
    headers = [("Content-Type", "text/html"), ("Padding", "x" * 6000)]
    if environ["QUERY_STRING"] == "end":
        headers.append(("Ticketing-End", entry.partition("=")[2]))
    start_response("200 OK", headers)
    seen = {
        "URI": environ["REQUEST_URI"],
        "Host": environ["HTTP_HOST"],
        "Scheme": environ.get("HTTP_SITE_SCHEME") or environ["REQUEST_SCHEME"],
        "Address": environ.get("HTTP_SITE_ADDRESS") or environ["REMOTE_ADDR"],
        "Entry": entry,
        "Signature": environ.get("HTTP_TICKETING_SIGNATURE", ""),
        "Bytes": len(body),
    }
    return [json.dumps(seen).encode()]
