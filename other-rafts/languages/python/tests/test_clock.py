"""Virtual time."""

import functools
import unittest

from raftdriver.clock import Clock


class Time(unittest.TestCase):
    def setUp(self) -> None:
        self.clock = Clock()
        self.seen: list[tuple[str, float]] = []

    def note(self, name: str) -> None:
        self.seen.append((name, self.clock.now))

    def set_timers(self, **times: float) -> None:
        for name, when in times.items():
            self.clock.call_at(when, functools.partial(self.note, name))

    def test_time_stands_still_while_the_server_comes_to_rest(self) -> None:
        self.set_timers(due=0, later=1)
        self.clock.rest()
        self.assertEqual(self.seen, [("due", 0)])

    def test_timers_run_at_their_times_and_else_in_their_order(self) -> None:
        self.set_timers(c=2, b=1, a=1)
        self.clock.pass_time(2)
        self.assertEqual(self.seen, [("b", 1), ("a", 1), ("c", 2)])

    def test_all_timers_of_a_moment_run_before_what_they_cause(self) -> None:
        self.clock.call_at(1, lambda: self.clock.call_soon(lambda: self.note("effect")))
        self.set_timers(timer=1)
        self.clock.pass_time(1)
        self.assertEqual(self.seen, [("timer", 1), ("effect", 1)])

    def test_time_stops_when_the_condition_holds(self) -> None:
        self.set_timers(a=1, b=2)
        self.assertEqual((self.clock.pass_time(9, until=lambda: self.seen), self.clock.now), (True, 1))

    def test_no_more_time_passes_than_was_allowed(self) -> None:
        self.set_timers(a=5)
        self.assertEqual((self.clock.pass_time(3, until=lambda: self.seen), self.clock.now), (False, 3))

    def test_the_shortest_delay_ends_later_than_now(self) -> None:
        self.clock.pass_time(1)
        self.assertGreater(self.clock.after(1e-30), 1)

    def test_callbacks_without_end_are_a_failure(self) -> None:
        def again() -> None:
            self.clock.call_soon(again)

        again()
        self.assertRaisesRegex(RuntimeError, "does not come to rest", self.clock.rest)

    def test_timers_without_end_are_a_failure(self) -> None:
        def again() -> None:
            self.clock.call_at(self.clock.after(1e-9), again)

        again()
        self.assertRaisesRegex(RuntimeError, "timers run out", self.clock.pass_time, 1)
