#!/usr/bin/env python3
"""Writes the time of each check of one run into specs/measurements.md, in place of the earlier table of its tier."""

import argparse
import json
import re
import sys
import tomllib
from pathlib import Path
from typing import TypedDict

ROOT = Path(__file__).resolve().parent.parent
PAGE = ROOT / "specs/measurements.md"
SECTION = "## The time of each check\n"


class Check(TypedDict):
    name: str
    status: str
    unchanged: bool
    seconds: float


class Results(TypedDict):
    """The fields of specs/results.schema.json that the table needs."""

    tier: str
    shard: object
    change: object
    seconds: float
    checks: list[Check]


def row(check: Check) -> str:
    # The time of a cached or failed check is not the time that it needs in this run, so the row says so.
    notes = ["from an earlier run"] if check["unchanged"] else []
    if check["status"] != "PASSED":
        notes.append(check["status"])
    name = check["name"] + "".join(f" ({note})" for note in notes)
    return f"| {name} | {check['seconds']:,.0f} |\n"


def table(results: Results, machine: str) -> str:
    checks = sorted(results["checks"], key=lambda check: -check["seconds"])
    release = tomllib.loads((ROOT / "Cargo.toml").read_text())["workspace"]["package"]["version"]
    return (
        f"Measured on {release}. The run took {results['seconds'] / 60:.0f} min on {machine}.\n\n"
        "| check | wall time, s |\n| --- | ---: |\n" + "".join(map(row, checks))
    )


def with_table(page: str, tier: str, text: str) -> str:
    before, _, rest = page.partition(SECTION)
    section, after = re.split(r"(?m)^(?=## )", rest, maxsplit=1)
    introduction, *tables = re.split(r"(?m)^(?=### )", section)
    heading = f"### The {tier} tier\n\n"
    tables = [it for it in tables if not it.startswith(heading)] + [heading + text + "\n"]
    return before + SECTION + introduction + "".join(sorted(tables)) + after


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("results", type=Path, help="for example target/raftgate/report/results.json")
    parser.add_argument("--machine", required=True, help='for example "two cores of an AMD EPYC"')
    arguments = parser.parse_args()
    try:
        results: Results = json.loads(arguments.results.read_text())
    except (OSError, ValueError) as error:
        sys.exit(f"cannot read {arguments.results}: {error}")
    if results["shard"] or results["change"]:
        sys.exit(f"{arguments.results} has only a part of its tier: run it without --since, and merge any shards")
    page = PAGE.read_text()
    if SECTION not in page:
        sys.exit(f"{PAGE} has no heading {SECTION.strip()!r}")
    PAGE.write_text(with_table(page, results["tier"], table(results, arguments.machine)))


if __name__ == "__main__":
    main()
