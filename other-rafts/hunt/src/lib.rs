//! A coverage-guided fuzzer for any Raft with a [driver](raft_driver). Call [`hunt()`]; `docs/hunt.md` is the manual.
//!
//! A real bug often needs five servers or four terms to lose data, which is beyond any exhaustive search. But its root
//! cause is one wrong step, which occurs early. So a hunt checks every step against the *obligations*, the rules that
//! Raft's safety proof rests on. After a violation, it searches for the resulting *damage*, such as a lost commit.
//!
//! # The life of a run
//!
//! 1. **`fuzzer`** starts the drivers, calibrates (finds out which features they support), and starts one worker per thread.
//! 2. **`generator`** picks a *profile*: a cluster topology and a set of enabled features, with a corpus of its own. It
//!    takes a saved cluster from that corpus as the seed, draws fault rates, and plays a scenario. It makes the
//!    random choices: which message arrives, which server crashes, which write fails.
//! 3. **`cluster`** executes each step. It simulates the network and the clocks, and can be cloned to fork a run.
//! 4. **`fuzz_target`** gives the input to the real server. It returns the messages sent and a *view*: the server's state in
//!    the terms of the paper. After a fork, it restores the server by replaying its inputs.
//! 5. **`safety_oracle`** checks the step against the run's history. A violation is a [`Breach`].
//! 6. **`coverage`** computes signatures of the step and the state. If one is new or rare, the cluster joins the corpus.
//! 7. **`liveness_oracle`** takes an occasional fork, stops all faults, and reports a stall if a majority makes no progress.
//! 8. **`shrink`** reproduces a failure on fresh servers, and minimizes it by delta debugging. The result is a [`Finding`].
//!    If the run has caused no damage yet, the worker *escalates*: it keeps fuzzing from there, with a separate corpus.
//! 9. **`report`** prints the findings. **`script`** writes each run as text, which [`replay()`] executes again.
//!
//! By default, one worker spends the last third of the time on exhaustive searches, if the driver is deterministic.

mod breach;
mod cluster;
mod coverage;
mod fuzz_target;
mod fuzzer;
mod generator;
mod liveness_oracle;
mod report;
mod safety_oracle;
mod script;
mod shrink;

pub use breach::{Breach, Check, Harm};
pub use cluster::{Disorder, Feature};
pub use coverage::Reach;
pub use fuzz_target::Tally;
pub use fuzzer::{Error, Listener, Method, Options, hunt, hunt_with, replay};
pub use report::{End, Replay, Report, Search};
pub use script::{Script, ScriptError};
pub use shrink::Finding;
