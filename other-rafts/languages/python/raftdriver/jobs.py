"""Work in the background, which a hunt can hold."""

from collections.abc import Callable, Iterator
from typing import NamedTuple


class _Job(NamedTuple):
    name: str
    kind: str
    any_order: bool
    work: Callable[[], object]


class Jobs:
    """The jobs of one server that have not ended, and the kinds of them that are held."""

    def __init__(self) -> None:
        self.held: set[str] = set()
        self._open: list[_Job] = []

    def add(self, name: str, any_order: bool, work: Callable[[], object]) -> None:
        """Begins a job."""
        self._open.append(_Job(name, name.partition(" ")[0], any_order, work))

    def finish(self, name: str) -> None:
        """Ends a job, if it may end next."""
        self._end(lambda job: job.name == name)

    def run_one(self) -> bool:
        """Ends the oldest job that is not held. Returns whether there was one."""
        return bool(self._open) and self._end(lambda job: job.kind not in self.held)

    def shown(self) -> list[str]:
        """Returns the names of the held jobs that may end next."""
        return list(dict.fromkeys(job.name for job in self._next() if job.kind in self.held))

    def _end(self, choose: Callable[[_Job], bool]) -> bool:
        job = next(filter(choose, self._next()), None)
        if job:
            self._open.remove(job)
            job.work()
        return job is not None

    def _next(self) -> Iterator[_Job]:
        kinds = set()
        for job in self._open:
            if job.any_order:
                yield job
            elif job.kind not in kinds:
                kinds.add(job.kind)
                yield job
