#!/usr/bin/env python3
"""Lets a released raftd write the data directories that the tests of later releases open.

    release/make_data.py PROGRAMS release/data/COMMIT.tar.gz

The archive has the data of three servers that were killed, and in expected.json what that release answered.
"""

import json
import subprocess
import sys

from cluster import FOUNDERS, Cluster, in_session, wait_for


def write(cluster, stage, keys, sessions):
    """Uses every kind of command."""
    names = [f"{stage}-{number}" for number in range(8)]
    keys += names
    for key in names[1:]:
        cluster.done("PUT", f"/v1/kv/{key}", f"value of {key}")
    cluster.done("POST", f"/v1/kv/{names[0]}/cas", "was absent", {"If-None-Match": "*"})
    cluster.done("DELETE", f"/v1/kv/{names[1]}")
    client = cluster.done("POST", "/v1/sessions")["client"]
    answer = cluster.done("POST", f"/v1/kv/{names[2]}/append", ", once", in_session(client, 3))
    sessions.append({"client": client, "serial": 3, "key": names[2], "answer": answer})


def change_files_and_send_a_snapshot(cluster, programs):
    cluster.stop(3)
    for _ in range(9):
        cluster.done("PUT", "/v1/kv/large", bytes(1 << 20))
    cluster.done("DELETE", "/v1/kv/large")
    # A leader keeps its entries for an absent server. So the follower compacts its log, and leads next.
    leader, follower = (1, 2) if cluster.settle() == 1 else (2, 1)
    cluster.snapshot(follower)
    cluster.stop(leader)
    cluster.start(programs, 3)
    cluster.settle()
    cluster.start(programs, leader)
    assert cluster.status(3)["snapshot_index"] and (cluster.folder / f"node-{follower}/log-b").stat().st_size


def overwrite_an_entry(cluster, programs):
    leader = cluster.settle()
    others, last = set(FOUNDERS) - {leader}, cluster.status(leader)["last_index"]
    cluster.stop(*others)
    cluster.ask(leader, "PUT", "/v1/kv/overwritten", "never committed", timeout=1)
    assert cluster.status(leader)["last_index"] > last
    cluster.stop(leader)
    cluster.start(programs, *others)
    cluster.settle()
    cluster.start(programs, leader)


def join_and_leave(cluster, programs):
    """Returns the servers that were removed: none in a release whose members do not change."""
    if cluster.request("POST", "/v1/members/4", cluster.new_member(4)).status == 404:
        return []
    cluster.start(programs, 4)
    wait_for("the promotion", lambda: cluster.request("POST", "/v1/members/4/promote").status == 200)
    cluster.done("DELETE", "/v1/members/4")
    cluster.stop(4)
    return [4]


def read(cluster, key):
    status, headers, body = cluster.request("GET", f"/v1/kv/{key}")
    return None if status == 404 else [int(headers["ETag"].strip('"')), body.decode()]


def main(programs, archive):
    keys, sessions = ["large", "overwritten"], []
    with Cluster() as cluster:
        cluster.start(programs, *FOUNDERS)
        write(cluster, "in-snapshot", keys, sessions)
        removed = join_and_leave(cluster, programs)
        change_files_and_send_a_snapshot(cluster, programs)
        write(cluster, "in-log", keys, sessions)
        overwrite_an_entry(cluster, programs)
        if removed:
            cluster.done("POST", "/v1/members/5", cluster.new_member(5))
        write(cluster, "last", keys, sessions)
        status = cluster.status(cluster.settle())
        expected = {
            "keys": {key: read(cluster, key) for key in keys},
            "sessions": sessions,
            "term": status["term"],
            "joined": {it["id"]: it["peer_address"] for it in status["members"] if it["id"] not in FOUNDERS},
            "removed": removed,
        }
        cluster.stop(*FOUNDERS)
        (cluster.folder / "expected.json").write_text(json.dumps(expected, indent=1))
        files = ["expected.json", *(f"node-{server}" for server in FOUNDERS)]
        subprocess.run(["tar", "czf", archive, "--exclude=spare", "-C", cluster.folder, *files], check=True)


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    main(*sys.argv[1:])
