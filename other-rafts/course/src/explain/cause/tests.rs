//! Steps of right code, which break no obligation.

use serde_json::{Value, json};

use super::causes;
use crate::run::record::{RunRecord, StepRecord};
use crate::run::script::{ScriptStep, StepKind};
use crate::shared::damage::Damage;

/// A run of three servers.
#[derive(Default)]
struct Run(Vec<(ScriptStep, Option<StepRecord>)>);

impl Run {
    fn step(&mut self, server: usize, what: StepKind, peer: usize, record: Value) {
        let step = ScriptStep { peer, ..ScriptStep::local(self.0.len() + 1, server, what) };
        self.0.push((step, Some(serde_json::from_value(record).unwrap())));
    }

    /// Lets a server win a term with the vote of S2, and append a command. Its requests show `shown` as their term.
    fn elect(&mut self, leader: usize, term: u64, shown: Option<u64>) {
        let request = message("RequestVote", json!({"to": 2, "term": shown, "index": 0}));
        let reply = message("RequestVote", json!({"term": term, "success": 1}));
        let exchange = |leads| json!({"term": term, "log": [], "leads": leads, "request": request, "reply": reply});
        self.step(
            leader,
            StepKind::Timeout,
            0,
            json!({"term": term, "log": [], "sent": [request]}),
        );
        self.step(2, StepKind::Request, leader, exchange(false));
        self.step(leader, StepKind::Reply, 2, exchange(true));
        self.step(
            leader,
            StepKind::Start,
            0,
            json!({"term": term, "leads": true, "log": [entry(term)]}),
        );
    }

    /// S0 has an entry of term 1. S1 leads term 2, and has committed another one.
    fn with_a_conflict() -> Run {
        let mut run = Run::default();
        run.elect(0, 1, Some(1));
        run.elect(1, 2, Some(2));
        let mut record = taken(append(0), &[entry(2)], 0);
        run.step(2, StepKind::Request, 1, record.clone());
        (record["leads"], record["commit"]) = (json!(true), json!(1));
        run.step(1, StepKind::Reply, 2, record);
        run
    }

    fn marked(self) -> Option<usize> {
        let start = vec![StepRecord::default(); 3];
        let played = RunRecord { start, steps: self.0, failure: None };
        causes(&played, Damage::DifferentCommands).first().map(|it| it.step)
    }
}

fn entry(term: u64) -> Value {
    json!({"term": term, "command": (100 + term).to_string()})
}

fn message(method: &str, mut fields: Value) -> Value {
    fields["method"] = json!(method);
    fields
}

fn append(commit: u64) -> Value {
    message(
        "AppendEntries",
        json!({"term": 2, "index": 0, "commit": commit, "entries": [entry(2)]}),
    )
}

/// Returns a server of term 2 after a request that is accepted.
fn taken(request: Value, log: &[Value], commit: u64) -> Value {
    let mut record =
        json!({"term": 2, "log": log, "commit": commit, "reply": {"term": 2, "success": 1}});
    record["request"] = request;
    record
}

#[test]
fn a_follower_may_replace_an_entry_and_learn_of_its_commit_in_one_step() {
    for (log, marked) in [(entry(2), None), (entry(1), Some(11))] {
        let mut run = Run::with_a_conflict();
        run.step(0, StepKind::Request, 1, taken(append(1), &[log], 1));
        assert_eq!(run.marked(), marked);
    }
}

#[test]
fn a_commit_index_may_be_at_a_snapshot_that_is_not_stored_yet() {
    let mut run = Run::with_a_conflict();
    let snapshot = message("InstallSnapshot", json!({"term": 2, "index": 1, "log_term": 2}));
    run.step(0, StepKind::Request, 1, taken(snapshot, &[], 1));
    assert_eq!(run.marked(), None);
}

#[test]
fn an_election_is_not_judged_if_the_term_of_its_request_is_not_found() {
    let mut run = Run::default();
    run.elect(0, 1, None);
    assert_eq!(run.marked(), None);
}
