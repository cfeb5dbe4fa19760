//! The view of a log.

use quickcheck::{Gen, QuickCheck};
use raft_core::{Entry, Index, Log, Payload, Snapshot, Term};
use raft_view::LogView;

#[test]
fn a_view_answers_as_the_log_of_raft_core_does() {
    #[expect(clippy::needless_pass_by_value, reason = "quickcheck passes values")]
    fn law(base: u8, terms: Vec<u8>) -> bool {
        let (last_included_index, last_included_term) = (Index(u64::from(base % 4)), Term(7));
        let snapshot = Snapshot { last_included_index, last_included_term, ..Snapshot::none() };
        let entry = |term: &u8| Entry { term: Term(u64::from(*term)), payload: Payload::Noop };
        let log = Log::new(snapshot, terms.iter().take(4).map(entry).collect());
        let view = LogView::from(&log);
        let agrees = |at| (view.entry(at), view.term_at(at)) == (log.entry(at), log.term_at(at));
        view.last() == log.last() && (0..10).map(Index).all(agrees)
    }
    QuickCheck::new()
        .rng(Gen::from_size_and_seed(100, raft_testing::seed()))
        .quickcheck(law as fn(_, _) -> _);
}
