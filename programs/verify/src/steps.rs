//! Checks the transitions (*steps*) of a single server, and formats the verdict.
//!
//! The check enumerates every step of one raft-core server up to a size bound, and tests it against the *obligations*:
//! the conditions that the safety proof assumes, and conditions that require progress. The enumeration is divided into
//! named *slices*, each with its own bounds, and is followed by random steps. Random steps alone never give the verdict
//! HOLDS.

use std::collections::BTreeMap;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};

use raft_cli::interrupt::Interrupt;
use raft_cli::progress::{INTERVAL, Progress, Share};
use raft_cli::quantity::count;
use raft_core::Variant;
use raft_steps::{
    Failure, Fault, Outcome, ProgressObligation, Scale, Size, Watch, enumerate_shard, sample,
    sample_shard, slices,
};
use raft_support::shard::Shard;
use raft_support::watchdog::watched;
use raft_view::exit_code::Exit;
use raft_view::obligations::Obligation;
use raft_view::protocol::Protocol;
use raft_view::{checklist, ending};

/// The name that selects the randomly generated transitions. It is accepted wherever the name of a slice (a group of
/// exhaustively enumerated transitions) is.
pub const RANDOM: &str = "random";

/// The default number of randomly generated server states whose transitions are checked.
pub const RANDOM_STATES: u64 = 50_000;

/// For each slice, the hashes of the outputs of its shards, separated by spaces.
pub type OutputHashes = BTreeMap<String, String>;

/// The servers, entries, terms, and writes, changes and reads, of the samples in which a random wrong step is sought again.
const SMALLER_SAMPLES: [(u64, u64, u64, u64); 3] = [(2, 2, 2, 1), (3, 2, 2, 1), (3, 3, 3, 2)];

/// The options for checking the transitions of a single server.
pub struct Options {
    /// The names of the slices (groups of enumerated transitions) to check. An empty list selects all slices and the
    /// randomly generated transitions.
    pub names: Vec<String>,
    pub scale: Scale,
    /// The number of randomly generated server states whose transitions are checked.
    pub random: u64,
    pub seed: u64,
    pub threads: usize,
    pub time_limit: Option<Duration>,
    pub shard: Shard,
}

/// The results of checking single-server transitions, with one row per slice (a named group of transitions). The check
/// stops at the first transition that violates safety.
pub struct Steps {
    pub rows: Vec<Row>,
    /// Whether the options selected all groups of transitions instead of naming a subset.
    is_whole: bool,
    pub shard: Shard,
    /// Whether a run with harm is known. The caller sets it after a search.
    pub has_harm: bool,
}

/// The result for one slice (a named group of enumerated transitions), or for the randomly generated transitions.
pub struct Row {
    pub name: &'static str,
    pub about: &'static str,
    pub size: Size,
    pub outcome: Outcome,
    pub seconds: f64,
}

impl Row {
    pub fn failure(&self) -> Option<&Failure> {
        self.outcome.failure.as_ref().or(self.outcome.stall.as_ref())
    }
}

impl Options {
    /// Returns options that select every group of enumerated transitions at its default size, and the random
    /// transitions.
    pub fn all(threads: usize) -> Options {
        let (names, scale, shard) = (Vec::new(), Scale::DEFAULT, Shard::default());
        Options { names, scale, random: RANDOM_STATES, seed: 0, threads, time_limit: None, shard }
    }
}

/// Returns the name, description and size bounds of every slice (group of enumerated transitions), followed by the same
/// for the randomly generated transitions.
pub fn parts(scale: Scale) -> Vec<(&'static str, &'static str, Size)> {
    let mut all: Vec<_> = slices(scale).iter().map(|it| (it.name, it.about, it.size)).collect();
    all.push((RANDOM, "everything, random", scale.of_sample()));
    all
}

