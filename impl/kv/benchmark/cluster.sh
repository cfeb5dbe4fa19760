# Three servers on this machine, for the benchmarks that source this file. Data is kept in a temporary
# directory, which has to be on a disk. Builds raftd and raftctl as for a package, or uses those in the
# directory that PROGRAMS names. Needs curl.
set -euo pipefail
cd "$(dirname "$(realpath "${BASH_SOURCE[0]}")")/../../.."

programs=${PROGRAMS:-}
if [ -z "$programs" ]; then
    cargo build --quiet --locked --profile dist --package raft-kv
    programs=target/dist
fi
data=$(mktemp -d "${TMPDIR:-/var/tmp}/raft-bench.XXXXXX")
declare -A servers=()

# kill_servers: ends all servers with SIGKILL.
kill_servers() {
    for server in "${servers[@]}"; do kill -KILL "$server" 2>/dev/null || true; done
    for server in "${servers[@]}"; do wait "$server" 2>/dev/null || true; done
    servers=()
}
trap 'kill_servers; rm -rf "$data"' EXIT

# start_server NUMBER
start_server() {
    "$programs/raftd" run --config "$data/node-$1.toml" 2>>"$data/$1.log" &
    servers[$1]=$!
}

# await_ready NUMBER
await_ready() {
    until curl --silent --fail --output /dev/null "http://127.0.0.1:1730$1/readyz"; do
        kill -0 "${servers[$1]}" 2>/dev/null || { tail -n 3 "$data/$1.log" >&2 && exit 1; }
        sleep 0.01
    done
}

# start_cluster: starts all servers, and waits until they are ready.
start_cluster() {
    "$programs/raftd" dev --data "$data" --client-port 17101 --peer-port 17201 --health-port 17301 \
        --configure-only >/dev/null
    for number in 1 2 3; do start_server "$number"; done
    for number in 1 2 3; do await_ready "$number"; done
}

# fill SIZE CLIENTS [VALUE-SIZE]: starts the cluster unless it runs, and writes values, of 1,000 bytes by default.
fill() {
    ((${#servers[@]})) || start_cluster
    "$programs/raftctl" bench --fill "$1" --value-size "${3:-1000}" --clients "$2" --duration 1s >/dev/null 2>&1
}

# Not the ports of a `raftd dev` that somebody may have running.
export RAFTCTL_SERVERS=http://127.0.0.1:17101,http://127.0.0.1:17102,http://127.0.0.1:17103
