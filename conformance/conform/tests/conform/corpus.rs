//! The traces of the corpus conform.

use raft_checker::runs::corpus::{Counterexample, FOLDER, paths};
use raft_core::Paper;
use raft_testing::{by_tier, corpus, repository};
use raft_trace::ClusterTrace;

use crate::support::conforms;

#[test]
fn every_trace_of_the_corpus_conforms() {
    let paths = by_tier([vec![repository("specs/corpus/vote-survives-a-crash.jsonl")], corpus()]);
    assert!(!paths.is_empty());
    for path in paths {
        let bytes = std::fs::read(&path).expect("the trace is there");
        let mut trace = ClusterTrace::read(bytes.as_slice()).expect("it is a trace");
        trace.about = path.display().to_string();
        let done = conforms(&trace);
        let own = trace.actions.iter().filter(|action| action.server().is_some()).count();
        assert_eq!(done.steps, own as u64, "{}", path.display());
        assert!(done.crash_points > 0 && done.faults > 0 && done.asked > 0, "{done:?}");
    }
}

#[test]
fn every_kept_counterexample_conforms() {
    let paths = paths(&repository(FOLDER)).unwrap();
    assert!(!paths.is_empty());
    for path in paths {
        let mut run = Counterexample::read(&path).unwrap().run(&Paper);
        run.about = path.display().to_string();
        let own = run.actions.iter().filter(|action| action.server().is_some()).count();
        assert_eq!(conforms(&run).steps, own as u64, "{}", path.display());
    }
}
