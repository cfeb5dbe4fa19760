//! The options of a hunt.

use std::time::Duration;

use raft_support::shard::Shard;

use crate::breach::Breach;
use crate::fuzz_target::MAX_SERVERS;
use crate::script::Script;

/// Pairs of (milder, worse) finding names. Listing the worse finding as known also covers the milder: one bug usually
/// causes both, and existing files of known findings may predate the milder name.
const MILDER: [(&str, &str); 1] = [("can-recover: only by a command", "can-recover: no progress")];

/// The options of a hunt. Start from the [default](Options::default), and change the fields that you need.
#[derive(Clone, Debug)]
#[non_exhaustive]
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub struct Options {
    /// The time limit, excluding driver startup; 60 s by default. Confirming a finding may exceed it by 10% or by 2 s,
    /// whichever is more.
    pub time: Duration,
    /// Limits the steps of each thread's random runs, so that slow and fast machines execute the same runs. The
    /// exhaustive searches of [`Method::Whole`] then get the remaining time.
    pub most_steps: Option<u64>,
    /// The random seed. With the same seed and number of threads, the search for root causes is reproducible.
    pub seed: u64,
    /// The number of threads; one per processor by default. Each has a driver connection per server of the largest cluster.
    pub threads: usize,
    /// This machine's part of a distributed hunt: a subset of the cluster sizes, features and searches.
    pub shard: Shard,
    /// The cluster sizes to test; 1 to 5 servers by default.
    pub servers: Vec<u64>,
    /// The [names](Breach::name) of findings that do not fail the hunt. A check's name covers all findings of that check.
    /// Case is ignored, and a comment may follow after a space and `#`.
    pub known: Vec<String>,
    /// The scripts of earlier findings. They are replayed first, skipping steps that are no longer possible.
    pub stored: Vec<Script>,
    /// A script that every random run starts with. Setting it disables the exhaustive searches.
    pub from: Option<Script>,
    /// Whether to stop at the first finding that is not listed as known, after a short search for the damage that it causes.
    pub until_first: bool,
    /// The search strategy.
    pub method: Method,
    /// Whether random runs crash servers. Disable it for a Raft that has no persistence yet.
    pub crashes: bool,
    /// Whether random runs may deliver a message twice, provided that the driver does not require in-order delivery.
    pub repeats: bool,
    /// Whether some liveness checks submit no command, so that heartbeats alone must bring all members up to date.
    pub quiet_recovery: bool,
}

/// How a hunt looks for bugs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum Method {
    /// Random runs, plus exhaustive searches by one worker in the last third of the time.
    #[default]
    Whole,
    /// Only random runs.
    LongRuns,
    /// A baseline: unguided random steps at fixed fault rates. A violated obligation is reported only if a failure follows.
    PlainSteps,
}

impl Default for Options {
    fn default() -> Options {
        Options {
            time: Duration::from_mins(1),
            most_steps: None,
            seed: 1,
            threads: std::thread::available_parallelism().map_or(1, usize::from),
            shard: Shard::default(),
            servers: (1..=MAX_SERVERS as u64).collect(),
            known: Vec::new(),
            stored: Vec::new(),
            from: None,
            until_first: false,
            method: Method::default(),
            crashes: true,
            repeats: true,
            quiet_recovery: true,
        }
    }
}

impl Options {
    pub(crate) fn knows(&self, cause: &Breach) -> bool {
        self.known.iter().any(|line| names(line, cause))
    }
}

/// Returns whether a line of [`Options::known`] matches a violation.
pub(crate) fn names(line: &str, cause: &Breach) -> bool {
    let is_named = |name: &str| {
        line.split_at_checked(name.len()).is_some_and(|(head, rest)| {
            let is_comment = rest.starts_with([' ', '\t']) && rest.trim_start().starts_with('#');
            head.eq_ignore_ascii_case(name) && (rest.is_empty() || is_comment)
        })
    };
    let name = cause.name();
    let worse = MILDER.iter().filter(|(milder, _)| *milder == name).map(|(_, worse)| *worse);
    worse.chain([cause.check.name(), &name]).any(is_named)
}

#[cfg(test)]
mod tests {
    use raft_driver::Property;
    use raft_driver::parts::Stall;

    use super::*;

    #[test]
    fn a_known_stall_covers_its_milder_form_and_no_other() {
        let breach = |it: &Stall| Breach::new(Property::CanRecover, String::new()).by(it.name());
        let milder = breach(&Stall::OnlyByCommand { leader: 1, index: 1, lacking: vec![2] });
        let worse = breach(&Stall::NoProgress { leader: 1, term: 1, lacking: vec![2] });
        assert!(names(&worse.name(), &milder));
        assert!(!names(&milder.name(), &worse) && !names(&worse.name(), &breach(&Stall::NoLeader)));
    }
}
