//! The words for a broken obligation.

use raft_view::obligations::Clause;

#[test]
fn the_name_of_a_server_takes_the_place_of_it_and_of_its() {
    assert_eq!(Clause::RemovesCommitted.about("S1"), "S1 removes committed entries");
    assert_eq!(Clause::TermFalls.about("S1"), "S1's term decreases");
    assert_eq!(Clause::TermFalls.text(), "the server's term decreases");
}
