"""What `serve` does beyond ../../vectors.txt."""

import asyncio
import contextlib
import gc
import io
import json
import pathlib
import random
import subprocess
import sys
import weakref
from collections.abc import Iterator

from raftdriver import Host
from raftdriver.session import _Session

from .bench import START, Bench, Puppet

FOLDER = pathlib.Path(__file__).parent.parent


class Session(Bench):
    def test_the_probe_agrees_with_the_vectors(self) -> None:
        command = [sys.executable, "../vectors.py", sys.executable, "probe.py"]
        result = subprocess.run(command, cwd=FOLDER, capture_output=True, text=True, check=False)
        self.assertEqual((result.returncode, result.stderr), (0, ""))

    def test_what_an_import_prints_stays_out_of_the_pipe(self) -> None:
        command = [sys.executable, "-BE", "-c", "print('banner'); import probe"]
        result = subprocess.run(command, cwd=FOLDER, input="", capture_output=True, text=True, check=True)
        self.assertEqual((json.loads(result.stdout)["name"], result.stderr), ("probe", "banner\n"))

    def test_chance_repeats_at_each_start(self) -> None:
        self.start()
        first = random.random()
        self.start()
        self.assertEqual(random.random(), first)

    def test_only_the_last_input_of_a_request_is_not_replayed(self) -> None:
        self.actions += [lambda: self.seen.append(self.host.replaying)] * 2
        self.session.answer({"inputs": [{"input": "heartbeat"}] * 2})
        self.assertEqual(self.seen, [True, False])

    def test_a_cycle_is_finalized_at_the_crash_and_with_its_own_host(self) -> None:
        def suspended(_cycle: object) -> Iterator[None]:
            try:
                yield
            finally:
                self.seen.append(Host.present)

        def make_garbage() -> None:
            cycle: list[Iterator[None]] = []
            cycle.append(suspended(cycle))
            next(cycle[0])
            del cycle
            self.hold([[] for _ in range(10 * gc.get_threshold()[0])])

        host = self.host
        self.do(make_garbage)
        self.assertEqual(self.seen, [])
        self.give("restart")
        self.assertEqual(self.seen, [host])

    def test_what_the_server_holds_is_finalized_with_its_own_host(self) -> None:
        host, held = self.host, Puppet(self)
        weakref.finalize(held, lambda: self.seen.append(Host.present))
        self.hold(held)
        del held
        self.give("restart")
        self.assertEqual(self.seen, [host])

    def test_a_cancellation_outside_of_a_task_is_a_panic(self) -> None:
        future: asyncio.Future[None] = asyncio.Future()
        future.cancel()
        self.assertIn("CancelledError", self.attempt(future.result)["panic"])

    def test_a_panic_has_no_address(self) -> None:
        self.assertIn("KeyError(<object object>)", self.attempt(lambda: set[object]().remove(object()))["panic"])

    def test_an_answer_that_is_no_json_is_the_mistake_of_the_driver(self) -> None:
        self.actions.append(lambda: self.host.send(2, b"bytes"))  # type: ignore[arg-type]
        with contextlib.redirect_stderr(io.StringIO()) as errors:
            line = self.session.answer({"inputs": [{"input": "heartbeat"}]})
        self.assertRaises(ValueError, json.loads, line)
        self.assertIn("type bytes", errors.getvalue())

    def test_a_call_without_an_event_loop_names_the_remedy(self) -> None:
        self.session = _Session(lambda _host: Puppet(self), has_loop=False, count_writes=True)
        self.session.answer({"start": START, "inputs": []})
        self.assertIn("event_loop=True", self.attempt(lambda: self.host.call(2, "a"))["panic"])
