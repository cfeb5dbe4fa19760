//! The loop of a lasso in tables and diagrams.

use raft_core::{NodeId, Term};
use raft_view::diagram::{Theme, mermaid, svg};
use raft_view::properties::PropertySet;
use raft_view::run::Run;
use raft_view::table::rows;
use raft_view::{LogView, Role, View};

/// Returns a run of one server with three steps.
fn run(loop_start: Option<usize>) -> Run {
    let servers = || vec![View::new(NodeId(1), Role::Follower, Term(0), LogView::default())];
    let mut run = Run::new(servers());
    for text in ["first", "second", "third"] {
        run.push(NodeId(1), text.to_owned(), None, servers());
    }
    run.loop_start = loop_start;
    run
}

fn marks(run: &Run) -> Vec<Option<char>> {
    rows(run, false).iter().map(|row| row.mark).collect()
}

#[test]
fn a_table_marks_each_step_of_the_loop() {
    assert_eq!(marks(&run(Some(1))), [None, Some('|'), Some('|')]);
}

#[test]
fn the_mark_of_a_violation_takes_precedence_over_that_of_the_loop() {
    let mut run = run(Some(0));
    (run.violation, run.contradicted) = (Some((2, PropertySet::default())), Some(1));
    assert_eq!(marks(&run), [Some('|'), Some('>'), Some('X')]);
}

#[test]
fn mermaid_has_the_loop_in_a_block() {
    let text = mermaid(run(Some(1)));
    let block =
        "    loop for ever\n    Note over n1: 2 second\n    Note over n1: 3 third\n    end\n";
    assert!(text.ends_with(block), "{text}");
}

#[test]
fn a_picture_has_one_band_and_one_label_for_the_loop() {
    let text = svg(run(Some(1)), "", Theme::Auto);
    for part in ["loop-band", "loop: repeats for ever", "from step 2"] {
        assert_eq!(text.matches(part).count(), 1, "{part}: {text}");
    }
}

#[test]
fn a_loop_without_steps_is_not_shown() {
    for start in [3, usize::MAX] {
        let (with, without) = (run(Some(start)), run(None));
        assert_eq!(marks(&with), marks(&without));
        assert_eq!(mermaid(with.clone()), mermaid(without.clone()));
        assert_eq!(svg(with, "", Theme::Auto), svg(without, "", Theme::Auto));
    }
}
