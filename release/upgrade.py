#!/usr/bin/env python3
"""Upgrades three servers under load. OLD and NEW are folders with raftd and raftctl.

    release/upgrade.py rolling OLD NEW [ROUNDS]    one by one, with a rollback and a kill -9 in each round
    release/upgrade.py killed OLD NEW [ROUNDS]     all at once, killed among writes, snapshots and changes of files

It fails if an acknowledged write is lost or applied twice, or if the states of the servers differ.
"""

import collections
import concurrent.futures
import contextlib
import os
import random
import signal
import statistics
import subprocess
import sys
import time

from cluster import FOUNDERS, Cluster, in_session

WRITERS = 4
FREQUENT_SNAPSHOTS = "[snapshots]\nlog_mib = 1\n"

# How much longer than in a restart writes may wait in an upgrade, in seconds. It is less than an election takes.
NOISE = 0.1


@contextlib.contextmanager
def load(cluster, ballast):
    """Appends numbers in sessions, and checks them at the end. Yields the list of the times that writes take.

    After each number, a value of `ballast` bytes fills the log.
    """
    waits, running = [], True

    def timed(*request):
        began = time.monotonic()
        cluster.done(*request)
        waits.append(time.monotonic() - began)

    def write(key):
        client, serial = cluster.done("POST", "/v1/sessions")["client"], 0
        while running:
            serial += 1
            timed("POST", f"/v1/kv/{key}/append", f"{serial};", in_session(client, serial))
            timed("PUT", f"/v1/kv/{key}-{serial % 8}", bytes(ballast))
            time.sleep(0.02)
        found = cluster.request("GET", f"/v1/kv/{key}").body.decode()
        assert found == "".join(f"{it + 1};" for it in range(serial)), f"a write to {key} is lost or doubled"

    with concurrent.futures.ThreadPoolExecutor(WRITERS) as pool:
        writers = pool.map(write, range(WRITERS))
        try:
            yield waits
        finally:
            running = False
        list(writers)


def verify(cluster, programs):
    cluster.settle()
    time.sleep(0.5)
    servers = ",".join(f"http://{cluster.client(server)}" for server in FOUNDERS)
    command = [os.path.join(programs, "raftctl"), "--servers", servers, "verify"]
    result = subprocess.run(command, capture_output=True, text=True, check=False)
    assert result.returncode == 0, result.stdout + result.stderr


def restart(cluster, waits, server, programs, by):
    """Returns the longest time that a write has taken meanwhile."""
    first = len(waits)
    cluster.stop(server, by=by)
    cluster.start(programs, server)
    cluster.settle()
    time.sleep(0.5)
    return max(waits[first:])


def rolling(old, new, rounds):
    longest = collections.defaultdict(list)
    with Cluster(FREQUENT_SNAPSHOTS) as cluster:
        cluster.start(old, *FOUNDERS)
        cluster.settle()
        runs = dict.fromkeys(FOUNDERS, old)
        passes = [("restart, old", old), ("upgrade", new), ("rollback", old)]
        last = [("upgrade", new), ("restart, new", new)]
        with load(cluster, ballast=4 << 10) as waits:
            for name, programs in passes * rounds + last:
                order, times = random.sample(FOUNDERS, len(FOUNDERS)), []
                kill_after = random.choice(order[:-1])
                for server in order:
                    runs[server] = programs
                    times.append(restart(cluster, waits, server, programs, signal.SIGTERM))
                    if server == kill_after:
                        leader = cluster.settle()
                        wait = restart(cluster, waits, leader, runs[leader], signal.SIGKILL)
                        longest[f"kill -9 of the leader in {name}"].append(wait)
                longest[name].append(max(times))
        verify(cluster, new)
    print(f"{len(waits)} writes, none lost or doubled. The longest wait of a round:")
    median = {name: statistics.median(times) for name, times in longest.items()}
    for name, times in sorted(longest.items()):
        print(f"{name:38} median {median[name] * 1000:4.0f} ms, at most {max(times) * 1000:4.0f} ms")
    assert max(median["upgrade"], median["rollback"]) <= median["restart, old"] + NOISE, "writes wait longer"


def killed(old, new, rounds):
    for number in range(rounds):
        with Cluster(FREQUENT_SNAPSHOTS) as cluster:
            cluster.start(old, *FOUNDERS)
            cluster.settle()
            with load(cluster, ballast=256 << 10) as waits:
                # This server needs a snapshot, and may be receiving it at the end.
                cluster.stop(3)
                time.sleep(random.uniform(0.5, 1.5))
                cluster.start(old, 3)
                time.sleep(random.uniform(0, 0.5))
                cluster.stop(*FOUNDERS)
                cluster.start(new, *FOUNDERS)
            verify(cluster, new)
        print(f"round {number + 1}: {len(waits)} writes, none lost or doubled")


if __name__ == "__main__":
    match sys.argv[1:]:
        case ["rolling" | "killed" as how, old, new, *rounds] if all(map(str.isdecimal, rounds)):
            (rolling if how == "rolling" else killed)(old, new, int(rounds[0]) if rounds else 10)
        case _:
            sys.exit(__doc__)
