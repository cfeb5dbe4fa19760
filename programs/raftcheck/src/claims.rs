//! What is proved of raft-core, what is tested, and what is trusted: the last lines of the first command.

pub(crate) const PROVED: &str = "Proved at any size: the algorithm of raft-core has the five properties of \
    Figure 3 and linearizable reads, and acknowledged writes survive crashes. \
    The proof is about a model in Lean, and `raftcheck prove` checks it.";

pub(crate) const TESTED: &str = "Tested, not proved: that the Rust equals that model, on 22 million steps \
    (`raftgate compare --all`); and that the host keeps what the proof assumes of it (specs/host.md).";

pub(crate) const TRUSTED: &str = "Trusted: that messages are not forged, and a disk keeps what it has synced; \
    Lean, the compilers and this checker.";
