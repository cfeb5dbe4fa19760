"""An event loop of asyncio in virtual time, without sockets and threads."""

# The signatures of the base class have a `TypeVarTuple`, which these leave out.
# mypy: disable-error-code="override, assignment"

from __future__ import annotations

import asyncio
import contextlib
import functools
from collections.abc import Callable
from typing import Any

from .clock import Clock

Callback = Callable[..., object]
Context = dict[str, Any]

# Correct code leaves these in a task: it calls a peer, and does not care, or looks at the result later.
_LOST_CALLS = (ConnectionError, TimeoutError, asyncio.TimeoutError)
# A coroutine that is closed goes on to the next `await` in a `finally`. One that catches everything never ends.
_MOST_CLOSINGS = 20


class Loop(asyncio.AbstractEventLoop):
    """Runs tasks and timers on a clock. An exception that asyncio would only log is a panic, or goes to a handler."""

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._tasks: dict[asyncio.Task[Any], None] = {}  # A set with an order.
        self._reports: list[Context] = []
        self._handler: Callable[[Any, Context], object] | None = None
        self._is_closed = False
        asyncio._set_running_loop(self)

    def time(self) -> float:
        return self._clock.now

    def call_soon(self, callback: Callback, *args: Any, context: Any = None) -> asyncio.Handle:
        # Every task comes by here, also one that `create_task` has not made.
        if isinstance(owner := getattr(callback, "__self__", None), asyncio.Task):
            self._tasks[owner] = None
        handle = asyncio.Handle(callback, args, self, context)
        self._clock.call_soon(functools.partial(_run, handle))
        return handle

    call_soon_threadsafe = call_soon

    def call_at(self, when: float, callback: Callback, *args: Any, context: Any = None) -> asyncio.TimerHandle:
        timer = asyncio.TimerHandle(when, callback, args, self, context)
        self._clock.call_at(when, functools.partial(_run, timer), timer.cancelled)
        return timer

    def call_later(self, delay: float, callback: Callback, *args: Any, context: Any = None) -> asyncio.TimerHandle:
        return self.call_at(self._clock.after(delay), callback, *args, context=context)

    def _timer_handle_cancelled(self, _timer: asyncio.TimerHandle) -> None:
        pass

    def create_future(self) -> asyncio.Future[Any]:
        return asyncio.Future(loop=self)

    def create_task(self, coro: Any, **options: Any) -> asyncio.Task[Any]:
        return asyncio.Task(coro, loop=self, **options)

    def run_in_executor(self, executor: Any, func: Callable[..., Any], *args: Any) -> asyncio.Future[Any]:
        """Runs the function as a task, and not in a thread."""

        async def run() -> Any:
            return func(*args)

        return self.create_task(run())

    def get_debug(self) -> bool:
        return False

    def is_running(self) -> bool:
        return not self._is_closed

    def is_closed(self) -> bool:
        return self._is_closed

    def get_exception_handler(self) -> Callable[[Any, Context], object] | None:
        return self._handler

    def set_exception_handler(self, handler: Callable[[Any, Context], object] | None) -> None:
        self._handler = handler

    def default_exception_handler(self, context: Context) -> None:
        error = context.get("exception")
        if error is not None and not ("future" in context and isinstance(error, _LOST_CALLS)):
            raise error

    def call_exception_handler(self, context: Context) -> None:
        if "handle" in context:
            self._handle(context)
        else:  # It may come from the `__del__` of a future, which no exception leaves.
            self._reports.append(context)

    def _handle(self, context: Context) -> None:
        if self._handler is None:
            self.default_exception_handler(context)
        else:
            self._handler(self, context)

    def end_input(self) -> None:
        """Reports the exceptions that nobody has asked for, also of tasks that the server still holds."""
        for task in [task for task in self._tasks if task.done()]:
            del self._tasks[task]
            if task._log_traceback:
                error = task.exception()
                self._handle({"message": "Task exception was never retrieved", "exception": error, "future": task})
        while self._reports:
            self._handle(self._reports.pop(0))

    def close(self) -> None:
        """Ends all tasks now, so that their `finally` clauses do not run in the time of another server."""
        self._is_closed = True
        for _ in range(_MOST_CLOSINGS):
            coroutines: list[Any] = [task.get_coro() for task in self._tasks]
            waiting = [it for it in coroutines if getattr(it, "cr_frame", None)]
            if not waiting:
                return
            for coroutine in waiting:
                with contextlib.suppress(BaseException):
                    coroutine.close()


def _run(handle: asyncio.Handle) -> None:
    if not handle.cancelled():
        handle._run()
