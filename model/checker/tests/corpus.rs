//! Every trace in `specs/corpus` replays to its end under the paper's rules, breaks nothing on the
//! way, and ends in a state from which every majority can recover. So the runs that were
//! interesting once (a scenario, a bug that was found and fixed) are checked from then on.
//!
//! The counterexamples in `specs/corpus/counterexamples` are replayed leniently instead.

use std::fs::File;
use std::io::BufReader;
use std::path::Path;

use raft_checker::cluster::Cluster;
use raft_checker::node_properties::{can_recover, recovers_on_any_graph};
use raft_checker::runs::corpus::{self, Counterexample};
use raft_checker::runs::trace_file;
use raft_core::Paper;
use raft_testing::{corpus, repository};
use raft_trace::{ClusterTrace, Subject};

fn read(path: &Path) -> Result<ClusterTrace, String> {
    let file = File::open(path).map_err(|error| error.to_string())?;
    ClusterTrace::read(BufReader::new(file)).map_err(|error| error.to_string())
}

/// Replays a trace. An error names the step and the problem.
fn replay(path: &Path) -> Result<(), String> {
    let ClusterTrace { settings, actions, .. } = read(path)?;
    let mut cluster = Cluster::boot(&settings, &Paper);
    for (step, action) in (1..).zip(&actions) {
        let seen = cluster
            .act(&settings, &Paper, action)
            .map_err(|why| format!("step {step} is not possible any more: {why}"))?;
        if let Some(property) = seen.broken.iter().next() {
            return Err(format!("step {step} breaks {}", property.name()));
        }
    }
    can_recover::check(&settings, &Paper, &cluster)
        .map_err(|stuck| format!("at the end {:?} cannot recover", stuck.majority))?;
    if recovers_on_any_graph::is_claimed(&settings) {
        recovers_on_any_graph::check(&settings, &Paper, &cluster)
            .map_err(|unsettled| format!("at the end: {unsettled}"))?;
    }
    Ok(())
}

#[test]
fn every_trace_replays_and_breaks_nothing() {
    let failures: Vec<String> = corpus()
        .iter()
        .filter_map(|path| Some(format!("{}: {}", path.display(), replay(path).err()?)))
        .collect();
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

#[test]
fn the_corpus_is_there_and_says_what_it_shows() {
    let files = corpus();
    assert!(files.len() >= 9, "only {} traces", files.len());
    for path in files {
        let trace = read(&path).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
        assert!(!trace.about.is_empty() && !trace.actions.is_empty(), "{}", path.display());
    }
}

#[test]
fn no_kept_counterexample_recurs() {
    let paths = corpus::paths(&repository("specs/corpus/counterexamples")).unwrap();
    assert!(!paths.is_empty());
    for path in paths {
        let kept =
            Counterexample::read(&path).unwrap_or_else(|it| panic!("{}: {it}", path.display()));
        if let Some(recurrence) = kept.recurrence(&Paper) {
            panic!("{}: {recurrence}", path.display());
        }
    }
}

#[test]
fn a_kept_invariant_is_checked_in_every_state_and_not_only_in_the_last() {
    let trace = read(&repository("specs/corpus/vote-survives-a-crash.jsonl")).unwrap();
    let mut subject = Subject::default();
    subject.invariant = Some("forall server s: s is up".to_owned());
    let text = String::from_utf8(trace_file::to_bytes(&trace, subject)).unwrap();
    let recurrence = Counterexample::parse(&text).unwrap().recurrence(&Paper).unwrap();
    assert!(matches!(recurrence.trace.actions.last(), Some(raft_trace::Action::Crash { .. })));
    assert!(recurrence.trace.actions.len() < trace.actions.len());
}
