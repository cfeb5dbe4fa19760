"""Draws latency over time as SVG: a panel for each state, with the round whose longest latency is the median."""

from collections.abc import Iterator
from math import log10

from report import Row, by_case, state_name

WIDTH, LEFT, RIGHT = 800, 60, 780
HEADER, PANEL, TOP, BOTTOM = 34, 160, 24, 134
POINT_SECONDS = 0.25
DECADES = ["1 ms", "10 ms", "100 ms", "1 s", "10 s"]
SHADES = {"snapshot": "#dbeafe", "check": "#fdebc8"}


def text(x: float, y: float, words: str, anchor: str = "start") -> str:
    return f'<text x="{x:.0f}" y="{y:.0f}" text-anchor="{anchor}">{words}</text>'


def height(milliseconds: float) -> float:
    return BOTTOM - (BOTTOM - TOP) * min(log10(max(milliseconds, 1)) / (len(DECADES) - 1), 1)


def panel(title: str, row: Row) -> Iterator[str]:
    seconds = len(row["timeline"]) * POINT_SECONDS
    scale = (RIGHT - LEFT) / seconds
    yield text(LEFT, TOP - 7, f'<tspan font-weight="bold">{title}</tspan>: at most {row["longest"]:,.0f} ms')
    for name, start, end in row["phases"]:
        left, width = LEFT + start * scale, max((end - start) * scale, 3)
        yield f'<rect x="{left:.0f}" y="{TOP}" width="{width:.0f}" height="{BOTTOM - TOP}" fill="{SHADES[name]}"/>'
        yield text(left + width / 2, TOP + 13, name, "middle")
    for power, label in enumerate(DECADES):
        yield f'<path d="M{LEFT} {height(10**power):.0f}H{RIGHT}" stroke="#ccc"/>'
        yield text(LEFT - 6, height(10**power) + 4, label, "end")
    for second in range(0, int(seconds) + 1, 5 * (int(seconds) // 50 + 1)):
        yield text(LEFT + second * scale, BOTTOM + 15, f"{second} s", "middle")
    # No call begins while all clients wait.
    points = (f"{LEFT + at * POINT_SECONDS * scale:.0f},{height(it):.0f}" for at, it in enumerate(row["timeline"]) if it)
    yield f'<polyline points="{" ".join(points)}" fill="none" stroke="#1d4ed8" stroke-width="1.5"/>'


def latency(rows: list[Row]) -> str:
    cases = by_case(rows)
    box = f"0 0 {WIDTH} {HEADER + PANEL * len(cases)}"
    parts = [
        f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="{box}" font-family="sans-serif" font-size="12">',
        '<rect width="100%" height="100%" fill="white"/>',
        text(LEFT, 20, "The longest latency in each 250 ms. Shaded: what the leader was asked for, until it was done."),
    ]
    for place, (case, seen) in enumerate(cases.items()):
        row = sorted(seen, key=lambda it: it["longest"])[len(seen) // 2]
        parts += [f'<g transform="translate(0 {HEADER + PANEL * place})">', *panel(state_name(*case), row), "</g>"]
    return "\n".join([*parts, "</svg>\n"])
