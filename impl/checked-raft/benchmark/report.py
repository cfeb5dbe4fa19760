"""The tables of the benchmark. A figure is the median of the rounds; errors and elections are sums."""

from collections.abc import Iterator
from statistics import mean, median
from typing import Any

Row = dict[str, Any]
# The heading, and then the lines.
Table = Iterator[list[str]]

OURS, GO_PEERS = "checked-raft", ["dragonboat", "hashicorp"]
PEERS = ["openraft", *GO_PEERS]
CLIENTS = [1, 64, 256]
# In seconds: the start of a healthy phase that does not count, the time to react to a fault, and a sliding window.
WARM_UP, REACTION, WINDOW = 2, 10, 5


def by_case(rows: list[Row]) -> dict[tuple[Any, ...], list[Row]]:
    cases: dict[tuple[Any, ...], list[Row]] = {}
    for row in rows:
        cases.setdefault(tuple(row["case"]), []).append(row)
    return cases


def figure(rows: list[Row], name: str, unit: float = 1) -> str:
    values = [row[name] / unit for row in rows if row[name] is not None]
    return f"{median(values):,.{1 if median(values) < 9.95 else 0}f}" if values else ""


def total(rows: list[Row], name: str) -> str:
    return f"{sum(row[name] for row in rows):,}"


def latencies(rows: list[Row]) -> str:
    return " / ".join(figure(rows, name) for name in ("median", "p99", "longest"))


def state_name(kind: str, entries: int) -> str:
    return f"{'HashMap' if kind == 'plain' else 'frozen view'}, {entries / 1e6:.0f} million" if entries else "empty"


def peers(rows: list[Row]) -> Table:
    """Yields the rates, an empty line, and the latencies."""
    systems, heading = [OURS, *PEERS], ["trip", "bytes", "clients"]
    cases = [
        ([f"{trip} ms", f"{size:,}", f"{clients:,}"], [[it for it in seen if it["system"] == name] for name in systems])
        for (trip, size, clients), seen in by_case(rows).items()
    ]
    yield [*heading, *systems, "ratio", "errors"]
    for case, seen in cases:
        ratio = median(ours["rate"] / max(it["rate"] for it in others) for ours, *others in zip(*seen, strict=True))
        errors = " / ".join(total(it, "errors") for it in seen)
        yield [*case, *(figure(it, "rate") for it in seen), f"{ratio:.2f}", errors]
    yield []
    yield [*heading, *(f"{system}, ms" for system in systems)]
    for case, seen in cases:
        yield [*case, *map(latencies, seen)]


def calls(rows: list[Row]) -> Table:
    yield ["calls a second, by clients", *map(str, CLIENTS)]
    for (name,), seen in by_case(rows).items():
        yield [name, *(figure([it for it in seen if it["clients"] == clients], "rate") for clients in CLIENTS)]


def states(rows: list[Row]) -> Table:
    yield ["state", "commands a second", "latency, ms", "errors", "elections"]
    for case, seen in by_case(rows).items():
        yield [state_name(*case), figure(seen, "rate"), latencies(seen), total(seen, "errors"), total(seen, "elections")]


def memory(rows: list[Row]) -> Table:
    yield ["one server", "state, MB", "peak, MB", "ratio", "longest latency, ms"]
    for case, seen in by_case(rows).items():
        ratios = [it["peak_memory"] / it["state_memory"] for it in seen if it["state_memory"]]
        sizes = [figure(seen, name, 1e6) for name in ("state_memory", "peak_memory")]
        yield [state_name(*case), *sizes, f"{median(ratios):.2f}" if ratios else "", figure(seen, "longest")]


def join(rows: list[Row]) -> Table:
    yield ["state, MB", "join, s", "memory, MB", "load / peak", "latency, ms", "errors", "elections"]
    for (megabytes,), seen in by_case(rows).items():
        cost = [figure(seen, "seconds"), figure(seen, "peak_memory", 1e6)]
        load = f"{figure(seen, 'rate')} / {figure(seen, 'peak_rate')}"
        yield [f"{megabytes:,}", *cost, load, latencies(seen), total(seen, "errors"), total(seen, "elections")]


def slow_figures(row: Row) -> Row:
    healthy, rates = mean(row["healthy"]["rates"][WARM_UP:]), row["faulty"]["rates"]
    worst = min(mean(rates[start : start + WINDOW]) for start in range(len(rates) - WINDOW + 1))
    return {
        "healthy": healthy,
        "worst": worst / healthy,
        "settled": mean(rates[REACTION:]) / healthy,
        # The first second has commands that were synced before the fault.
        "commands": sum(rates[1:]),
        "leader_changes": row["faulty"]["leader_changes"],
        "leaderless": row["faulty"]["leaderless"],
    }


def slow(rows: list[Row]) -> Table:
    cases = by_case(rows)
    systems = [system for system in [OURS, *PEERS] if any(row["system"] == system for row in rows)]
    yield ["share of the healthy rate", *systems]
    for title, case, name, digits in [
        (f"slow follower, worst {WINDOW} s", "follower", "worst", 2),
        (f"slow leader disk, after {REACTION} s", "leader", "settled", 2),
        (f"overload, after {REACTION} s", "overload", "settled", 2),
        (f"all disks slow, after {REACTION} s", "disks", "settled", 3),
        ("all disks slow: successful commands", "disks", "commands", 0),
        ("all disks slow: leader changes", "disks", "leader_changes", 0),
        ("all disks slow: seconds without a leader", "disks", "leaderless", 0),
        ("healthy disks: commands per second", "disks", "healthy", 0),
    ]:
        rounds = [[slow_figures(it)[name] for it in cases[(case,)] if it["system"] == system] for system in systems]
        yield [title, *(f"{median(values):.{digits}f}" for values in rounds)]


def markdown(table: Table) -> str:
    """Returns text that reads well in a terminal too. An empty line begins another table."""
    lines = list(table)
    if [] in lines:
        gap = lines.index([])
        return f"{markdown(iter(lines[:gap]))}\n\n{markdown(iter(lines[gap + 1 :]))}"
    widths = [max(map(len, column)) for column in zip(*lines, strict=True)]
    lines.insert(1, [":".rjust(width, "-") for width in widths])
    return "\n".join(f"| {' | '.join(map(str.rjust, line, widths))} |" for line in lines)
