"""The tables of the benchmark. A figure is the median of the rounds; errors and elections are sums."""

from collections.abc import Iterator
from statistics import median
from typing import Any

Row = dict[str, Any]
# The heading, and then the lines.
Table = Iterator[list[str]]

OURS, PEERS = "checked-raft", ["dragonboat", "hashicorp"]
CLIENTS = [1, 64, 256]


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


def markdown(table: Table) -> str:
    """Returns text that reads well in a terminal too. An empty line begins another table."""
    lines = list(table)
    if [] in lines:
        gap = lines.index([])
        return f"{markdown(iter(lines[:gap]))}\n\n{markdown(iter(lines[gap + 1 :]))}"
    widths = [max(map(len, column)) for column in zip(*lines, strict=True)]
    lines.insert(1, [":".rjust(width, "-") for width in widths])
    return "\n".join(f"| {' | '.join(map(str.rjust, line, widths))} |" for line in lines)
