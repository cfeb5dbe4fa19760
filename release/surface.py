#!/usr/bin/env python3
"""Lists what scripts and clients can rely on, one fact in a line, and names what a release had and is gone.

    release/surface.py check PROGRAMS            compares with release/surface.txt
    release/surface.py list PROGRAMS SOURCES     prints the facts of a release

PROGRAMS is a folder with the four programs. Metrics and keys are read from the pages that the code generates.
"""

import json
import os
import pathlib
import re
import shlex
import subprocess
import sys

from cluster import FOUNDERS, Cluster, in_session, wait_for

HERE = pathlib.Path(__file__).resolve().parent
PROGRAMS = ("raftcheck", "raftgate", "raftd", "raftctl")
HEADERS = ("ETag", "Location", "Retry-After")
os.environ["DRIVER"] = shlex.join(["python3", "-B", str(HERE.parent / "other-rafts/languages/python/example/driver.py")])

# Their exit codes count, and the fields of the JSON that they print. They run in the folder of a cluster.
CALLS = """\
raftcheck check election-2 --json -
raftcheck check no-such-configuration
raftcheck ask split-vote --json -
raftcheck check --terms 1 --commands 0 --driver $DRIVER --json -
raftcheck hunt $FORGETFUL --first --time 5m --seed 1 --threads 1 --shard 1/1 --json -
raftcheck steps votes --entries 2 --terms 2 --json -
raftgate simulate --seeds 1 --json -
raftgate validate no-such-file
raftd config check node-1.toml
raftd run --config no-such-file
raftd init --config node-1.toml
raftd run --config node-1.toml
raftctl put key value
raftctl get key
raftctl get no-such-key
raftctl cas key value --absent
raftctl member remove 0
raftctl verify --json -
raftctl status --json -"""


def run(programs, words, folder=None):
    command = [programs / words[0], *words[1:]]
    return subprocess.run(command, cwd=folder, capture_output=True, text=True, timeout=120, check=False)


def commands(programs, words):
    """Yields a command, its options and their values, and the same for the commands below it."""
    text, name = run(programs, [*words, "-h"]).stdout, " ".join(words)
    yield f"command {name}"
    for short, option, rest in re.findall(r"^  (?:(-\w), |    )(--[\w-]+)(.*(?:\n {8}.*)*)", text, re.MULTILINE):
        value = " VALUE" if rest.startswith(" <") else ""
        yield from (f"option {name} {it}{value}" for it in (short, option) if it)
        for values in re.findall(r"\[possible values: (.*?)]", " ".join(rest.split())):
            yield from (f"option {name} {option} {it}" for it in values.split(", "))
    below = "".join(re.findall(r"\nCommands.*:((?:\n.+)*)", text))
    for word in re.findall(r"\n  (?!help )(\S+)", below):
        yield from commands(programs, [*words, word])


def fields(value, path):
    """Yields the path of each field in JSON, and its type unless it is null."""
    yield path
    if isinstance(value, dict):
        for key, inner in value.items():
            yield from fields(inner, f"{path}.{'VERSION' if path.endswith('.versions') else key}")
    elif isinstance(value, list):
        for inner in value:
            yield from fields(inner, f"{path}[]")
    elif value is not None:
        yield f"{path}: " + {bool: "boolean", str: "text"}.get(type(value), "number")


def write_forgetful_raft(folder):
    """Writes the Raft in Python without the write of its vote, so that a hunt has a finding to show."""
    for name in ("driver.py", "raft.py"):
        text = (HERE.parent / "other-rafts/languages/python/example" / name).read_text()
        pathlib.Path(folder, name).write_text(re.sub(".*before the vote leaves", "", text))
    os.environ["FORGETFUL"] = "python3 -B driver.py"


def calls(programs, cluster):
    write_forgetful_raft(cluster.folder)
    servers = ["--servers", ",".join(f"http://{cluster.client(server)}" for server in FOUNDERS)]
    wait_for("a good status", lambda: run(programs, ["raftctl", "status", *servers]).returncode == 0)
    for call in CALLS.splitlines():
        result = run(programs, call.split() + (servers if call.startswith("raftctl") else []), cluster.folder)
        yield f"exit {call}: {result.returncode}"
        if "--json" in call and result.stdout:
            yield from fields(json.loads(result.stdout), f"field {call.split(' --')[0]} $")


