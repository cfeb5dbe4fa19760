//! Every input reaches every role, in each search and in random runs.

use std::sync::Arc;

use raft_checker::check::{Options, Verdict, check};
use raft_checker::config::Strategy;
use raft_checker::control::Control;
use raft_checker::runs::generator::settings;
use raft_checker::runs::lenient::Test;
use raft_core::{Effect, Input, Node, Paper, Role, step};

use crate::invariants::{config, exhaustive_searches};
use crate::variants::Changed;

type Step = fn(&mut Node, Input, &mut Vec<Effect>);

/// Each bug needs an input that its role should ignore or refuse. The text has the bounds that allow that input.
const BUGS: [(&str, Step); 8] = [
    ("reads = 1", |node, input, effects| match input {
        Input::Read { id } if is_following(node) => {
            effects.push(Effect::ReadReady { id, read_index: node.last_applied });
        }
        input => step(&Paper, node, input, effects),
    }),
    ("", |node, input, effects| {
        spoil_if(matches!(input, Input::Propose { .. }), node, input, effects);
    }),
    ("", |node, input, effects| spoil_if(matches!(input, Input::Heartbeat), node, input, effects)),
    ("", |node, input, effects| {
        spoil_if(matches!(input, Input::CheckQuorum), node, input, effects);
    }),
    ("", |node, input, effects| {
        spoil_if(matches!(input, Input::EndTransfer), node, input, effects);
    }),
    ("transfers = 1", |node, input, effects| {
        spoil_if(matches!(input, Input::TransferLeadership { .. }), node, input, effects);
    }),
    ("members = [{ voters = [1] }]", |node, input, effects| {
        spoil_if(matches!(input, Input::ChangeMembers { .. }), node, input, effects);
    }),
    ("", |node, input, effects| {
        if node.is_leader() && input == Input::ElectionTimeout {
            node.commit_index = node.log.last_index();
        }
        step(&Paper, node, input, effects);
    }),
];

fn is_following(node: &Node) -> bool {
    matches!(node.role, Role::Follower { leader: Some(_), .. })
}

/// Lets a follower take its whole log for committed, and then refuse or ignore the input as usual.
fn spoil_if(is_meant: bool, node: &mut Node, input: Input, effects: &mut Vec<Effect>) {
    if is_meant && is_following(node) {
        node.commit_index = node.log.last_index();
    }
    step(&Paper, node, input, effects);
}

#[test]
fn every_search_finds_a_bug_in_the_handler_of_another_role() {
    for (number, (bounds, bug)) in BUGS.into_iter().enumerate() {
        let asked = config(&format!("servers = 2\n[bounds]\nterms = 2\n{bounds}"));
        for (network, strategy) in exhaustive_searches() {
            let (network, strategy) = (Some(network), Some(strategy));
            let mutant = Some(Arc::new(Changed(bug)) as _);
            let options = Options { network, strategy, mutant, ..Options::default() };
            let summary = check(&asked, &options, &Control::default()).unwrap().summary;
            assert_eq!(summary.verdict, Verdict::Violated, "bug {number}, {strategy:?}");
        }
    }
}

#[test]
fn the_layered_search_alone_suspects_a_bug_in_the_handler_of_another_role() {
    for (number, (bounds, bug)) in BUGS.into_iter().enumerate() {
        let asked = config(&format!("servers = 2\n[bounds]\nterms = 2\n{bounds}"));
        let options = Options {
            strategy: Some(Strategy::Layered),
            mutant: Some(Arc::new(Changed(bug)) as _),
            max_random_steps: 0,
            max_exact_states: 0,
            ..Options::default()
        };
        let cells = check(&asked, &options, &Control::default()).unwrap().cells.unwrap();
        assert!(cells.suspicion.is_some_and(|it| it.contains("may be violated")), "bug {number}");
    }
}

#[test]
fn random_runs_find_a_bug_in_the_handler_of_another_role() {
    for (number, (_, bug)) in BUGS.into_iter().enumerate() {
        let (bug, rng) = (Changed(bug), &mut fastrand::Rng::with_seed(0));
        let fails = |_| {
            let seeds: Vec<u64> = std::iter::repeat_with(|| rng.u64(..)).take(30).collect();
            let settings = settings(3, 0, rng.u16(..));
            Test::of(&bug).run_phases(&settings, rng.u64(..), &seeds).violation.is_some()
        };
        assert!((0..500).any(fails), "bug {number}");
    }
}
