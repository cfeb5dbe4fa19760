"""Parts of messages as the checker's tables write them, for the `text` of a message."""

from collections.abc import Iterable


def position(index: int, term: int) -> str:
    """Returns "2@1" for the entry at index 2 of term 1, or "start"."""
    return f"{index}@{term}" if index else "start"


def append(term: int, previous: str, entries: Iterable[str], commit: int) -> str:
    """Returns an AppendEntries, such as "append t2 1@1+[a2 -2] c1"."""
    return f"append t{term} {previous}+[{' '.join(entries)}] c{commit}"