/// Replaces a random wrong step by a smaller one with the same fault, if a smaller sample has one. A random state has every
/// feature at once, which hides the cause.
fn simplify(
    outcome: &mut Outcome,
    states_and_seed: (u64, u64),
    protocol: &(dyn Protocol + Sync),
    threads: usize,
) {
    let Some(wrong) = outcome.failure.as_mut().or(outcome.stall.as_mut()) else { return };
    let smaller = SMALLER_SAMPLES.into_iter().find_map(|(servers, entries, terms, max)| {
        let size = Size::everything(servers, entries, terms, max);
        let Outcome { failure, stall, .. } =
            sample(&size, states_and_seed, protocol, threads, &Watch::default());
        failure.or(stall).filter(|it| it.fault == wrong.fault)
    });
    if let Some(smaller) = smaller {
        *wrong = smaller;
    }
}

impl Steps {
    /// Checks the selected groups of single-server transitions exhaustively, and then the randomly generated
    /// transitions if they are selected.
    pub fn check(
        options: &Options,
        protocol: &(dyn Protocol + Sync),
        interrupt: &Interrupt,
    ) -> Steps {
        let Options { ref names, scale, random, seed, threads, time_limit, shard } = *options;
        let (mut chosen, began) = (parts(scale), Instant::now());
        chosen.retain(|it| names.is_empty() || names.iter().any(|name| name == it.0));
        let (mut rows, mut progress) = (Vec::<Row>::new(), Progress::new());
        for (number, (name, about, size)) in (1..).zip(chosen.iter().copied()) {
            let (watch, started) = (Watch::default(), Instant::now());
            let look = || {
                let is_late = time_limit.is_some_and(|limit| began.elapsed() >= limit);
                watch.stop.store(is_late || interrupt.requested(), Relaxed);
                let tasks = Share { done: watch.done.load(Relaxed), all: watch.all.load(Relaxed) };
                let (steps, all) = (count(watch.steps.load(Relaxed)), chosen.len());
                let line = format!("steps: {name} ({number} of {all})  {steps} steps");
                progress.show(line, (tasks.all > 0).then_some(tasks));
            };
            let mut outcome = watched(INTERVAL, look, || match name {
                RANDOM => sample_shard(&size, (random, seed), protocol, (threads, shard), &watch),
                _ => enumerate_shard(&size, protocol, (threads, shard), &watch),
            });
            progress.clear();
            if name == RANDOM {
                simplify(&mut outcome, (random, seed), protocol, threads);
            }
            let ends = outcome.failure.is_some() || outcome.stopped;
            rows.push(Row { name, about, size, outcome, seconds: started.elapsed().as_secs_f64() });
            if ends {
                break;
            }
        }
        Steps { rows, is_whole: names.is_empty(), shard, has_harm: false }
    }

    /// Returns the row with a safety violation if there is one, or else the first row in which a transition fails to
    /// make the required progress.
    fn wrong_row(&self) -> Option<&Row> {
        let is_unsafe = self.rows.last().filter(|row| row.outcome.failure.is_some());
        is_unsafe.or_else(|| self.rows.iter().find(|row| row.failure().is_some()))
    }

    pub fn failure(&self) -> Option<&Failure> {
        self.wrong_row()?.failure()
    }

