"""Requests whose caller waits."""

import asyncio
import functools

from raftdriver import Json

from .bench import Bench


class Calls(Bench):
    async def ask(self, to: int, request: str) -> None:
        try:
            self.seen.append(await self.host.call(to, request))
        except ConnectionError:
            self.seen.append(f"no {request} of {to}")

    def call(self, to: int, request: str) -> Json:
        return self.do(functools.partial(self.ask, to, request))

    def reply(self, sender: int, request: str, message: str) -> Json:
        return self.give("receive", **{"from": sender, "answers": request, "message": message})

    def test_a_call_is_sent_and_shown(self) -> None:
        answer = self.call(2, "vote?")
        self.assertEqual([(it["to"], it["message"]) for it in answer["sent"]], [(2, "vote?")])
        self.assertEqual(answer["view"]["calls"], [{"to": 2, "message": "vote?"}])

    def test_an_answer_ends_only_its_own_call(self) -> None:
        for to, request in [(3, "a"), (2, "b"), (2, "a")]:
            self.call(to, request)
        calls = self.reply(2, "a", "yes")["view"]["calls"]
        self.assertEqual((self.seen, calls), (["yes"], [{"to": 2, "message": "b"}, {"to": 3, "message": "a"}]))

    def test_equal_calls_show_once_and_end_together(self) -> None:
        self.call(2, "a")
        self.assertEqual(len(self.call(2, "a")["view"]["calls"]), 1)
        self.reply(2, "a", "")
        self.assertEqual(self.seen, ["", ""])

    def test_a_failure_ends_only_its_own_call(self) -> None:
        self.call(2, "a")
        self.call(2, "b")
        self.give("fail", to=2, message="b")
        self.assertEqual(self.seen, ["no b of 2"])

    def test_a_broken_connection_fails_all_calls_to_that_peer(self) -> None:
        for to, request in [(2, "a"), (3, "a"), (2, "b")]:
            self.call(to, request)
        self.give("fail", to=2, message="")
        self.assertEqual(self.seen, ["no a of 2", "no b of 2"])

    def test_a_call_that_has_timed_out_is_closed(self) -> None:
        self.do(lambda: asyncio.wait_for(self.host.call(2, "a"), 1))
        self.assertNotIn("calls", self.wait(1)["view"])

    def test_a_later_call_gets_the_answer_to_one_that_was_given_up(self) -> None:
        self.do(lambda: self.host.call(2, "a").cancel())
        self.call(2, "a")
        self.reply(2, "a", "yes")
        self.assertEqual(self.seen, ["yes"])

    def test_a_failed_call_that_is_looked_at_later_is_no_panic(self) -> None:
        async def request(to: int) -> str:
            return await self.host.call(to, "a")

        async def poll() -> None:
            first, second = asyncio.create_task(request(2)), asyncio.create_task(request(3))
            await first
            self.seen.append(type(second.exception()))

        self.do(poll)
        self.assertNotIn("panic", self.give("fail", to=3, message="a"))
        self.reply(2, "a", "yes")
        self.assertEqual(self.seen, [ConnectionError])

    def test_a_crash_closes_all_calls(self) -> None:
        self.call(2, "a")
        self.assertNotIn("calls", self.give("restart")["view"])
