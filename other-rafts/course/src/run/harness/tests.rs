//! The harness checks two properties of Figure 3 itself, in Go, because a generated test has to fail without this
//! program. Here its verdicts are compared with those of the definitions in Rust, on the same random runs.
//!
//! The harness sees what a service sees, and so is weaker in two ways. It compares commands without their terms. And
//! it does not mind if one server wins the same term twice.

use std::collections::BTreeSet;
use std::time::Duration;

use raft_cli::interrupt::Interrupt;
use raft_core::{Entry, Index, Payload, Term};
use raft_view::history::{Fact, Finding, History};

use super::{Detail, Harness};
use crate::build::build_folder::{BuildFolder, Built};
use crate::build::go::Go;
use crate::build::solution::find;
use crate::run::record::RunRecord;
use crate::run::script::Script;
use crate::shared::damage::Damage;
use crate::shared::deadline::Deadline;
use crate::shared::stage::Stage;
use crate::tests::subject::subject;

const SEEDS: u64 = 150;

/// The harness records no more steps of a run; see `recorder.go`.
const MAX_RECORDED: usize = 800;

/// The first step that breaks one of the two properties, from 1 on, and the damage.
type Verdict = Option<(usize, Damage)>;

fn verdict_of_go(run: &RunRecord) -> Verdict {
    let is_compared = |it: &Damage| matches!(it, Damage::TwoLeaders | Damage::DifferentCommands);
    run.damage().filter(is_compared).map(|damage| (run.steps.len(), damage))
}

fn verdict_of_rust(run: &RunRecord) -> Verdict {
    let (mut history, mut leaders) = (History::default(), BTreeSet::new());
    (1..).zip(&run.steps).find_map(|(number, (step, record))| {
        let record = record.as_ref()?;
        let applied = (1..).zip(&record.commands).map(|(index, command)| {
            let payload = Payload::Command(command.as_str().into());
            Fact::Applied(Index(index), Entry { term: Term::ZERO, payload })
        });
        let has_won = record.leads && leaders.insert((step.server, record.term));
        let won = has_won.then(|| Fact::Won(Term(record.term.cast_unsigned())));
        match applied.chain(won).find_map(|fact| history.record(&fact))? {
            Finding::TermWonBefore => Some((number, Damage::TwoLeaders)),
            _ => Some((number, Damage::DifferentCommands)),
        }
    })
}

/// Compares the verdicts on random runs of our own solution with one edit. Returns the damage of the runs.
fn compared(old: &str, new: &str) -> Vec<Option<Damage>> {
    let copy = subject(|right| vec![("raft.go", right.replace(old, new))]);
    let (interrupt, solution) = (Interrupt::default(), find(copy.path()).unwrap().remove(0));
    let deadline = Deadline::new(Duration::from_mins(10), &interrupt);
    let folder = BuildFolder::new(&Go::find().unwrap(), &solution, 1 << 30, deadline).unwrap();
    let Built::Program(command, _) = folder.explorer(deadline).unwrap() else {
        panic!("not built")
    };
    let (mut harness, _) = Harness::probe(&command, false, deadline).unwrap();
    let walk = Some(harness.profile.up_to(Stage::Snapshots));
    let runs = (1..=SEEDS).filter_map(|seed| {
        let run = harness.play(&Script::empty(3, seed), walk, Detail::Records, deadline);
        let run = run.unwrap().filter(|run| run.steps.len() < MAX_RECORDED)?;
        let (go, rust) = (verdict_of_go(&run), verdict_of_rust(&run));
        // The harness reports only the first damage of a step, which may be of another kind.
        let is_hidden = go.is_none()
            && run.damage().is_some()
            && rust.is_some_and(|(step, _)| step == run.steps.len());
        assert!(go == rust || is_hidden, "seed {seed}: {go:?} in Go, {rust:?} in Rust");
        Some(go.map(|(_, damage)| damage))
    });
    runs.collect()
}

#[test]
#[ignore = "merge: needs Go 1.27"]
fn go_and_rust_find_two_leaders_at_the_same_steps() {
    let damage = compared("isFree && ", "(isFree || true) && ");
    assert!(damage.contains(&Some(Damage::TwoLeaders)) && damage.contains(&None), "{damage:?}");
}

#[test]
#[ignore = "merge: needs Go 1.27"]
fn go_and_rust_find_different_commands_at_the_same_steps() {
    let damage = compared("rf.termAt(prev) != args.PrevLogTerm", "false");
    let found = Some(Damage::DifferentCommands);
    assert!(damage.contains(&found) && damage.contains(&None), "{damage:?}");
}
