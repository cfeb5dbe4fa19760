//! Bugs that need a large state or a large value.

use std::collections::HashMap;

use checked_raft::node::MAX_CALL;
use checked_raft::proptest::prelude::*;
use checked_raft::{Cause, Check, State};
use serde::{Deserialize, Serialize};

/// Evicts by the order of its hash map when it has 100 entries.
#[derive(Debug, Default, Serialize, Deserialize)]
struct Cache(HashMap<u32, bool>);

impl State for Cache {
    /// A key to insert. `None` clears the cache.
    type Command = Option<u32>;
    type Answer = ();
    type Query = ();
    type Reply = ();

    fn apply(&mut self, key: Option<u32>) {
        let Some(key) = key else { return self.0.clear() };
        if self.0.len() == 100 {
            let victim = *self.0.keys().next().unwrap();
            self.0.remove(&victim);
        }
        self.0.insert(key, true);
    }

    fn query(&self, (): ()) {}
}

fn cache() -> Check<Cache> {
    Check::new(any::<Option<u32>>(), Just(()))
        .regressions(None)
        .seed(1)
        .runs_alone(8)
        .cluster_runs(0)
}

#[test]
#[ignore = "merge: finds and shrinks a run of hundreds of commands"]
fn a_bug_of_a_full_cache_gets_a_short_report_although_half_of_the_commands_clear_it() {
    let finding = cache().run().unwrap_err();
    assert!(finding.commands > 100 && finding.to_string().lines().count() < 40, "{finding}");
}

#[test]
fn no_run_is_longer_than_the_setting() {
    cache().longest_run(100).run().unwrap();
}

/// Answers with a text of the given length.
#[derive(Debug, Default, Serialize, Deserialize)]
struct Export(u8);

impl State for Export {
    type Command = (usize, String);
    type Answer = String;
    type Query = ();
    type Reply = ();

    fn apply(&mut self, (length, _): (usize, String)) -> String {
        "x".repeat(length)
    }

    fn query(&self, (): ()) {}
}

/// The encoding of a long text begins with five bytes.
const LONGEST_TEXT: usize = MAX_CALL - 5;

fn export(answer: usize, command: usize) -> Check<Export> {
    let check = Check::new(Just((answer, "y".repeat(command))), Just(()));
    check.regressions(None).seed(1).runs_alone(4).longest_run(2).cluster_runs(0)
}

#[test]
fn an_answer_above_the_limit_gets_a_short_report() {
    let finding = export(LONGEST_TEXT + 1, 9000).run().unwrap_err();
    let report = finding.to_string();
    assert!(finding.cause == Cause::Fails && report.contains("too large") && report.len() < 600);
}

#[test]
fn an_answer_at_the_limit_is_not_accused() {
    export(LONGEST_TEXT, 0).run().unwrap();
}

#[test]
fn a_command_that_a_service_refuses_for_its_size_is_not_applied() {
    export(LONGEST_TEXT + 1, MAX_CALL).run().unwrap();
}
