//! A search in which an action without a bound raises a counter gives up, and names the counter.

use std::path::Path;

use raft_checker::config::BoundedConfig;
use raft_checker::search::bounded_cluster::BoundedCluster;
use raft_checker::search::over_any_network;
use raft_core::{Config, Effect, HaltReason, Index, Input, Node, Paper, PersistentState, Role};
use raft_explore::any_network::{Options, Outcome};
use raft_explore::control::Control;
use raft_view::protocol::{Memory, Protocol};
use raft_view::verdict::Network;

use super::small;

/// Raft with a change before each step.
struct Changed(fn(&mut Node, Input) -> Input);

impl Protocol for Changed {
    fn step(&self, node: &mut Node, memory: &mut Memory, input: Input, effects: &mut Vec<Effect>) {
        let input = self.0(node, input);
        Paper.step(node, memory, input, effects);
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

fn search(change: fn(&mut Node, Input) -> Input) -> (Outcome<BoundedCluster>, Option<String>) {
    let bounds = "max_term = 2\nproposals = 0\nheartbeats = 0\nin_flight = 2\ntransfers = \"any\"";
    let config = small(2, "atomic", "at-once", bounds);
    let cluster = BoundedCluster::new(config, Network::Any, Changed(change));
    let options = Options { prune: false, max_expanded: 30_000, ..Options::default() };
    let cluster = cluster.watching_growth().past_violations();
    let explored = over_any_network(cluster, options, &Control::default());
    assert!(explored.outcome.expanded < options.max_expanded);
    let counter = explored.system().growing_counter().map(str::to_owned);
    assert_eq!(explored.outcome.complete, counter.is_none());
    (explored.outcome, counter)
}

#[test]
fn nothing_grows_in_raft() {
    assert_eq!(search(|_, input| input).1, None);
}

#[test]
fn a_round_for_each_heartbeat_is_named() {
    let (_, counter) = search(|node, input| {
        if let (Input::Heartbeat, Role::Leader(leadership)) = (&input, &mut node.role) {
            leadership.read_round.0 += 1;
        }
        input
    });
    assert_eq!(counter.as_deref(), Some("node.role.leader.read_round"));
}

#[test]
fn an_entry_for_each_heartbeat_is_named() {
    let (_, counter) = search(|_, input| match input {
        Input::Heartbeat => Input::Propose { commands: vec!["x".into()] },
        other => other,
    });
    assert!(counter.as_ref().is_some_and(|name| name.starts_with("node.log")), "{counter:?}");
}

#[test]
fn a_term_for_each_heartbeat_is_named() {
    let (_, counter) = search(|node, input| match input {
        Input::Heartbeat => {
            node.role = Role::Follower { leader: None, in_contact: false };
            Input::ElectionTimeout
        }
        other => other,
    });
    assert_eq!(counter.as_deref(), Some("node.current_term"));
}

#[test]
fn a_search_past_violations_comes_to_its_end() {
    let (outcome, _) = search(|node, input| {
        if let (Input::Heartbeat, Role::Leader(_)) = (&input, &node.role) {
            node.commit_index = node.log.last_index();
        }
        input
    });
    assert!(outcome.complete && outcome.findings.broken != 0);
}

#[test]
fn any_number_of_what_raises_a_counter_is_refused_with_the_counter() {
    for (key, counter) in [
        ("max_term", "current_term"),
        ("proposals", "the log"),
        ("changes", "the log"),
        ("reads", "read_round"),
    ] {
        let text = format!("[bounds]\n{key} = \"any\"");
        let error = BoundedConfig::parse(Path::new("any.toml"), &text).unwrap_err().to_string();
        assert!(error.contains(&format!("{counter} would grow without bound")), "{error}");
    }
}
