"""Serves the shipped middleware for verify_test.go. The arguments are an address, and wsgi or asgi."""

import io
import logging
import os
import sys
from collections.abc import Callable, Iterable
from typing import Any
from unittest import mock
from wsgiref.simple_server import make_server

import django
from django.conf import settings
from django.core.handlers.asgi import ASGIRequest
from django.core.handlers.wsgi import WSGIRequest
from django.http import HttpRequest, JsonResponse
from ticketing_signature import middleware


def asgi_request(environ: dict[str, Any]) -> ASGIRequest:
    """Return the request as an ASGI server would deliver it."""
    headers = []
    for name, value in environ.items():
        if name.startswith("HTTP_"):
            header = name.removeprefix("HTTP_").lower().replace("_", "-")
            headers.append((header.encode(), value.encode("latin-1")))
    scope = {
        "method": environ["REQUEST_METHOD"],
        "path": environ["PATH_INFO"],
        "query_string": environ["QUERY_STRING"].encode(),
        "headers": headers,
    }
    return ASGIRequest(scope, io.BytesIO())


def application(environ: dict[str, Any], start_response: Callable[..., object]) -> Iterable[bytes]:
    """Verify one request with the key and the clock that it names."""
    log = io.StringIO()
    logging.basicConfig(stream=log, force=True)

    def view(request: HttpRequest) -> JsonResponse:
        entries = [request.META.get("HTTP_TICKETING_ENTRY", "")]
        entries.append(request.headers.get("Ticketing-Entry", ""))
        if isinstance(request, ASGIRequest):
            in_scope = dict(request.scope["headers"]).get(b"ticketing-entry", b"")
            entries.append(in_scope.decode("latin-1"))
        return JsonResponse({"Entries": entries, "Log": log.getvalue()})

    os.environ["TICKETING_SHOP_KEY"] = bytes.fromhex(environ.get("HTTP_TEST_KEY", "")).decode()
    request = asgi_request(environ) if sys.argv[2] == "asgi" else WSGIRequest(environ)
    request.headers.get("Host")  # fills the cache, as an earlier middleware would
    with mock.patch("time.time", return_value=int(environ.get("HTTP_TEST_NOW", 0)) + 0.9):
        response = middleware(view)(request)
    start_response("200 OK", list(response.items()))
    return response


settings.configure()
django.setup()
host, port = sys.argv[1].split(":")
make_server(host, int(port), application).serve_forever()
