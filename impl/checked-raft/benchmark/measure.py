"""Builds the programs of the benchmark, and runs them in turns."""

import argparse
import json
import os
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import asdict, dataclass
from functools import partial
from pathlib import Path

import plot
import report
from report import GO_PEERS, OURS, PEERS, Row
from scenarios import SCENARIOS

HERE = Path(__file__).resolve().parent
TARGET = Path(os.environ.get("CARGO_TARGET_DIR", HERE.parents[2] / "target")).resolve()
WORK = TARGET / "throughput"
OUR_PROGRAM, PEER_PROGRAM = TARGET / "release/examples/throughput", WORK / "peers"
OPENRAFT_PROGRAM = WORK / "release/openraft-peer"
SLOW_FSYNC = WORK / "slow_fsync.so"

SMALL = [(128, clients) for clients in (1, 64, 256, 1024, 4096)]
LARGE = [(16_384, 64), (1_000_000, 1), (1_000_000, 16)]
DISTANT = [(128, 1), (128, 256), (128, 4096), (16_384, 64), (1_000_000, 16)]
# For each round trip in milliseconds, the bytes of a command and the clients.
CASES = {0: SMALL + LARGE, 2: DISTANT, 40: DISTANT}

# An entry is encoded in 107 bytes, so the last one has 1 GiB.
STATES = [("plain", 0), ("plain", 1_000_000), ("plain", 4_000_000), ("frozen", 10_050_000)]


@dataclass(frozen=True)
class Setup:
    seconds: int
    systems: list[str]
    ours: Path


def run(program: Path, *arguments: object, proxy: bool = False) -> list[Row]:
    """Runs a program on fresh data, and returns its measurements."""
    words = [str(argument) for argument in arguments]
    print(" ", program.name, *words[:3], "through the proxy" if proxy else "", file=sys.stderr)
    # What the last program has left to the disk must not slow this one down.
    os.sync()
    with tempfile.TemporaryDirectory(dir=WORK) as folder:
        # Servers in processes of their own would not wait for each other's locks in glibc's allocator.
        environment = os.environ | {"MALLOC_ARENA_MAX": "64"} | ({"PROXY": "1"} if proxy else {})
        output = subprocess.check_output([program, folder, *words], env=environment)
    return [json.loads(line) for line in output.splitlines()]


def peers(setup: Setup) -> Iterator[Row]:
    programs = {OURS: (setup.ours, ["commands", "leader"]), "openraft": (OPENRAFT_PROGRAM, [])}
    programs |= {name: (PEER_PROGRAM, [name]) for name in GO_PEERS}
    for trip, cases in CASES.items():
        words = [f"{size}x{clients}" for size, clients in cases]
        with subprocess.Popen([PEER_PROGRAM, "proxy", str(trip)], stdin=subprocess.PIPE):
            for system in [OURS, *PEERS]:
                program, mode = programs[system]
                rows = run(program, *mode, setup.seconds, *words, proxy=trip > 0)
                for case, row in zip(cases, rows, strict=True):
                    yield row | {"case": [trip, *case], "system": system}


def calls(setup: Setup) -> Iterator[Row]:
    for row in run(setup.ours, "floor", setup.seconds):
        yield row | {"case": [f"the floor: a round trip and {row['syncs']} fsync"], "clients": 1}
    for kind, place in [("commands", "follower"), ("reads", "leader"), ("reads", "follower")]:
        rows = run(setup.ours, kind, place, setup.seconds, *(f"128x{clients}" for clients in report.CLIENTS))
        for clients, row in zip(report.CLIENTS, rows, strict=True):
            yield row | {"case": [f"{kind} at a {place}"], "clients": clients}


def states(setup: Setup) -> Iterator[Row]:
    for state in STATES:
        yield run(setup.ours, *state, 3)[0] | {"case": state}


def memory(setup: Setup) -> Iterator[Row]:
    for state in STATES[1:3]:
        yield run(setup.ours, *state, 1)[0] | {"case": state}


def join(setup: Setup) -> Iterator[Row]:
    for megabytes in (100, 1074):
        yield run(setup.ours, "join", megabytes)[0] | {"case": [megabytes]}


