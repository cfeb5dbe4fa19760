//! The traces of the corpus conform.

use raft_testing::{corpus, repository, size};

use crate::support::{held, read};

#[test]
fn every_trace_of_the_corpus_conforms() {
    for path in size(vec![repository("specs/corpus/vote-survives-a-crash.jsonl")], corpus()) {
        let trace = read(&path);
        let (done, found) = held(&trace).expect("the model can do it");
        assert!(found.is_none(), "{}: {found:#?}", path.display());
        let own = trace.actions.iter().filter(|action| action.server().is_some()).count();
        assert_eq!(done.steps, own as u64, "{}", path.display());
        assert!(done.crash_points > 0 && done.faults > 0 && done.asked > 0, "{done:?}");
    }
}
