#!/usr/bin/env bash
# Write latency while a follower that was down receives a snapshot.
#
#   impl/kv/benchmark/snapshot.sh [SIZE] [DURATION]      for example 500MB 20s, which are the defaults
#
# One of three servers on this machine is killed, and the others are filled with SIZE of 1,000-byte values.
# 16 clients write for DURATION, then again while that follower starts and is sent the state. Needs jq, and
# what cluster.sh says.
source "$(dirname "$(realpath "$0")")/cluster.sh"

size=${1:-500MB}
duration=${2:-20s}

load() {
    echo "-- $1"
    "$programs/raftctl" bench --value-size 1000 --clients 16 --warm-up 1s --duration "$duration"
}

start_cluster
leader=$("$programs/raftctl" status --json - 2>/dev/null | jq .leader)
away=$((leader % 3 + 1))
# Before the fill, because a leader retains the log for a follower that lacks only a part of the state.
kill -KILL "${servers[$away]}"
wait "${servers[$away]}" 2>/dev/null || true
fill "$size" 64
load "server $away is down"
start_server "$away"
load "server $away is sent a snapshot"
grep -hE "sending a snapshot|snapshot transfer" "$data"/*.log ||
    { echo "server $away was sent no snapshot, so nothing was measured; use a larger SIZE" >&2 && exit 1; }
