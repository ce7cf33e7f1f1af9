"""MariaDB's gap locks can deadlock even unrelated buyers. Every step of a sale is safe to repeat."""

import logging
from collections.abc import Callable

from django import db

RETRIES = 2
MARIADB_DEADLOCK = 1213
POSTGRESQL_DEADLOCK = "40P01"

log = logging.getLogger(__name__)


def retry_deadlocks[Result](step: Callable[[], Result]) -> Result:
    """Run the step, and again if the database rolls it back for a deadlock. Call this outside a transaction."""
    for _ in range(RETRIES):
        try:
            return step()
        except db.OperationalError as error:
            if not is_deadlock(error):
                raise
            log.warning("retrying after a deadlock")
    return step()


def is_deadlock(error: db.OperationalError) -> bool:
    return error.args[:1] == (MARIADB_DEADLOCK,) or getattr(error.__cause__, "sqlstate", None) == POSTGRESQL_DEADLOCK
