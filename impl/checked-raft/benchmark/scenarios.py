"""The slow servers and the overload that every library is given."""

from dataclasses import dataclass


@dataclass(frozen=True)
class Phase:
    """A load, and the delays of three servers. The first is the one that leads when the scenario begins."""

    seconds: int = 45
    clients: int = 4
    fsync_ms: tuple[int, int, int] = (10, 10, 10)
    apply_ms: tuple[int, int, int] = (0, 0, 0)


@dataclass(frozen=True)
class Scenario:
    faulty: Phase
    healthy: Phase = Phase(seconds=9)
    command_bytes: int = 128
    # dragonboat's admission control, `MaxInMemLogSize`. It is off by default.
    backlog_bytes: int = 0


SCENARIOS = {
    "follower": Scenario(Phase(apply_ms=(0, 100, 0)), command_bytes=4096),
    "leader": Scenario(Phase(fsync_ms=(700, 10, 10))),
    "disks": Scenario(Phase(fsync_ms=(2000, 2000, 2000))),
    "overload": Scenario(
        Phase(clients=1000, apply_ms=(10, 10, 10)),
        # These saturate the state machine. More would be answered in batches too large for a short measurement.
        healthy=Phase(seconds=9, clients=20, apply_ms=(10, 10, 10)),
        backlog_bytes=32 << 10,
    ),
}
