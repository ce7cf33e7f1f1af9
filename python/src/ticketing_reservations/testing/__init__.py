"""An in-process Ticketing server for unit tests, whose clock moves only on demand.

Installing the package gives pytest the fixture `ticketing_server`. Other frameworks can use `FakeServer` directly.
"""

from ._server import FakeServer

__all__ = ["FakeServer"]
