//! One small run, and a large one in two widths, compared with stored files word for word.

use raft_view::diagram::{Theme, mermaid, svg};
use raft_view::table::table;

use super::runs;

#[test]
fn a_small_run_is_drawn_as_before() {
    assert_golden("small.svg", &svg(&runs::small(), "A small run", Theme::Auto));
}

#[test]
fn a_small_run_in_mermaid_is_as_before() {
    assert_golden("small.mmd", &mermaid(&runs::small()));
}

#[test]
fn a_small_run_as_a_table_is_as_before() {
    assert_golden("small.txt", &table(&runs::small(), 100, false));
}

#[test]
fn figure_8_on_five_servers_is_as_before_at_100_and_160_columns() {
    let figure_8 = runs::figure_8();
    assert_golden("figure-8-100.txt", &table(&figure_8, 100, false));
    assert_golden("figure-8-160.txt", &table(&figure_8, 160, false));
}

fn assert_golden(name: &str, found: &str) {
    raft_testing::assert_golden(&format!("model/checker/tests/pictures/golden/{name}"), found);
}
