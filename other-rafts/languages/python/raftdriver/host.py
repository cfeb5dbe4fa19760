"""What surrounds a server."""

from __future__ import annotations

import functools
from collections.abc import Callable, Coroutine
from typing import TYPE_CHECKING, Any, ClassVar

from .clock import Clock
from .disk import Disk
from .files import Files
from .server import Json

if TYPE_CHECKING:
    from asyncio import Future

    from .loop import Loop


@functools.cache
def _loop_class() -> type[Loop]:
    # asyncio takes as long to import as Python takes to start, so only those import it who use it.
    from .loop import Loop

    return Loop


class Host:
    """The network, the disk, the clock and the clients of a server, from one start to the next crash."""

    present: ClassVar[Host]
    """The host of the server that runs."""

    def __init__(self, me: int, servers: list[int], disk: Disk, has_loop: bool) -> None:
        Host.present = self
        self.id = me
        """The server, from 1 on."""
        self.servers = servers
        """The founders of the cluster."""
        self.is_joiner = me not in servers
        """Whether the server is no founder: it began outside the cluster, and waits to be added."""
        self.disk = disk
        """What survives a crash."""
        self.clock = Clock()
        """Virtual time."""
        self.replaying = False
        """Whether the present input only leads to a later one, as most do. Nobody reads its messages then."""
        self._files = Files(disk)
        self._out: Json = {}
        self._fallible: list[str] = []
        self._outcomes: dict[str, list[str]] = {}
        self._failing: str | None = None
        self._calls: dict[tuple[int, str], list[Future[str]]] = {}
        self._loop: Loop | None = None
        if has_loop:
            self._loop = _loop_class()(self.clock)

    def send(
        self, to: int, message: str, *, term: int | None = None, text: str = "", answers: str | None = None
    ) -> None:
        """Sends a message. Equal messages must be equal strings.

        `term` is the present term of the sender, and makes a search faster. `text` is the message for people, such as
        "vote? t1 log start". `answers` is the request, if the receiver waits for this message in a `call`.
        """
        sent = {"to": to, "message": message, "term": term, "text": text, "after_writes": self.disk.writes}
        if answers is not None:
            sent["answers"] = answers
        self._out.setdefault("sent", []).append(sent)

    @property
    def sends(self) -> int:
        """The number of messages and calls of the present input. To rely on it, send also while `replaying`."""
        return len(self._out.get("sent", ()))

    def call(self, to: int, message: str, *, term: int | None = None, text: str = "") -> Future[str]:
        """Sends a request. The future gets the answer, or a `ConnectionError`. Equal calls end together."""
        future: Future[str] = self._loop_for("a call").create_future()
        self.send(to, message, term=term, text=text)
        self._calls.setdefault((to, message), []).append(future)
        return future

    def answer_read(self, number: int, index: int) -> None:
        """Answers a read from a state that reflects the log up to an index."""
        self._out.setdefault("reads", []).append({"id": number, "index": index})

    def refuse_read(self, number: int) -> None:
        """Refuses a read."""
        self._out.setdefault("refused_reads", []).append(number)

    def job(self, name: str, work: Callable[[], object], *, any_order: bool = False) -> None:
        """Begins work in the background, such as "write 3..4". The first word is its kind; see `Offers.jobs`.

        The function runs when the job ends: after the present step, or later if a hunt holds the kind. Jobs of one
        kind end in order, except those with `any_order`. A crash drops them.
        """
        self.clock._jobs.add(name, any_order, work)

    def await_job(self, name: str, *, any_order: bool = False) -> Future[None]:
        """Begins a `job` for a task. The future is done when the job ends."""
        future: Future[None] = self._loop_for("await_job").create_future()
        self.job(name, lambda: None if future.done() else future.set_result(None), any_order=any_order)
        return future

    def fails(self, operation: str) -> bool:
        """Notes an operation that can fail, such as "write", and returns whether it fails now."""
        if operation in self._fallible:
            return False
        self._fallible.append(operation)
        return operation == self._failing

    def done(self, command: str) -> None:
        """Tells the client of a proposal that its command has taken effect."""
        self._outcomes.setdefault("done", []).append(command)

    def refused(self, command: str) -> None:
        """Tells it that the proposal has no effect, and never will."""
        self._outcomes.setdefault("refused", []).append(command)

    def unknown(self, command: str) -> None:
        """Tells it that nothing is certain."""
        self._outcomes.setdefault("unknown", []).append(command)

    def broken(self, check: str, text: str) -> None:
        """Reports that a check of your own is broken. A hunt lists it under its name. The first of an input counts."""
        self._out.setdefault("broken", {"check": check, "text": text})

    def _loop_for(self, purpose: str) -> Loop:
        if self._loop is None:
            raise RuntimeError(f"{purpose} needs an event loop: pass event_loop=True to serve")
        return self._loop

    def _spawn(self, coroutine: Coroutine[Any, Any, None]) -> None:
        self._loop_for("an input that is `async`").create_task(coroutine)

    def _begin_input(self, replaying: bool, failing: str | None = None) -> None:
        self._out, self._fallible, self._outcomes = {}, [], {}
        self.replaying, self._failing = replaying, failing
        self.disk._begin_input()

    def _end_input(self) -> None:
        self.clock.rest()
        if self._loop:
            self._loop.end_input()

    def _end_calls(self, peer: int, request: str | None, answer: str | None) -> None:
        """Ends the calls to a peer with one request, or with any. Without an answer they fail."""
        for call in [call for call in self._calls if call[0] == peer and request in (None, call[1])]:
            for future in self._calls.pop(call):
                if future.done():
                    continue
                if answer is None:
                    future.set_exception(ConnectionError(f"the call to server {peer} has failed"))
                else:
                    future.set_result(answer)

    def _answer(self, view: Json) -> Json:
        view = dict(view)
        if "disk" not in view:
            view["disk"] = self.disk._shown()
        if calls := sorted(call for call, futures in self._calls.items() if not all(it.done() for it in futures)):
            view["calls"] = [{"to": to, "message": message} for to, message in calls]
        return {"view": view, "writes": self.disk.writes, **self._out}

    def _crash(self) -> None:
        if self._loop:
            self._loop.close()
