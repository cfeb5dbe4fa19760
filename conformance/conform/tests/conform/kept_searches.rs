//! A sample takes its transitions from the search that a check has made already.

use std::num::NonZeroU64;
use std::path::Path;

use raft_checker::check::{self, Options};
use raft_checker::cluster::server::Server;
use raft_checker::config::BoundedConfig;
use raft_checker::control::Control;
use raft_checker::search::transitions_file::Transitions;
use raft_conform::{CompletedTests, Progress, Sample, conform_sample};
use raft_trace::Action;

use crate::support::config;

/// Returns a folder with the first transitions of a check.
fn kept(config: &BoundedConfig, count: usize) -> tempfile::TempDir {
    let folder = tempfile::tempdir().unwrap();
    let path = Transitions::path(folder.path(), config);
    let keep = |all: &[(&Server, Action)]| {
        std::fs::write(&path, Transitions::encode(&all[..count.min(all.len())])).unwrap();
    };
    let options = Options { on_all_transitions: Some(&keep), ..Options::default() };
    check::check(config, &options, &Control::default()).unwrap();
    folder
}

/// Returns the number of transitions that a sample is drawn from.
fn known(config: &BoundedConfig, explored: Option<&Path>) -> u64 {
    let sample = Sample { one_in: NonZeroU64::new(1000).unwrap(), explored };
    let (tried, progress) = (CompletedTests::default(), Progress::default());
    conform_sample(config, sample, &tried, 1, &Control::default(), &progress).0.known()
}

/// Which dead messages a search delivers before it removes them depends on its order, so the counts need not be equal.
#[test]
fn the_search_of_a_check_has_about_the_transitions_of_the_search_that_it_replaces() {
    let config = config("election-2");
    let (kept, own) =
        (known(&config, Some(kept(&config, usize::MAX).path())), known(&config, None));
    assert!(kept.abs_diff(own) * 50 < own, "{kept} and {own}");
}

#[test]
fn a_kept_search_is_used_for_its_own_bounds_alone() {
    let mut config = config("election-2");
    let folder = kept(&config, 0);
    assert_eq!(known(&config, Some(folder.path())), 0);
    config.bounds.max_term -= 1;
    assert!(known(&config, Some(folder.path())) > 0);
}