def answers(programs, cluster):
    """Asks for every route. Yields a name for each request, and the answer."""
    leader = cluster.settle()
    follower = leader % len(FOUNDERS) + 1

    def ask(line, body=None, headers=None, server=leader, **parts):
        method, path, *_ = line.format(**parts).split()
        return line, cluster.ask(server, method, path, body, headers)

    yield from (ask(f"GET {path}") for path in ("/v1/status", "/livez", "/readyz", "/healthz", "/metrics"))
    yield ask("PUT /v1/kv/a", "value")
    yield ask("GET /v1/kv/a")
    yield ask("GET /v1/kv/a (at a follower)", server=follower)
    yield ask("POST /v1/kv/a/append", "more")
    yield ask("POST /v1/kv/a/cas (conflict)", "value", {"If-Match": '"1"'})
    yield ask("DELETE /v1/kv/a")
    yield ask("GET /v1/kv/a (absent)")
    yield ask("POST /v1/kv/a/cas", "value", {"If-None-Match": "*"})
    yield ask("POST /v1/sessions")
    yield ask("PUT /v1/kv/a (unknown session)", "value", in_session(999, 1))
    yield ask("POST /v1/snapshot")
    wait_for("a snapshot", lambda: ask("GET /v1/snapshot")[1].status == 200)
    yield (snapshot := ask("GET /v1/snapshot"))
    yield ask("GET /v1/snapshot/{name}/0", name=json.loads(snapshot[1].body)["name"])
    yield ask("POST /v1/verify")
    yield ask("POST /v1/drain", server=follower)
    yield ask("DELETE /v1/drain", server=follower)
    yield ask("POST /v1/members/4", cluster.new_member(4))
    yield ask("POST /v1/members/4/promote (not started)")
    yield ask("POST /v1/members/4/replace/{old} (not started)", old=follower)
    cluster.start(programs, 4)
    wait_for("the promotion", lambda: ask("POST /v1/members/4/promote")[1].status == 200)
    yield ask("POST /v1/members/4/promote")
    yield ask("DELETE /v1/members/4")
    yield ask("POST /v1/transfer/{id}", id=follower)
    cluster.stop(4)
    yield ask("POST /v1/transfer", server=cluster.settle())


def routes(programs, cluster):
    for name, (status, headers, body) in answers(programs, cluster):
        yield f"route {name}: {status}"
        yield from (f"header {name}: {it}" for it in HEADERS if it in headers)
        if "json" in headers.get("Content-Type", ""):
            yield from fields(answer := json.loads(body), f"field {name} $")
            yield from (f"{it} {name}: {answer[it]}" for it in ("error", "outcome") if it in answer)


def schema(node, path):
    """Yields the properties and the constants of a JSON schema."""
    yield from (f"{path} = {it}" for it in [*node.get("enum", []), node.get("const")] if it is not None)
    for name, inner in (node.get("properties", {}) | node.get("$defs", {})).items():
        yield f"{path}.{name}"
        yield from schema(inner, f"{path}.{name}") if isinstance(inner, dict) else []
    for inner in node.get("oneOf", []) + node.get("anyOf", []):
        yield from schema(inner, path)


def declared(sources):
    pages = [sources / "impl/kv/METRICS.md", sources / "impl/checked-raft/METRICS.md"]
    metrics = "".join(page.read_text() for page in pages if page.exists())
    for name, kind, labels in re.findall(r"\n\| `(\w+)` \| (\w+) \|.*?\|(.*?)\|", metrics):
        yield f"metric {name}: {kind}"
        yield from (f"label {name} {it}" for it in re.findall(r"\w+", labels))
    for section in (sources / "impl/kv/CONFIGURATION.md").read_text().split("\n## ")[1:]:
        table = "".join(re.findall(r"^`(.*)`", section))
        yield from (f"key {table}{it}" for it in re.findall(r"\n\| `(\w+)`", section))
    yield from schema(json.loads((sources / "specs/results.schema.json").read_text()), "schema results")
    for folder in ("configs", "scenarios"):
        yield from (f"name in {folder}: {it.stem}" for it in (sources / "specs" / folder).glob("*.toml"))
    own = re.findall(r'name = "(.*)"\nversion = .*\n(?!source)', (sources / "Cargo.lock").read_text())
    yield from (f"package {it}" for it in own)


def surface(programs, sources):
    programs = pathlib.Path(programs).resolve()
    facts = {fact for program in PROGRAMS for fact in commands(programs, [program])}
    # A leader has to stay in office on a busy machine too.
    with Cluster('[timing]\nelection_min = "1s"\nelection_max = "1500ms"\n') as cluster:
        cluster.start(programs, *FOUNDERS)
        return facts.union(declared(pathlib.Path(sources)), calls(programs, cluster), routes(programs, cluster))


def check(programs):
    today, released = surface(programs, HERE.parent), (HERE / "surface.txt").read_text().splitlines()
    assert released, "release/surface.txt is empty"
    if gone := [f"gone since the last release: {fact}" for fact in released if fact not in today]:
        sys.exit("\n".join(gone))
    print(f"all {len(released)} facts of the last release are kept")


if __name__ == "__main__":
    match sys.argv[1:]:
        case ["check", programs]:
            check(programs)
        case ["list", programs, sources]:
            for fact in sorted(surface(programs, sources)):
                print(fact)
        case _:
            sys.exit(__doc__)
