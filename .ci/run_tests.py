#!/usr/bin/env python3
"""Cargo's runner for test programs in the gate. It runs the tests of a tier, each in its own process, and times them.

    .ci/run_tests.py PROGRAM [FILTER..]

A test names its first tier itself, as in `#[ignore = "merge: why"]`. The variables are:

    NIGHTLY             if it is set, the tier is nightly, and else merge
    SEED                the seed of all random tests [default: 0]
    TEST_TIMES          the file that gets a line for each test: CPU seconds, wall seconds, package, name
    TESTED_PACKAGES     only these packages are tested, unless it is empty
    RUST_TEST_THREADS   the number of tests that run at once
"""

import os
import re
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from tempfile import TemporaryFile


@dataclass(frozen=True)
class Result:
    name: str
    passed: bool
    output: str
    cpu_seconds: float
    wall_seconds: float


def output_of(*command: str) -> str:
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout


def list_tests(program: str, *arguments: str) -> list[str]:
    return re.findall(r"(?m)^(.+): test$", output_of(program, "--list", *arguments))


def first_tiers(program: str, filters: list[str]) -> dict[str, str]:
    """Returns the first tier of each test. It exits if an ignored test names none, because nothing would run it."""
    tiers = dict.fromkeys(list_tests(program, *filters), "merge")
    ignored = list_tests(program, "--ignored", *filters)
    # The harness lists no reasons, but prints them when it is asked for ignored tests by name, which it does not run.
    said = output_of(program, "--exact", *ignored) if ignored else ""
    named = dict(re.findall(r"(?m)^test (\S+) .*ignored, (\w+): ", said))
    for name in ignored:
        if named.get(name) not in ("merge", "nightly"):
            sys.exit(f'error: no tier runs {name}; mark it `#[ignore = "merge: why"]` or `#[ignore = "nightly: why"]`')
        tiers[name] = named[name]
    return tiers


def run(program: str, name: str) -> Result:
    began = time.monotonic()
    # A pipe would stay open as long as any server that the test has left behind.
    with TemporaryFile("w+", errors="replace") as log:
        child = subprocess.Popen([program, "--include-ignored", "--exact", name], stdout=log, stderr=log)
        _, child.returncode, usage = os.wait4(child.pid, 0)
        log.seek(0)
        output = log.read()
    passed = child.returncode == 0 and "test result: ok. 1 passed" in output
    print(f"test {name} ... {'ok' if passed else 'FAILED'}\n", end="", flush=True)
    return Result(name, passed, output, usage.ru_utime + usage.ru_stime, time.monotonic() - began)


def main() -> None:
    program, *filters = sys.argv[1:]
    package, is_night = os.environ["CARGO_PKG_NAME"], "NIGHTLY" in os.environ
    seed = os.environ["PROPTEST_RNG_SEED"] = os.environ.get("SEED", "0")
    # `cargo test --package` would resolve other features for the dependencies, and compile them again.
    if package not in (os.environ["TESTED_PACKAGES"].split() or [package]):
        print(f"skipped: the package {package} is not selected")
        return
    tiers = first_tiers(program, filters)
    due = [name for name, first in tiers.items() if is_night or first == "merge"]
    with ThreadPoolExecutor(int(os.environ["RUST_TEST_THREADS"])) as pool:
        results = list(pool.map(partial(run, program), due))
    with Path(os.environ["TEST_TIMES"]).open("a") as times:
        times.writelines(f"{it.cpu_seconds:.2f}\t{it.wall_seconds:.2f}\t{package}\t{it.name}\n" for it in results)
    failures = [it for it in results if not it.passed]
    for failure in failures:
        print(f"\n---- {failure.name} ----\n{failure.output}")
        print(f"rerun: env {'NIGHTLY=1 ' * is_night}SEED={seed} .ci/check tests {package} -- {failure.name}")
    passed, left = len(due) - len(failures), len(tiers) - len(due)
    print(f"{package}: {passed} passed, {len(failures)} failed, {left} left to the night")
    sys.exit(1 if failures else 0)


if __name__ == "__main__":
    main()
