"""What a driver offers of its host."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from .server import Json


class Timing(NamedTuple):
    """What a Raft promises about time, and what it assumes."""

    election_timeout: int
    """The longest time for which a follower without a leader waits before it campaigns, in ms."""
    drift: int | None = None
    """If a lease answers reads: by how many percent one clock may run faster than another."""
    recovery: int | None = None
    """The number of election timeouts within which a majority recovers."""


class Offers(NamedTuple):
    """What a hunt may do to the host of a server. docs/driver-host.md describes each part.

    The methods of `Host` also work if their part is not offered.
    """

    jobs: Sequence[str] = ()
    """The kinds of `Host.job` that may end late, such as "write" and "apply"."""
    errors: bool = False
    """Lets operations fail; see `Host.fails`."""
    joining: bool = False
    """Lets servers start outside the cluster; see `Host.is_joiner`."""
    outcomes: bool = False
    """Has `Host.done`, `Host.refused` and `Host.unknown` checked."""
    retries: bool = False
    """Promises that a command which is proposed again counts once."""
    learners_campaign: bool = False
    """Says that learners campaign on purpose, so that one may lead."""
    any_server: bool = False
    """Says that servers which do not lead take the requests of clients and operators too."""
    clock: Timing | None = None
    """Lets time pass: on `Host.clock`, and for a server that is `Clocked`."""
    threads: bool = False
    """Says that one request may get two answers now and then."""


def as_json(offers: Offers) -> Json:
    """Returns the parts that are offered, as the greeting has them."""
    parts = offers._asdict() | {"clock": offers.clock and offers.clock._asdict()}
    return {name: part for name, part in parts.items() if part}
