#!/usr/bin/env python3
"""Holds the probe of a library to vectors.txt.

other-rafts/languages/vectors.py PROGRAM [ARGUMENT..]
"""

import json
import pathlib
import subprocess
import sys
from typing import Any

# Each library sets these as its language needs them.
FREE = ("disk", "exit_is_panic", "most_starts")


def plain(value: Any) -> Any:
    """Returns JSON without the fields that have their default, or may have any value."""
    if isinstance(value, list):
        return [plain(item) for item in value]
    if isinstance(value, dict):
        items = ((key, plain(item)) for key, item in value.items() if key not in FREE)
        return {key: item for key, item in items if item and item != "follower"}
    return value


def agrees(answer: Any, expected: Any) -> bool:
    if "panic" in expected:
        return list(answer) == ["panic"] and expected["panic"] in answer["panic"]
    return bool(plain(answer) == plain(expected)) and ("host" in answer) == ("host" in expected)


def processes(command: list[str]) -> list[tuple[list[str], dict[int, str]]]:
    """Returns the command of each process, and its lines by their numbers."""
    text = pathlib.Path(__file__).with_name("vectors.txt").read_text(encoding="utf-8")
    found: list[tuple[list[str], dict[int, str]]] = [(command, {})]
    for number, line in enumerate(text.splitlines(), 1):
        if line.startswith("$"):
            found.append((command + line.split()[1:], {}))
        found[-1][1][number] = line
    return found


def mistakes(command: list[str], lines: dict[int, str]) -> list[str]:
    requests = "".join(line[2:] + "\n" for line in lines.values() if line.startswith(">"))
    vectors = [(number, json.loads(line[2:])) for number, line in lines.items() if line.startswith("<")]
    probe = subprocess.run(command, input=requests, capture_output=True, encoding="utf-8", timeout=60, check=False)
    answers = [json.loads(line) for line in probe.stdout.split("\n")[:-1]]
    if probe.returncode != 0 or len(answers) != len(vectors):
        return [f"{len(answers)} of {len(vectors)} answers, exit code {probe.returncode}\n{probe.stderr}"]
    pairs = zip(answers, vectors, strict=True)
    found = [f"line {number}: the probe says {it}" for it, (number, expected) in pairs if not agrees(it, expected)]
    views = [it["view"] for it in answers if "view" in it and "snapshot" not in plain(it["view"])]
    disks = {tuple(json.dumps(it, sort_keys=True) for it in (plain(view).get("more"), view.get("disk"))) for view in views}
    if any(len(set(side)) != len(disks) for side in zip(*disks, strict=True)):
        found.append(f"`disk` is not the same exactly if the same is stored: {sorted(disks)}")
    return found


if __name__ == "__main__":
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    sys.exit("\n".join(it for process in processes(sys.argv[1:]) for it in mistakes(*process)) or None)