    /// Returns the name of the slice (group of transitions) that contains the reported faulty transition, if any.
    pub fn wrong_slice(&self) -> Option<&'static str> {
        self.wrong_row().map(|row| row.name)
    }

    /// Returns what the baseline records of the steps. It means nothing unless all steps hold.
    pub fn output_hashes(&self) -> OutputHashes {
        let hashes = |row: &Row| row.outcome.output_hashes.map(|it| format!("{it:08x}")).join(" ");
        self.rows.iter().map(|row| (row.name.to_owned(), hashes(row))).collect()
    }

    pub fn slices(&self) -> impl Iterator<Item = &Row> {
        self.rows.iter().filter(|row| row.name != RANDOM)
    }

    /// Returns the verdict. A wrong step may be unreachable or harmless, so it is a violation only with a run, or if it
    /// stops the server.
    pub fn exit(&self) -> Exit {
        let is_partial =
            self.rows.iter().any(|row| row.outcome.stopped) || self.slices().next().is_none();
        let has_harm = |wrong: &Failure| self.has_harm || wrong.fault.stops_server();
        let failure =
            self.failure().map(|it| if has_harm(it) { Exit::Violated } else { Exit::Unproven });
        checklist::Case::of_work("steps", failure, !is_partial).exit()
    }

    pub fn sum(&self, of: fn(&Outcome) -> u64) -> u64 {
        self.slices().map(|row| of(&row.outcome)).sum()
    }

    /// Formats the scope of the check: the number of single-server transitions enumerated, their size bounds, and how
    /// many were repeated with large indexes, terms and read rounds.
    pub fn enumerated(&self) -> String {
        format!(
            "{}. A sample of {} of them behaves identically with indexes, terms and rounds shifted up as far as \
             2^62{}",
            self.claim(&format!("{} steps", count(self.sum(|it| it.steps)))),
            count(self.sum(|it| it.moved)),
            if Variant::default().has_no_settings() {
                ""
            } else {
                ". The steps have only the default settings of the variant"
            },
        )
    }

    /// Formats the result of a check in which every step holds.
    pub fn row(&self) -> String {
        let rules = Obligation::ALL.len() + ProgressObligation::ALL.len();
        let entries = self.slices().map(|it| it.size.entries).max().unwrap_or(0);
        let note =
            format!("{rules} obligations, in each step of one server with up to {entries} entries");
        ending::row("Single steps", "HOLDS", &note)
    }

    pub fn claim(&self, steps: &str) -> String {
        let max = |of: fn(&Size) -> u64| self.slices().map(|it| of(&it.size)).max().unwrap_or(0);
        format!(
            "raft-core satisfies the {} obligations for safety and the {} for progress in all {steps} of one server in \
             {}, with up to {} servers, {} entries and {} terms (not all at once)",
            Obligation::ALL.len(),
            ProgressObligation::ALL.len(),
            if self.is_whole { "the slices of `raftcheck steps`" } else { "these slices" },
            max(|size| size.servers),
            max(|size| size.entries),
            max(|size| size.terms),
        )
    }

    /// Formats the verdict as the final sentence of the output.
    pub fn sentence(&self) -> String {
        let verdict = self.exit().verdict();
        match (self.failure().map(|it| it.fault), self.exit()) {
            (Some(Fault::Moved(_)), _) => format!(
                "{verdict}: a step behaves differently with large numbers, so the results for small states do not \
                 apply to a long-running server."
            ),
            (Some(fault), _) if fault.stops_server() => {
                format!("{verdict}: {} in a step.", fault.wrong())
            }
            (Some(fault), Exit::Violated) => {
                format!("{verdict}: a step violates {}, and does harm in a run.", fault.name())
            }
            (Some(fault @ Fault::Stalls(..)), _) => format!(
                "{verdict}: a step violates {}, so a cluster may stop making progress. No run is known in which it does.",
                fault.name()
            ),
            (Some(fault), _) => format!(
                "{verdict}: a step violates {}, so the safety proof does not cover this code. No run with harm is known.",
                fault.name()
            ),
            (None, Exit::Fine) if self.shard.count() > 1 => format!(
                "No step of shard {} violates an obligation. `raftcheck merge` gives the verdict of all shards.",
                self.shard
            ),
            (None, Exit::Fine) => format!(
                "HOLDS: {}. `raftcheck prove` checks whether Figure 3 follows from the safety obligations.",
                self.enumerated()
            ),
            _ if self.slices().next().is_none() => {
                "INCOMPLETE: random steps violated no obligation, but a sample proves nothing."
                    .to_owned()
            }
            _ => "INCOMPLETE: the check of single steps timed out or was interrupted.".to_owned(),
        }
    }
}
