//! Defaults and errors of configuration files, and queries that are refused.

use std::path::Path;

use raft_checker::config::{Catalog, Network, QueriedConfig};
use raft_checker::query::{Kind, Query};

use super::{config, with_query};

#[test]
fn the_network_is_bounded_only_if_the_file_bounds_it() {
    let networks = ["servers = 2", "bounds.in_flight = 2"].map(|it| config(it).config.network);
    assert_eq!(networks, [Network::Any, Network::Bounded]);
}

#[test]
fn all_errors_of_a_file_are_reported_at_once() {
    let file = "sevrers = 3\nbatch = 0\ndisk = slow\ninvariants = ['n1 leeds']\n[bounds]\nreads = -1\nterms = 0\ncrashs = 1\n[[bounds.members]]\nvoter = [1]";
    let errors = QueriedConfig::parse(Path::new("test.toml"), file).unwrap_err().into_vec();
    let wanted =
        ["sevrers", "quote", "leads?", "-1", "crashs", "`voter`", "(line 2)", "max_term = 0"];
    assert_eq!(errors.len(), wanted.len(), "{errors:#?}");
    for (error, word) in errors.iter().zip(wanted) {
        assert!(error.to_string().contains(word), "{error}");
    }
}

#[test]
fn a_non_breaking_space_is_a_space() {
    assert_eq!(config("servers\u{a0}=\u{a0}2"), config("servers = 2"));
}

#[test]
fn a_saved_configuration_is_read_back_unchanged() {
    let mut queried = with_query("invariants = ['never n1 leads']", Kind::Reachable, "n2 leads");
    for built_in in Catalog::embedded().unwrap().all() {
        queried.config = built_in.clone();
        assert_eq!(
            QueriedConfig::parse(Path::new(&built_in.name), &queried.to_toml()).unwrap(),
            queried
        );
    }
}

#[test]
fn a_query_beyond_a_limit_is_refused() {
    for (part, times, message) in [
        ("n1 leads or ", 100_000, "the limit is"),
        ("(", 5000, "nested"),
        ("not ", 1000, "nested"),
        ("n1 term at ", 1000, "nested"),
        ("n1 leads implies ", 500, "nested"),
        ("forall server a, b, c, d, e, f, g: ", 1, "variables"),
    ] {
        let mistake = Query::parse(Kind::Invariant, &part.repeat(times), 3).unwrap_err();
        assert!(mistake.message.contains(message), "{part}: {mistake:?}");
    }
}
