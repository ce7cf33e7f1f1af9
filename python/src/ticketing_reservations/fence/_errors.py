"""The fence's exceptions."""

from .._errors import TicketingError


class StaleError(TicketingError):
    """A later holder has passed the fence."""


class RepeatedError(StaleError):
    """With `once`: this holder has already committed a transaction."""


class ExpiredError(StaleError):
    """The holder has no lease left."""


class SnapshotError(TicketingError):
    """An InnoDB snapshot, or an object that was loaded before the fence, hides a commit.

    Roll back, and retry with objects that are loaded or refreshed after the fence.
    """


class TransactionLostError(TicketingError):
    """The fenced transaction ended or failed inside the block.

    `transaction` has rolled back what the block did not commit itself. After `guard`, the caller must roll back.
    """
