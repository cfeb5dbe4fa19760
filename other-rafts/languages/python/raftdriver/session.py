"""The driver protocol, version 1."""

from __future__ import annotations

import gc
import json
import os
import random
import re
import sys
import traceback
from collections.abc import Callable, Iterable
from types import CoroutineType

from .disk import Disk
from .host import Host
from .offers import Offers, as_json
from .server import Clocked, Json, Server

_encode = json.JSONEncoder(separators=(",", ":"), check_circular=False, allow_nan=False).encode


def serve(
    name: str,
    start: Callable[[Host], Server],
    *,
    limits: Iterable[str] = (),
    ordered: bool = False,
    event_loop: bool = False,
    count_writes: bool = True,
    offers: Offers | None = None,
) -> None:
    """Answers the checker until standard input ends. What servers print goes to standard error.

    `name` is the Raft, with its version and options. `start` starts a server from what its host has stored: first
    nothing, and again after each crash. `limits` say what the driver leaves out, and every result repeats them.
    `ordered` asks for connections like those of TCP. With `event_loop`, all code of a server runs within a loop of
    asyncio on the host's clock. Without `count_writes`, servers crash only between inputs. `offers` say what
    a hunt may do to the host: hold jobs, let operations fail, add servers, let time pass.
    """
    # No flush comes first: what an import has printed may still be in the buffer, and then stays out of the pipe.
    pipe = os.fdopen(os.dup(1), "w", encoding="utf-8")
    os.dup2(2, 1)
    greeting = {"protocol": 1, "name": name, "limits": list(limits), "ordered": ordered, "exit_is_panic": True}
    session = _Session(start, event_loop, count_writes, offers)
    if offered := as_json(session.offers):
        greeting["host"] = offered
    print(_encode(greeting), file=pipe, flush=True)
    for line in sys.stdin.buffer:
        pipe.write(session.answer(json.loads(line)) + "\n")
        pipe.flush()


class _Session:
    """Runs one server after the other."""

    host: Host
    server: Server

    def __init__(
        self, start: Callable[[Host], Server], has_loop: bool, count_writes: bool, offers: Offers | None = None
    ) -> None:
        self.start, self.has_loop, self.count_writes = start, has_loop, count_writes
        self.offers = offers or Offers()
        self.failing: str | None = None  # The operation that fails in the next input.
        self.starts = 0
        # Only `crash` collects cycles. A `finally` or a `__del__` must not run at a time that differs between
        # processes, nor reach the host of a later server.
        gc.disable()

    def answer(self, request: Json) -> str:
        """Takes a request, and returns the line of its answer."""
        events = request["inputs"]
        try:
            if start := request.get("start"):
                self.failing = None
                self.boot(start["id"], start["servers"], Disk(self.count_writes), replaying=True)
            if not events:
                self.host._begin_input(replaying=False)
            for number, event in enumerate(events, 1):
                self.take(event, replaying=number < len(events))
                self.failing = event.get("operation")
            answer = self.show()
        except KeyboardInterrupt:
            raise
        except BaseException as error:  # noqa: BLE001 (every failure of the server is a finding)
            answer = {"panic": _describe(error)}
        try:
            return _encode(answer)
        except (TypeError, ValueError, RecursionError) as error:
            # This is the driver's mistake, and must not look like the end of a server.
            print(f"raftdriver: the view or a message is not JSON ({error}); use raftdriver.show", file=sys.stderr)
            return "the response is not JSON"

    def show(self) -> Json:
        host, offers = self.host, self.offers
        answer = host._answer(self.server.view())
        of_host: Json = {"jobs": host.clock._jobs.shown(), "timer": offers.clock and self.timer()}
        if self.failing is None:
            of_host |= {"fallible": offers.errors and host._fallible, **(host._outcomes if offers.outcomes else {})}
        else:  # An error does nothing. The host still has what the input before it did, because a crash may undo that.
            answer = {"view": answer["view"]}
        if any(of_host.values()):
            answer["host"] = {name: part for name, part in of_host.items() if part}
        return answer

    def boot(self, me: int, servers: list[int], disk: Disk, replaying: bool) -> None:
        if self.starts:
            self.crash()
        self.starts += 1
        random.seed(me)
        self.host = Host(me, list(servers), disk, self.has_loop)
        self.host._begin_input(replaying, self.failing)
        self.server = self.start(self.host)
        self.host._end_input()

    def crash(self) -> None:
        """Ends the server while its own host is the present one. What it still does there is lost."""
        self.host._crash()
        vars(self).pop("server", None)
        # The youngest generation is this server. The older ones take longer, and have what globals have held.
        gc.collect(0 if self.starts % 32 else 1 if self.starts % 8192 else 2)

    def take(self, event: Json, replaying: bool) -> None:
        if event["input"] == "restart":
            self.boot(self.host.id, self.host.servers, self.host.disk._after_crash(event.get("writes")), replaying)
        elif event["input"] != "error":
            self.host._begin_input(replaying, self.failing)
            if event["input"] == "wait":
                self.wait(event["ms"])
            elif isinstance(task := _give(event, self.host, self.server), CoroutineType):
                self.host._spawn(task)
            self.host._end_input()

    def wait(self, ms: int) -> None:
        """Lets time pass from timer to timer."""
        while ms > 0:
            part = min(ms, self.timer() or ms)
            self.host.clock._wait(part)
            if isinstance(self.server, Clocked):
                self.server.wait(part)
                self.host.clock.rest()
            ms -= part

    def timer(self) -> int:
        own = self.server.timer() if isinstance(self.server, Clocked) else 0
        return min(filter(None, (own, self.host.clock._timer())), default=0)


def _give(event: Json, host: Host, server: Server) -> object:
    """Gives an input to its method, to the calls that it ends, or to the jobs."""
    kind = event["input"]
    if kind == "receive":
        if event.get("answers") is None:
            return server.receive(event["from"], event["message"])
        host._end_calls(event["from"], event["answers"], event["message"])
    elif kind in ("election_timeout", "heartbeat", "snapshot", "end_transfer", "check_quorum", "leader_silent"):
        return getattr(server, kind)()
    elif kind == "propose":
        return server.propose(event["command"])
    elif kind == "fail":
        host._end_calls(event["to"], event["message"] or None, None)
        if not event["message"]:
            return server.disconnect(event["to"])
    elif kind == "read":
        return server.read(event["id"])
    elif kind == "transfer":
        return server.transfer(event["to"])
    elif kind == "change_members":
        return server.change_members(event["voters"], event.get("learners", []))
    elif kind == "hold":
        host.clock._jobs.held.add(event["kind"])
    elif kind == "finish":
        host.clock._jobs.finish(event["job"])
    elif kind == "release":
        host.clock._jobs.held.clear()
    return None


def _describe(error: BaseException) -> str:
    """Returns a failure without paths and addresses, so that its text is the same in every process."""
    frame, line = list(traceback.walk_tb(error.__traceback__))[-1]
    text = re.sub(" at 0x[0-9a-f]+", "", repr(error))
    return f"{text} in {frame.f_code.co_name} ({os.path.basename(frame.f_code.co_filename)}:{line})"