def run_scenario(setup: Setup, system: str, name: str) -> Row:
    scenario = asdict(SCENARIOS[name]) | {"ports": 26600 + 10 * list(SCENARIOS).index(name)}
    program, mode = (setup.ours, []) if system == OURS else (PEER_PROGRAM, [system])
    environment = os.environ | ({"LD_PRELOAD": str(SLOW_FSYNC)} if system == OURS else {})
    with tempfile.TemporaryDirectory(dir=WORK) as folder:
        output = subprocess.check_output([program, folder, *mode, "slow", json.dumps(scenario)], env=environment)
    healthy, faulty = map(json.loads, output.splitlines())
    return {"case": [name], "system": system, "healthy": healthy, "faulty": faulty}


def slow(setup: Setup) -> Iterator[Row]:
    if sys.platform != "linux":
        raise OSError("the part `slow` needs Linux")
    subprocess.check_call(["cc", "-shared", "-fPIC", "-o", SLOW_FSYNC, HERE / "slow_fsync.c"])
    # The scenarios mostly sleep, so they can run side by side.
    with ThreadPoolExecutor(len(SCENARIOS)) as pool:
        for system in setup.systems:
            print(" ", system, file=sys.stderr)
            yield from pool.map(partial(run_scenario, setup, system), SCENARIOS)


PARTS = {
    "peers": (peers, report.peers),
    "calls": (calls, report.calls),
    "states": (states, report.states),
    "memory": (memory, report.memory),
    "join": (join, report.join),
    "slow": (slow, report.slow),
}


def measure(part: str, rounds: int, setup: Setup) -> None:
    one_round, table = PARTS[part]
    rows: list[Row] = []
    for number in range(1, rounds + 1):
        print(f"{part}: round {number} of {rounds}", file=sys.stderr)
        rows += one_round(setup)
    stored = WORK / f"{part}.json"
    if part == "slow" and stored.exists():
        rows += [row for row in json.loads(stored.read_text()) if row["system"] not in setup.systems]
    stored.write_text(json.dumps(rows))
    print(report.markdown(table(rows)), end="\n\n", flush=True)
    if part == "states":
        (WORK / "latency.svg").write_text(plot.latency(rows))


def main() -> None:
    parser = argparse.ArgumentParser(description="Measures checked-raft beside openraft, dragonboat and hashicorp/raft.")
    parser.add_argument("rounds", nargs="?", type=int, default=3, help="default: 3")
    parser.add_argument("seconds", nargs="?", type=int, default=3, help="for each rate; default: 3")
    parser.add_argument("--only", nargs="+", choices=PARTS, default=PARTS, metavar="PART", help=", ".join(PARTS))
    parser.add_argument("--library", choices=[OURS, *GO_PEERS], help="with `--only slow`: keep the others' last results")
    parser.add_argument("--binary", type=Path, help="a prebuilt examples/throughput")
    options = parser.parse_args()
    if min(options.rounds, options.seconds) < 1:
        parser.error("rounds and seconds must be at least 1")
    if options.library and options.only != ["slow"]:
        parser.error("--library needs --only slow")
    systems = [options.library] if options.library else [OURS, *GO_PEERS]
    setup = Setup(options.seconds, systems, (options.binary or OUR_PROGRAM).resolve())
    try:
        WORK.mkdir(parents=True, exist_ok=True)
        if systems != [OURS]:
            subprocess.check_call(["go", "build", "-o", PEER_PROGRAM, "."], cwd=HERE / "peers")
        build = ["cargo", "build", "--locked", "--release", "--target-dir"]
        if "peers" in options.only:
            subprocess.check_call([*build, WORK], cwd=HERE / "openraft")
        if OURS in systems and not options.binary:
            subprocess.check_call([*build, TARGET, "--example", "throughput"], cwd=HERE)
        for part in options.only:
            measure(part, options.rounds, setup)
    except (OSError, subprocess.CalledProcessError) as error:
        sys.exit(f"the benchmark has failed: {error}")
    print(f"All measurements and the plot are in {WORK}.", file=sys.stderr)
