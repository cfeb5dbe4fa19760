//! Bugs that show only in a far state are found, shrunk and explained. The right core stands in for the model.

use raft_comparison::{
    Amount, Case, Difference, Functions, Source, answer, is_presumed, shrink, suspects,
};
use raft_core::{
    Config, Effect, HaltReason, Index, Input, Message, Node, Paper, PersistentState, Role, Rule,
    Rules,
};
use raft_testing::repository;
use raft_view::protocol::{Memory, Protocol};

/// Raft-core with another answer to one rule, in the steps for which the function has one.
struct Bug(Rule, fn(&Node, &Input) -> Option<bool>);

struct Answers(Rule, Option<bool>);

impl Rules for Answers {
    fn holds(&self, rule: Rule, answer: bool) -> bool {
        self.1.filter(|_| rule == self.0).unwrap_or(answer)
    }

    fn value(&self, _: Rule, value: u64) -> u64 {
        value
    }
}

impl Protocol for Bug {
    fn step(&self, node: &mut Node, memory: &mut Memory, input: Input, effects: &mut Vec<Effect>) {
        Answers(self.0, self.1(node, &input)).step(node, memory, input, effects);
    }

    fn restart(
        &self,
        config: Config,
        disk: PersistentState,
        applied: Index,
    ) -> Result<Node, HaltReason> {
        Paper.restart(config, disk, applied)
    }
}

const VOTES_BY_ONE_BYTE: Bug = Bug(Rule::CandidateUpToDate, |node, input| {
    let Input::Receive { message: Message::RequestVote(request), .. } = input else { return None };
    let [theirs, own] = [request.last_log, node.log.last()].map(|it| (it.term, it.index.0 % 256));
    Some(theirs >= own)
});

const FORGETS_MANY_READS: Bug = Bug(Rule::ReadsEndWithLeadership, |node, _| {
    matches!(&node.role, Role::Leader(it) if it.reads.len() > 16).then_some(false)
});

const COMMITS_IN_A_LONG_LOG: Bug =
    Bug(Rule::CommitOwnTermOnly, |node, _| (node.log.entries().len() > 100).then_some(true));

impl Bug {
    fn difference(&self, case: &Case) -> Option<Difference> {
        Difference::of(case, self, answer(&Paper, case).unwrap())
    }

    fn smallest(&self) -> Difference {
        let mut found = None;
        for part in Source::Far.parts(Amount::Sample) {
            part.each_case(&mut |case| {
                found = found.take().or_else(|| self.difference(case));
                found.is_none()
            });
        }
        let case =
            shrink(found.expect("the sample shows it").case, |it| self.difference(it).is_some());
        assert!(is_presumed(&case));
        self.difference(&case).unwrap()
    }
}

fn node(difference: &Difference) -> &Node {
    let Case::Step { node, .. } = &difference.case else { panic!("{difference:?}") };
    node
}

fn suspected(difference: &Difference, now: &Functions, earlier: &[Functions]) -> Vec<String> {
    let found = suspects(&difference.case, &difference.fields()[0], now, earlier);
    found.iter().map(|it| format!("{} {}: {}", it.model.name, it.rust.name, it.why)).collect()
}

#[test]
fn a_number_that_is_cut_to_a_byte_shrinks_to_the_edge_of_a_byte() {
    let difference = VOTES_BY_ONE_BYTE.smallest();
    let node = node(&difference);
    assert!(node.log.last_index().0 <= 512 && node.log.entries().len() <= 1, "{node:?}");
    assert!(node.current_term.0 <= 3 && node.membership.members().len() <= 2, "{node:?}");
    let lines = difference.describe();
    assert!(lines.iter().any(|(heading, it)| *heading == "input" && it[0].contains("vote?")));
}

#[test]
fn a_list_shrinks_to_the_threshold() {
    let difference = FORGETS_MANY_READS.smallest();
    let Role::Leader(leadership) = &node(&difference).role else { panic!("{difference:?}") };
    assert_eq!(leadership.reads.len(), 17);
}

#[test]
fn a_log_shrinks_to_the_threshold() {
    let difference = COMMITS_IN_A_LONG_LOG.smallest();
    assert_eq!(node(&difference).log.entries().len(), 101);
    assert!(difference.fields().iter().any(|it| it.path == "node.commit_index"));
}

#[test]
#[ignore = "merge: it needs the Lean model to follow the Rust"]
fn the_function_that_sets_the_field_is_named() {
    let difference = COMMITS_IN_A_LONG_LOG.smallest();
    let now = Functions::read(&repository("")).unwrap();
    let field = difference.fields().into_iter().find(|it| it.path == "node.commit_index").unwrap();
    let found = suspects(&difference.case, &field, &now, &[]);
    assert_eq!((&*found[0].model.name, &*found[0].why), ("raiseCommit", "it sets `commitIndex`"));
}

#[test]
#[ignore = "merge: it needs the Lean model to follow the Rust"]
fn a_changed_function_comes_first_if_the_step_can_use_it() {
    let (difference, now) =
        (VOTES_BY_ONE_BYTE.smallest(), Functions::read(&repository("")).unwrap());
    let mut then = now.clone();
    then.rust.retain(|it| !["grants_vote", "snapshot_taken"].contains(&it.name.as_str()));
    let found = suspected(&difference, &now, &[now.clone(), then]);
    assert_eq!(found[0], "grantsVote grants_vote: only the Rust code has changed");
    assert!(found.iter().all(|it| !it.contains("snapshot")), "{found:?}");

    let mut then = now.clone();
    then.model.retain(|it| it.name != "grantsVote");
    let found = suspected(&difference, &now, &[then]);
    assert_eq!(found[0], "grantsVote grants_vote: only the model has changed");
}

#[test]
fn a_panic_is_a_difference() {
    let panics = Bug(Rule::PersistTerm, |_, _| panic!("on purpose"));
    let node = Node::boot(&Paper, node(&VOTES_BY_ONE_BYTE.smallest()).config.clone()).unwrap();
    let difference = panics.difference(&Case::Step { node, input: Input::Heartbeat }).unwrap();
    assert_eq!(difference.rust, Err("panics"));
}
