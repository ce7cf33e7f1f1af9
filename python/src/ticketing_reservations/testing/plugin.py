"""The pytest plugin."""

from collections.abc import Iterator

import pytest

from ._server import FakeServer


@pytest.fixture
def ticketing_server() -> Iterator[FakeServer]:
    """An empty Ticketing server for one test. Its leases expire only through `advance` and `expire`."""
    with FakeServer() as server:
        yield server
