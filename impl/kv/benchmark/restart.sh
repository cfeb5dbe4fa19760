#!/usr/bin/env bash
# How long writes wait in a rolling restart that trusts /readyz, and how long the starts take.
#
#   impl/kv/benchmark/restart.sh [SIZE] [VALUE-SIZE] [ROUNDS]      for example 1GB 1000 3, which are the defaults
#
# Three servers on this machine are filled with SIZE. Right after that, 16 clients write. In each round every
# server gets SIGTERM and is started again, as soon as the one before is ready. Needs Python 3.15, and
# what cluster.sh says.
source "$(dirname "$(realpath "$0")")/cluster.sh"

size=${1:-1GB}
value_size=${2:-1000}
rounds=${3:-3}

now() { date +%s%3N; }

fill "$size" 1 "$value_size"
for number in 1 2 3; do await_ready "$number"; done
echo "three servers with $size in values of $value_size bytes, on $(nproc) cores"
coproc writers { impl/kv/benchmark/writers.py "$RAFTCTL_SERVERS" 16 256; }
read -r -u "${writers[0]}"
for round in $(seq "$rounds"); do
    starts=""
    for number in 1 2 3; do
        kill -TERM "${servers[$number]}"
        wait "${servers[$number]}"
        began=$(now)
        start_server "$number"
        await_ready "$number"
        starts+=" $(($(now) - began))"
    done
    echo >&"${writers[1]}"
    read -r -u "${writers[0]}" waits
    echo "round $round: $waits; ready after$starts ms"
done
