"""A session whose server runs the code of a test."""

import json
import types
import unittest
from collections.abc import Callable
from typing import Any

import raftdriver
from raftdriver import Host, Json
from raftdriver.server import Task
from raftdriver.session import _Session

START = {"id": 1, "servers": [1, 2, 3]}


class Puppet(raftdriver.Server):
    """At a heartbeat, it runs what the test has laid ready."""

    def __init__(self, bench: Bench) -> None:
        self.bench = bench
        self.held: list[object] = []

    def heartbeat(self) -> Task:
        result: Task = self.bench.actions.pop()()
        return result

    def view(self) -> Json:
        return {}


class Bench(unittest.TestCase):
    """A test with one running server, which has an event loop."""

    def setUp(self) -> None:
        self.actions: list[Callable[[], Any]] = []
        self.seen: list[object] = []
        self.session = _Session(lambda _host: Puppet(self), has_loop=True, count_writes=True)
        self.start()
        self.addCleanup(self.start)  # Ends the tasks of the test.

    @property
    def host(self) -> Host:
        return self.session.host

    def hold(self, value: object) -> None:
        """Lets the server refer to a value until its crash."""
        assert isinstance(self.session.server, Puppet)
        self.session.server.held.append(value)

    def start(self) -> None:
        self.session.answer({"start": START, "inputs": []})

    def give(self, kind: str, /, **fields: object) -> Json:
        """Gives an input, and returns the answer."""
        answer: Json = json.loads(self.session.answer({"inputs": [{"input": kind, **fields}]}))
        return answer

    def attempt(self, action: Callable[[], object]) -> Json:
        """Runs a function or a coroutine function as an input, and returns the answer."""
        self.actions.append(action)
        return self.give("heartbeat")

    def do(self, action: Callable[[], object]) -> Json:
        """The same, for an action that must not panic."""
        answer = self.attempt(action)
        self.assertNotIn("panic", answer)
        return answer

    def wait(self, seconds: float) -> Json:
        return self.do(lambda: self.host.clock.pass_time(seconds))


def isolated(source: str) -> Any:
    """Returns a module with this source, after `isolate`."""
    module = types.ModuleType("library")
    exec(source, vars(module))  # noqa: S102 (the source is that of a test)
    raftdriver.isolate(module)
    return module
