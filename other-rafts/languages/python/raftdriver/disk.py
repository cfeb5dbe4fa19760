"""Stable storage in memory, whose last writes a crash can undo."""

from __future__ import annotations

import pickle
from typing import Any

from .reflection import show

_IMMUTABLE = frozenset([bytes, str, int, bool, float, type(None)])
_ABSENT = object()


class _Pickled:
    """A value that could change. It is kept as bytes, so that it shares nothing with the server."""

    __slots__ = ("data", "shown")

    def __init__(self, value: object) -> None:
        self.data = pickle.dumps(value)
        self.shown: Any = _ABSENT


class Disk:
    """Values by name. Each write is atomic, and a crash can come between any two."""

    def __init__(self, count_writes: bool = True) -> None:
        self._count_writes = count_writes
        self._records: dict[str, object] = {}
        self._undo: list[dict[str, object]] = []  # What each write of the present input has replaced.

    @property
    def writes(self) -> int:
        """The number of writes of the present input; 0 if they are not counted."""
        return len(self._undo)

    def load(self, key: str, default: Any = None) -> Any:
        """Returns a copy of what is stored under a key."""
        record = self._records.get(key, default)
        return pickle.loads(record.data) if type(record) is _Pickled else record

    def keys(self) -> list[str]:
        """Returns the keys, sorted."""
        return sorted(self._records)

    def __contains__(self, key: object) -> bool:
        return key in self._records

    def store(self, key: str, value: object) -> None:
        """Writes a copy of a value that `pickle` takes. A write that changes nothing does not count."""
        old = self._records.get(key, _ABSENT)
        if type(value) in _IMMUTABLE:
            if type(old) is type(value) and old == value:
                return
        else:
            new = _Pickled(value)
            if type(old) is _Pickled and _is_same(old, new, value):
                return
            value = new
        self._records[key] = value
        if self._count_writes:
            self._undo.append({key: old})

    def remove(self, key: str) -> None:
        """Removes a value, if there is one."""
        old = self._records.pop(key, _ABSENT)
        if old is not _ABSENT and self._count_writes:
            self._undo.append({key: old})

    def rename(self, key: str, new: str) -> None:
        """Moves a value to another key, in one write. Raises `KeyError` if there is none."""
        replaced = {key: self._records[key], new: self._records.get(new, _ABSENT)}
        self._records[new] = self._records.pop(key)
        if key != new and self._count_writes:
            self._undo.append(replaced)

    def _begin_input(self) -> None:
        self._undo.clear()

    def _after_crash(self, writes: int | None) -> Disk:
        """Returns a disk with so many writes of the present input, or all. Later writes to this one do not reach it."""
        records = dict(self._records)
        for replaced in reversed([] if writes is None else self._undo[writes:]):
            records.update(replaced)
        disk = Disk(self._count_writes)
        disk._records = {key: record for key, record in records.items() if record is not _ABSENT}
        return disk

    def _shown(self) -> dict[str, Any]:
        return {key: _show(record) for key, record in self._records.items()}


def _is_same(old: _Pickled, new: _Pickled, value: object) -> bool:
    # Equal sets and dicts may differ in their bytes, and an `__eq__` may overlook an attribute.
    return old.data == new.data or (pickle.loads(old.data) == value and _show(old) == _show(new))


def _show(record: object) -> Any:
    if type(record) is not _Pickled:
        return show(record)
    if record.shown is _ABSENT:
        record.shown = show(pickle.loads(record.data))
    return record.shown
