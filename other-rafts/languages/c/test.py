#!/usr/bin/env python3
"""Builds probe.c as C and as C++, with and without sanitizers. Holds it to ../vectors.txt, and to what only C has."""

import json
import os
import pathlib
import signal
import subprocess
import sys
import tempfile
from typing import Any

HERE = pathlib.Path(__file__).parent
STRICT = ["-O1", "-Wall", "-Wextra", "-Wpedantic", "-Wshadow", "-Wconversion", "-Werror"]
SANITIZERS = ["-fsanitize=address,undefined", "-fno-sanitize-recover=all"]
COMPILERS = {
    "C": [os.environ.get("CC", "cc"), "-std=c23"],
    "C++": [os.environ.get("CXX", "c++"), "-xc++", "-std=c++23"],
}
# The header is compiled with the flags of the Raft that includes it, which may be older.
OLDEST_STANDARDS = {"C": "-std=c11", "C++": "-std=c++17"}


def request(orders: str) -> str:
    inputs = [{"input": "receive", "from": 2, "message": orders}]
    return json.dumps({"start": {"id": 1, "servers": [1, 2]}, "inputs": inputs})


def run(probe: str, *requests: str) -> subprocess.CompletedProcess[str]:
    lines = "".join(line + "\n" for line in requests)
    return subprocess.run(probe, input=lines, capture_output=True, encoding="utf-8", timeout=60, check=False)


def answers(probe: str, *requests: str) -> list[Any]:
    result = run(probe, *requests)
    assert result.returncode == 0, result
    return [json.loads(line) for line in result.stdout.splitlines()[1:]]


def test_inputs_of_c(probe: str) -> None:
    assert answers(probe, request("echo-bytes 00ff1A"))[0]["sent"][0]["message"] == "00ff1a"
    view = answers(probe, request("store a 1;store also-a 2;store call x"))[0]["view"]
    assert (view["more"]["a"], view["calls"]) == ("1 2", [{"to": 2, "message": "x"}]), view
    for kept, disk in [(1, {"a": "31"}), (2, {}), (None, {})]:
        restart = json.dumps({"inputs": [{"input": "restart", "writes": kept}]})
        before, after = answers(probe, request("store a 1;remove a;remove a"), restart)
        assert (before["writes"], after["view"]["disk"]) == (2, disk), (before, after)


def test_panics(probe: str, is_cpp: bool, is_sanitized: bool) -> None:
    panics = {"abort": "abort() at receive", "assert": "(probe.c:"}
    if is_cpp:
        panics |= {"throw ouch": "exception at receive: ouch", "throw-number": "no std::exception"}
    for order, text in panics.items():
        first, second, third = answers(probe, request(order), request(order), request(""))
        assert text in first["panic"] and first == second and "view" in third, (first, second, third)
    fault = run(probe, request(f"signal {signal.SIGSEGV:d}"))
    announcement = "SUMMARY: AddressSanitizer" if is_sanitized else "\npanic: segmentation fault at receive"
    assert fault.returncode != 0 and announcement in fault.stderr, fault


def test_refusals(probe: str) -> None:
    assert answers(probe, request("keys 1024"))[0]["writes"] == 1024
    refusals = {
        "more than 1024 keys": [request("keys 1025")],
        "more than 63 bytes": [request(f"store {'k' * 64} 1")],
        "reaches 4 MiB": [request(f"store a {'v' * (2 << 20)}")],
        "more than 4 MiB": [request("x" * (4 << 20))],
        "`stop` failed": [request("fail-to-stop"), request("")],
        "needs a `start`": [request("abort"), '{"inputs":[]}'],
        "no hex digit": [request("echo-bytes 123")],
        "`dance` is unknown": ['{"inputs":[{"input":"dance"}]}'],
        "ends within a string": ['{"inputs":[{"input":"'],
        "lacks `{`": ['{"inputs":['],
    }
    for text, requests in refusals.items():
        result = run(probe, *requests)
        assert result.returncode == 2 and text in result.stdout.splitlines()[-1], (text, result.stdout, result.stderr)


def test_rest(compiler: list[str], program: str) -> None:
    subprocess.run([*compiler, *STRICT, "-pthread", HERE / "rest_test.c", "-o", program], check=True)
    subprocess.run(program, timeout=60, check=True)
    busy = subprocess.run([program, "spin"], capture_output=True, encoding="utf-8", timeout=60, check=False)
    assert busy.returncode == 2 and "within 50 ms: the thread `spinner` keeps running" in busy.stdout, busy


def main() -> None:
    with tempfile.TemporaryDirectory() as folder:
        probe = os.path.join(folder, "probe")
        for language, compiler in COMPILERS.items():
            sources = [HERE / "probe.c", *([HERE / "rest_test.c"] if sys.platform == "linux" else [])]
            subprocess.run([*compiler, OLDEST_STANDARDS[language], *STRICT, "-fsyntax-only", *sources], check=True)
            if sys.platform == "linux":
                test_rest(compiler, probe)
            for sanitizers in ([], SANITIZERS):
                subprocess.run([*compiler, *STRICT, *sanitizers, HERE / "probe.c", "-o", probe], check=True)
                subprocess.run([sys.executable, HERE.parent / "vectors.py", probe], check=True)
                test_inputs_of_c(probe)
                test_panics(probe, language == "C++", bool(sanitizers))
                test_refusals(probe)
                print(language, *sanitizers[:1], "passes")


if __name__ == "__main__":
    main()
