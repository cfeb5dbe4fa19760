//! A coverage-guided fuzzer for any Raft that a [driver](raft_driver) can run. Call [`hunt()`]; `docs/hunt.md` is the manual.
//!
//! A real bug often needs five servers or four terms to lose data, which no exhaustive search reaches. But its root
//! cause is one wrong step, which shows early. So a hunt checks every step against the *obligations* from which Raft's
//! safety is proved, and then searches from a violated obligation for the *damage* that it allows.
//!
//! # The life of a run
//!
//! 1. **`fuzzer`** starts the drivers, calibrates (finds out which features they support), and starts one worker per thread.
//! 2. **`generator`** picks a cluster from the corpus as the seed, draws fault rates, and plays a scenario. It makes the
//!    random choices: which message arrives, which server crashes, which write fails.
//! 3. **`cluster`** executes each step. It simulates the network and the clocks, and can be cloned to fork a run.
//! 4. **`fuzz_target`** gives the input to the real server. It returns the messages sent and a *view*: the server's state in
//!    the terms of the paper. After a fork, it restores the server by replaying its inputs.
//! 5. **`safety_oracle`** checks the step against the run's history. A violation is a [`Breach`].
//! 6. **`coverage`** computes signatures of the step and the state. If one is new or rare, the cluster joins the corpus.
//! 7. **`liveness_oracle`** is given a fork now and then. It stops all faults, and declares a stall if a majority makes no progress.
//! 8. **`shrink`** reproduces a failure on fresh servers, and minimizes it by delta debugging. The result is a [`Finding`].
//!    If no damage has shown yet, the worker *escalates*: it fuzzes on from that run, with a separate corpus.
//! 9. **`report`** prints the findings. **`script`** writes each run as text, which [`replay()`] executes again.
//!
//! By default, and if the driver is deterministic, one worker spends the last third on exhaustive searches of small clusters.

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
