//! What is proved of raft-core, what is tested, and what is trusted: the first command prints these before its verdict.

pub(crate) const PROVED: &str = "Proved at any size: raft-core's algorithm satisfies the five safety properties of \
    the Raft paper's Figure 3, reads are linearizable, and acknowledged writes survive crashes. The proof is \
    about a Lean model; `raftcheck prove` checks it.";

pub(crate) const TESTED: &str = "Tested, not proved: that the Rust code matches that model, on 22 million steps \
    (`raftgate compare --all`); and that storage and networking meet the proof's assumptions (specs/host.md).";

pub(crate) const TRUSTED: &str = "Trusted: that messages are not forged and fsync is durable; Lean, the compilers \
    and this checker.";
