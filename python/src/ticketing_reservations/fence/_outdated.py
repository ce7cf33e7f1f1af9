"""Tells whether an object that was loaded outside the fenced transaction is older than its row."""

from collections.abc import Mapping, Sequence
from enum import Enum
from typing import Any
from uuid import UUID

from ._errors import SnapshotError

# A database may round other values, and a program may change them in place. Of those, only the presence is compared.
_EXACT_TYPES = (str, int, UUID, Enum)


def comparable(value: object) -> object:
    """Return as much of a value as is compared, which is safe to keep and to pickle."""
    return value if value is None or isinstance(value, _EXACT_TYPES) else ...


def reject_if_outdated(instance: object, loaded: Mapping[str, Any], row: Sequence[Any] | None) -> None:
    """Compare the values that an object was loaded with to the same columns of its row."""
    if row is None or any(_differ(old, new) for old, new in zip(loaded.values(), row, strict=True)):
        raise SnapshotError(
            f"this {type(instance).__name__} was loaded before the fence, and its row has changed since;"
            " roll back, and load it after the fence"
        )


def _differ(old: object, new: object) -> bool:
    if old is None or new is None:
        return old is not new
    return old != new and any(isinstance(old, kind) and isinstance(new, kind) for kind in _EXACT_TYPES)
