"""asyncio in virtual time."""

import asyncio
import contextlib
from collections.abc import Awaitable, Callable

from raftdriver import Host

from .bench import Bench


async def fail() -> None:
    raise KeyError("ouch")


class Tasks(Bench):
    def test_an_input_lasts_until_no_task_can_go_on(self) -> None:
        async def count(name: str) -> None:
            for number in range(2):
                self.seen.append(f"{name}{number}")
                await asyncio.sleep(0)

        self.do(lambda: asyncio.gather(count("a"), count("b")))
        self.assertEqual(self.seen, ["a0", "b0", "a1", "b1"])

    def test_a_sleep_ends_when_its_time_has_passed(self) -> None:
        async def nap() -> None:
            await asyncio.sleep(3600)
            self.seen.append(asyncio.get_running_loop().time())

        self.wait(1)
        self.do(nap)
        self.wait(3599)
        self.assertEqual(self.seen, [])
        self.wait(5)
        self.assertEqual(self.seen, [3601])

    def test_wait_for_gives_up_at_its_timeout(self) -> None:
        async def listen() -> None:
            with contextlib.suppress(asyncio.TimeoutError):
                await asyncio.wait_for(asyncio.Event().wait(), 2)
            self.seen.append(self.host.clock.now)

        self.do(listen)
        self.wait(9)
        self.assertEqual(self.seen, [2])

    def test_a_cancelled_timer_does_not_run(self) -> None:
        self.do(lambda: asyncio.get_event_loop().call_later(1, self.seen.append, "late").cancel())
        self.wait(2)
        self.assertEqual(self.seen, [])

    def test_a_queue_wakes_its_reader_in_a_later_input(self) -> None:
        queue: asyncio.Queue[str] = asyncio.Queue()

        async def read() -> None:
            self.seen.append(await queue.get())

        self.do(read)
        self.do(lambda: queue.put_nowait("a"))
        self.assertEqual(self.seen, ["a"])

    def test_a_lock_holds_from_one_input_to_the_next(self) -> None:
        lock = asyncio.Lock()

        async def work() -> None:
            async with lock:
                self.seen.append(self.host.clock.now)
                await asyncio.sleep(1)

        self.do(work)
        self.do(work)
        self.wait(5)
        self.assertEqual(self.seen, [0, 1])

    def test_work_for_a_thread_is_done_within_the_input(self) -> None:
        self.assertEqual(self.do(lambda: asyncio.to_thread(self.host.disk.store, "a", 1))["writes"], 1)


class Failures(Bench):
    def test_an_exception_in_a_callback_is_a_panic(self) -> None:
        self.assertIn("ValueError", self.attempt(lambda: asyncio.get_event_loop().call_soon(int, "x"))["panic"])

    def test_a_timeout_in_a_callback_is_one_too(self) -> None:
        future: asyncio.Future[None] = asyncio.Future()
        future.set_exception(TimeoutError())
        self.assertIn("TimeoutError", self.attempt(lambda: asyncio.get_event_loop().call_soon(future.result))["panic"])

    def test_an_exception_that_nobody_retrieves_is_a_panic_at_its_place(self) -> None:
        self.assertRegex(self.attempt(fail)["panic"], r"^KeyError\('ouch'\) in fail \(test_loop.py:\d+\)$")

    def test_so_is_one_in_a_task_that_the_server_holds(self) -> None:
        self.assertIn("ouch", self.attempt(lambda: self.hold(asyncio.Task(fail())))["panic"])

    def test_so_is_one_in_a_gather_that_nobody_awaits(self) -> None:
        def forget() -> None:
            asyncio.gather(fail())

        self.assertIn("ouch", self.attempt(forget)["panic"])

    def test_an_exception_that_is_caught_is_none(self) -> None:
        async def catch() -> None:
            with contextlib.suppress(KeyError):
                await asyncio.create_task(fail())

        self.do(catch)

    def test_a_cancelled_task_is_none(self) -> None:
        self.do(lambda: asyncio.create_task(asyncio.sleep(1)).cancel())

    def test_a_handler_gets_the_exception_once_instead(self) -> None:
        asyncio.get_event_loop().set_exception_handler(lambda _loop, context: self.seen.append(context["message"]))
        self.do(fail)
        self.wait(1)
        self.assertEqual(self.seen, ["Task exception was never retrieved"])


class Crashes(Bench):
    def leave_a_mark(self) -> None:
        self.seen.append("ran")
        Host.present.disk.store("mark", 1)
        Host.present.send(2, "mark")

    def assert_the_end_is_lost(self, task: Callable[[], Awaitable[None]]) -> None:
        """The test holds the task as a global would, so only the crash can end it."""
        held: list[object] = []
        self.do(lambda: held.append(asyncio.ensure_future(task())))
        self.assertEqual(self.give("restart"), {"view": {"disk": {}}, "writes": 0})
        self.assertEqual(self.seen, ["ran"])

    def test_a_finally_clause_does_not_reach_the_next_server(self) -> None:
        async def serve() -> None:
            try:
                await asyncio.sleep(1)
            finally:
                self.leave_a_mark()

        self.assert_the_end_is_lost(serve)

    def test_nor_does_one_that_comes_after_another_await(self) -> None:
        async def serve() -> None:
            try:
                await asyncio.sleep(1)
            finally:
                try:
                    await asyncio.sleep(1)
                finally:
                    self.leave_a_mark()

        self.assert_the_end_is_lost(serve)

    def test_a_task_that_catches_everything_does_not_hold_up_the_crash(self) -> None:
        async def serve() -> None:
            while len(self.seen) < 1000:
                self.seen.append("again")
                with contextlib.suppress(BaseException):
                    await asyncio.Future()

        self.do(serve)
        self.assertNotIn("panic", self.give("restart"))
        self.assertLess(len(self.seen), 1000)
        self.seen.extend(range(1000))  # Lets it end.

    def test_timers_end_with_their_server(self) -> None:
        self.do(lambda: asyncio.get_event_loop().call_later(1, self.leave_a_mark))
        self.give("restart")
        self.wait(2)
        self.assertEqual(self.seen, [])
