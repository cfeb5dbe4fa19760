//! The results of a hunt and of a replay.

pub(crate) mod display;

use std::time::Duration;

use raft_driver::{About, Bounds, DriverError, Property, Run};
use raft_support::shard::Shard;
use raft_view::exit_code::Exit;

use crate::cluster::capabilities::Feature;
use crate::coverage::reach::Reach;
use crate::shrink::finding::Finding;
use crate::target::tally::Tally;

/// The steps of long runs below which a hunt has tried next to nothing.
pub(crate) const FEWEST_STEPS: u64 = 1000;

/// The result of a hunt. Its [`Display`](std::fmt::Display) is what `raftcheck hunt` prints.
#[derive(Clone, Debug)]
#[non_exhaustive]
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub struct Report {
    /// What the driver says about itself.
    pub about: About,
    /// Whether the network was like TCP, as the driver has asked.
    pub is_ordered: bool,
    /// What the driver offers.
    pub features: Vec<Feature>,
    /// The findings: the new ones first, and of those the worst.
    pub findings: Vec<Finding>,
    /// The lines of [`Options::known`](crate::Options::known) that stand for none of the findings.
    pub known_not_found: Vec<String>,
    /// The exhaustive searches that were begun.
    pub searches: Vec<Search>,
    /// How far the long runs have come.
    pub reach: Reach,
    /// The number of requests to the driver, by long runs and searches.
    pub requests: u64,
    /// The inputs of the protocol that have never had an effect.
    pub without_effect: Vec<&'static str>,
    /// What else a reader should know, in sentences.
    pub notes: Vec<String>,
    /// The failure of the driver that has ended the hunt.
    pub error: Option<DriverError>,
    /// Whether no run could get anywhere: nobody ever led, or the script at whose end they began was broken already.
    pub is_vacuous: bool,
    /// Whether the time was over before the long runs had taken 1,000 steps, or all that
    /// [`Options::most_steps`](crate::Options::most_steps) allows if that is less; or before a run was confirmed.
    pub is_too_short: bool,
    /// Whether the hunt was stopped from outside.
    pub was_stopped: bool,
    /// The seed.
    pub seed: u64,
    /// The number of threads.
    pub threads: usize,
    /// Its part of a larger hunt.
    pub shard: Shard,
    /// The time that it took, without the start of the drivers.
    pub time: Duration,
}

impl Report {
    /// Returns the findings that are not listed as known.
    pub fn new_findings(&self) -> impl Iterator<Item = &Finding> {
        self.findings.iter().filter(|finding| !finding.is_known)
    }

    /// Returns whether the hunt has run to its end, and found nothing new. That proves nothing beyond its
    /// [searches](Report::searches).
    pub fn found_nothing(&self) -> bool {
        self.exit() == Exit::Fine
    }

    /// Returns the exit code of a program that ends with this report. A finding counts before a failure of the driver,
    /// which may follow from it.
    pub fn exit(&self) -> Exit {
        if self.new_findings().next().is_some() {
            Exit::Violated
        } else if self.error.is_some() {
            Exit::Usage
        } else if self.was_stopped || self.is_too_short {
            Exit::Incomplete
        } else if self.is_vacuous {
            Exit::Vacuous
        } else {
            Exit::Fine
        }
    }
}

/// The result of a script.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Replay {
    /// The run, up to its end or its damage.
    pub run: Run,
    /// What it breaks, also in an attempt to recover from its end. The worst comes first.
    pub findings: Vec<Finding>,
    /// Whether the last view of the run hides what its step has done. Then no later step or recovery was tried.
    pub is_cut_short: bool,
    /// The replies to clients in the run.
    pub tally: Tally,
    /// What was not judged and why, in sentences.
    pub notes: Vec<String>,
    pub(crate) replies: Vec<(usize, String)>,
}

/// An exhaustive search of a hunt.
#[derive(Clone, Debug, serde::Serialize)]
#[non_exhaustive]
pub struct Search {
    /// Its runs, in words.
    pub claim: String,
    /// Its bounds.
    pub bounds: Bounds,
    /// How it has ended.
    pub end: End,
    /// The properties that it left out, because an earlier search had ended at them.
    pub except: Vec<Property>,
}

/// How a search has ended.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum End {
    /// It has explored all runs within its bounds, and none breaks a property.
    Complete,
    /// It has come to a run that is among the findings.
    Finding,
    /// It has no result, for this reason.
    Incomplete(String),
}
