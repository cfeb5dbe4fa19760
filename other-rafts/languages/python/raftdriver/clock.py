"""Virtual time, and the callbacks that wait for it."""

import heapq
import math
from collections import deque
from collections.abc import Callable

from .jobs import Jobs

# The most callbacks without a pause, and in one passing of time.
MOST_CALLBACKS = 100_000
# Sums of seconds are not exact. A wait lasts this much longer, so that it reaches a timer at its end.
_ROUNDING = 1e-9


class Clock:
    """The time of one server since its last start, in seconds. It stands still unless the driver lets it pass."""

    def __init__(self) -> None:
        self.now = 0.0
        self._ready: deque[Callable[[], object]] = deque()
        self._timers: list[tuple[float, int, Callable[[], object], Callable[[], bool]]] = []
        self._jobs = Jobs()
        self._made = 0

    def after(self, seconds: float) -> float:
        """Returns the time after a delay. Rounding never swallows a delay, or a loop that waits would not end."""
        return max(self.now + seconds, math.nextafter(self.now, math.inf)) if seconds > 0 else self.now

    def call_soon(self, callback: Callable[[], object]) -> None:
        """Runs a callback before the present input ends."""
        self._ready.append(callback)

    def call_at(self, when: float, callback: Callable[[], object], is_idle: Callable[[], bool] = lambda: False) -> None:
        """Runs a callback when the time has come. Those of one moment keep their order.

        A hunt is not told of the timer while `is_idle` says that the callback will do nothing.
        """
        self._made += 1
        heapq.heappush(self._timers, (when, self._made, callback, is_idle))

    def rest(self) -> None:
        """Runs callbacks and jobs until none is due. Raises `RuntimeError` if that does not end."""
        ready, timers, count = self._ready, self._timers, 0
        while ready or (timers and timers[0][0] <= self.now) or self._jobs.run_one():
            # As in asyncio, all timers of a moment run before what they cause, and busy tasks do not hold them up.
            while timers and timers[0][0] <= self.now:
                ready.append(heapq.heappop(timers)[2])
            if (count := count + 1) > MOST_CALLBACKS:
                raise RuntimeError(f"the server does not come to rest within {MOST_CALLBACKS} callbacks")
            if ready:
                ready.popleft()()

    def pass_time(self, seconds: float, until: Callable[[], object] = lambda: False) -> bool:
        """Lets time pass from timer to timer until a condition holds, at most so long. Returns whether it holds."""
        end = self.now + seconds
        for _ in range(MOST_CALLBACKS):
            self.rest()
            if until():
                return True
            if self.now >= end:
                return False
            self.now = min(self._timers[0][0], end) if self._timers else end
        raise RuntimeError(f"more than {MOST_CALLBACKS} timers run out within {seconds} s")

    def _wait(self, ms: int) -> None:
        self.pass_time(ms / 1000 + _ROUNDING)

    def _timer(self) -> int:
        """Returns the time until the next timer in whole ms, rounded up, or 0 if none is set."""
        due = min((when for when, _, _, is_idle in self._timers if not is_idle()), default=math.inf)
        return 0 if due == math.inf else max(1, math.ceil((due - self.now - _ROUNDING / 2) * 1000))
