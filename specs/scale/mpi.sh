#!/usr/bin/env bash
# Explores a configuration with one process, and with two of MPI. Fails unless the counts and the hash are the same.
#
#   specs/scale/mpi.sh RAFTCHECK [CONFIG]      RAFTCHECK was built with --features mpi
set -euo pipefail
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
check=("$1" check "${2:-figure-8-3}" --network any --threads 1)
# CI containers often run as root.
export OMPI_ALLOW_RUN_AS_ROOT=1 OMPI_ALLOW_RUN_AS_ROOT_CONFIRM=1

"${check[@]}" --json "$work/one.json" >/dev/null
mpirun -n 2 --oversubscribe "${check[@]}" --json "$work/two.json" >/dev/null
if mpirun -n 2 --oversubscribe "${check[@]}" --transitions "$work/transitions" &>/dev/null; then
    echo "--transitions has to be refused: no process knows all of them" >&2
    exit 1
fi
python3 - "$work"/{one,two}.json <<'END'
import json, sys

one, two = (json.load(open(path))["configs"][0] for path in sys.argv[1:])
for field in ("verdict", "states_hash", "distinct_states", "transitions", "local_transitions"):
    print(f"{field}: {one[field]} and {two[field]}")
    if one[field] != two[field]:
        sys.exit("they differ")
for field in ("seconds", "peak_bytes"):
    print(f"{field} of two processes: {two[field] / one[field]:.2f} of one")
END
