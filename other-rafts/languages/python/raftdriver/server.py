"""The inputs of a server, and its view."""

from abc import ABC, abstractmethod
from collections.abc import Coroutine
from typing import Any

Json = dict[str, Any]
"""An object of JSON."""

Task = Coroutine[Any, Any, None] | None
"""What the method of an input returns: nothing, unless it is `async`."""


class Server(ABC):
    """A running server. It has a method for each input, and ignores those that it does not override.

    An input ends when its method has returned and no task of the event loop can go on. An exception is a panic.
    With an event loop, a method may be `async`. It then runs as a task, and may outlast its input.
    """

    @abstractmethod
    def view(self) -> Json:
        """Shows the server in the fields of the driver protocol, and changes nothing.

        The host adds `calls`, and `disk` unless the view has it.
        """

    def receive(self, sender: int, message: str) -> Task:
        """A message arrives."""

    def election_timeout(self) -> Task:
        """The election timer of a server that does not lead runs out."""

    def heartbeat(self) -> Task:
        """The heartbeat timer of a leader runs out."""

    def propose(self, command: str) -> Task:
        """A client proposes a command to a leader."""

    def snapshot(self) -> Task:
        """The server replaces the entries that it has applied by a snapshot."""

    def read(self, number: int) -> Task:
        """A client begins a linearizable read, which ends with `Host.answer_read` or `Host.refuse_read`."""

    def transfer(self, to: int) -> Task:
        """A leader should hand over."""

    def end_transfer(self) -> Task:
        """The time for a transfer is over."""

    def change_members(self, voters: list[int], learners: list[int]) -> Task:
        """A leader should change to these members."""

    def check_quorum(self) -> Task:
        """A leader checks that a majority has answered since the last check."""

    def leader_silent(self) -> Task:
        """The shortest election timeout has passed without a leader, so a vote is allowed again."""

    def disconnect(self, peer: int) -> Task:
        """On an ordered network, the connection to a peer has broken. A new one is there at once."""


class Clocked(Server):
    """A server that keeps its own time, such as one that counts ticks. Timers on `Host.clock` need no such code."""

    @abstractmethod
    def wait(self, ms: int) -> None:
        """Moves the clock on, at most up to the next timer, and fires that timer if it is due."""

    @abstractmethod
    def timer(self) -> int:
        """Returns the time until the next timer in ms, or 0 if none is set."""
