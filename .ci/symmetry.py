#!/usr/bin/env python3
"""Shows that raft-core cannot tell ids apart, so that a search need not repeat its steps under renamings.

    .ci/symmetry.py             the record is of these sources, and they compile with opaque ids
    .ci/symmetry.py --record    after an edit of raft-core: runs all checks of symmetry, and writes the record
    .ci/symmetry.py --edits     the compiler refuses the known ways to tell ids apart

specs/searches.md, "Symmetry", has the argument.
"""

import functools
import json
import subprocess
import sys
import tempfile
from pathlib import Path

type Sources = dict[str, str]

ROOT = Path(__file__).resolve().parent.parent
RECORD = ROOT / "model/checker/src/cluster/symmetry_check/recorded_core.txt"

# All that the checker calls. The compiler looks only at code that this function can reach.
MAIN = """
mod opaque;
fn main() {
    fn any<T>() -> T { unreachable!() }
    step(&Paper, any(), any(), any());
    Node::restart(&Paper, any(), any(), any());
    Config::new(any(), any(), any(), any());
    Variant::is_quorum(any(), any(), any(), |_| true);
    Variant::inputs(any(), any());
}
"""

# Conditions under which a candidate would count a vote of another term. The first is the only symmetric one.
EDITS = [
    "self.node.voted_for == Some(voter)",
    "(self.node.id(), voter) == (NodeId(2), NodeId(5))",
    "voter.0 == 3",
    "voter > self.node.id()",
    "self.node.membership.voters.first() == Some(&voter)",
    "{ let mut last = None; self.node.peers().for_each(|it| last = Some(it)); last == Some(voter) }",
    "format!(\"{:?}\", self.node.role).contains('5')",
    "std::hash::BuildHasher::hash_one(&std::hash::RandomState::new(), voter) % 2 == 0",
]


def sources() -> Sources:
    return {file.name: file.read_text(encoding="utf-8") for file in sorted((ROOT / "model/core/src").glob("*.rs"))}


def digest(core: Sources) -> str:
    """Returns what `record.rs` computes from the linked raft-core."""
    fnv = 0x6C62272E07BB014262B821756295C58D
    for byte in "".join(f"{name}\0{text}\0" for name, text in core.items()).encode():
        fnv = (fnv ^ byte) * (2**88 + 0x13B) % 2**128
    return f"{fnv:032x}"


def replaced(core: Sources, name: str, old: str, new: str) -> Sources:
    if core[name].count(old) != 1:
        sys.exit(f"model/core/src/{name} does not have `{old}` exactly once. Adapt .ci/symmetry.py to it.")
    return core | {name: core[name].replace(old, new)}


def with_opaque_ids(core: Sources) -> Sources:
    core = {name: text.replace("std::collections::", "crate::opaque::") for name, text in core.items()}
    for name, old, new in [
        ("types.rs", "pub struct NodeId(pub u64);", "struct Unused(u64);\npub use crate::opaque::NodeId;"),
        ("types.rs", "impl fmt::Display for NodeId", "impl fmt::Display for Unused"),
        ("node.rs", "impl Iterator<Item = NodeId> + '_", "crate::opaque::Unordered<NodeId>"),
        ("quorum.rs", "impl IntoIterator<Item = Index>", "crate::opaque::Unordered<Index>"),
        ("quorum.rs", "match_indexes.into_iter().collect()", "match_indexes.into_sorted()"),
    ]:
        core = replaced(core, name, old, new)
    return core | {
        "broadcast.rs": core["broadcast.rs"] + "use crate::opaque::TrustedLoop as _;\n",
        "lib.rs": core["lib.rs"] + MAIN,
        "opaque.rs": (ROOT / "specs/opaque-ids/opaque.rs").read_text(encoding="utf-8"),
    }


@functools.cache
def serde_flags() -> list[str]:
    """Returns the flags with which rustc finds the serde that the workspace has built."""
    build = ["cargo", "build", "--quiet", "--locked", "--message-format=json", "-pworkspace-hack", "-pchecked-raft-core"]
    output = subprocess.run(build, cwd=ROOT, check=True, stdout=subprocess.PIPE, text=True).stdout
    messages = map(json.loads, output.splitlines())
    built = [(it["target"]["name"], it["filenames"]) for it in messages if it["reason"] == "compiler-artifact"]
    folders = {Path(file).parent for _, files in built for file in files}
    return [f"-Ldependency={it}" for it in folders] + [f"--extern=serde={it}" for it in dict(built)["serde"]]


def errors(core: Sources) -> str | None:
    """Compiles raft-core with opaque ids, and returns the compiler's errors, if it fails."""
    with tempfile.TemporaryDirectory() as folder:
        for name, text in with_opaque_ids(core).items():
            Path(folder, name).write_text(text, encoding="utf-8")
        rustc = ["rustc", "--edition=2024", "-Awarnings", "--emit=llvm-bc", f"--out-dir={folder}", *serde_flags()]
        result = subprocess.run([*rustc, f"{folder}/lib.rs"], cwd=ROOT, capture_output=True, text=True, check=False)
        return result.stderr.replace(folder, "model/core/src") if result.returncode else None


def require_opaque(core: Sources) -> None:
    if found := errors(core):
        sys.exit(
            f"{found}\nraft-core does not compile with opaque ids. If it lacks only an operation that reveals no order, "
            f"add that to specs/opaque-ids/opaque.rs. If it has to tell ids apart, empty {RECORD.relative_to(ROOT)}."
        )


def check() -> None:
    recorded = RECORD.read_text().split()
    if not recorded:
        print("No raft-core is recorded, so every search repeats its steps under the renamings.")
    elif recorded != [digest(sources())]:
        sys.exit("raft-core has changed since its symmetry was recorded. Run `.ci/symmetry.py --record`.")
    else:
        require_opaque(sources())
        print("The recorded raft-core compiles with opaque ids.")


def record() -> None:
    core = sources()
    require_opaque(core)
    for command in [
        "cargo test-crate checked-raft-core purity::",
        "cargo run --locked -- check --require-symmetry",
    ]:
        if subprocess.run(command.split(), cwd=ROOT, check=False).returncode:
            sys.exit(f"`{command}` has failed, so nothing is recorded.")
    RECORD.write_text(digest(core) + "\n")


def try_edits() -> None:
    guard = "Term, reply.term == self.node.current_term"
    for edit in EDITS:
        is_refused = errors(replaced(sources(), "election.rs", guard, f"{guard} || {edit}")) is not None
        print(f"{'refused ' if is_refused else 'accepted'}  {edit}")
        if is_refused == (edit == EDITS[0]):
            sys.exit("That is wrong: the first edit is symmetric, and no other is.")


if __name__ == "__main__":
    match sys.argv[1:]:
        case []:
            check()
        case ["--record"]:
            record()
        case ["--edits"]:
            try_edits()
        case _:
            sys.exit(__doc__)
