"""Jobs and time in an event loop. The vectors have the rest."""

import asyncio

from raftdriver import Offers, Timing

from .bench import Bench


class InALoop(Bench):
    async def write(self, delay: float = 0) -> None:
        await asyncio.sleep(delay)
        await self.host.await_job("write 1")
        self.seen.append(round(self.host.clock.now, 6))

    def test_a_task_waits_for_its_job_only_if_that_is_held(self) -> None:
        self.do(self.write)
        self.give("hold", kind="write")
        self.assertEqual((self.do(self.write)["host"], self.seen), ({"jobs": ["write 1"]}, [0]))
        self.give("finish", job="write 1")
        self.assertEqual(self.seen, [0, 0])

    def test_a_job_outlasts_a_task_that_gives_up(self) -> None:
        self.give("hold", kind="write")
        self.do(lambda: self.host.await_job("write 1").cancel())
        self.assertNotIn("panic", self.give("release"))

    def test_a_wait_runs_the_timers_of_the_loop_and_their_jobs(self) -> None:
        self.session.offers = Offers(clock=Timing(300))
        self.do(lambda: asyncio.get_event_loop().call_later(0.1, print).cancel())
        self.assertEqual(self.do(lambda: self.write(0.8))["host"], {"timer": 800})
        self.assertEqual(self.give("wait", ms=700)["host"], {"timer": 100})
        self.assertNotIn("host", self.give("wait", ms=100))  # 0.7 + 0.1 < 0.8
        self.assertEqual(self.seen, [0.8])
