//! The search with a monitor, where it merges states that differ in dead messages.

use std::collections::HashSet;
use std::sync::{Arc, Mutex};

use raft_checker::cluster::server::Server;
use raft_checker::config::Network;
use raft_checker::runs::replay::Replay;
use raft_checker::search::bounded_cluster::{BoundedCluster, ViewedServer};
use raft_checker::search::with_monitor_over_any_network;
use raft_core::{Message, Paper};
use raft_explore::RunStep;
use raft_explore::any_network::monitored::DeadMessages;
use raft_explore::any_network::{Look, Monitor};
use raft_explore::control::Control;
use raft_explore::monitor::Judged;
use raft_view::history::History;

type States = HashSet<(Vec<Server>, u32)>;

/// Notes the states. Its memory has a bit for each server that has got one of the chosen messages from an earlier term.
struct Noting {
    is_chosen: fn(&Message) -> bool,
    states: Mutex<States>,
}

struct InState<'a>(&'a Noting, Vec<Server>, u32);

impl Monitor<BoundedCluster> for Noting {
    fn look<'a>(
        &'a self,
        servers: &[&ViewedServer],
        _: &History,
        memory: u32,
    ) -> Box<dyn Look<BoundedCluster> + 'a> {
        Box::new(InState(self, servers.iter().map(|it| it.server.clone()).collect(), memory))
    }
}

impl Look<BoundedCluster> for InState<'_> {
    fn admits(&mut self) -> bool {
        self.0.states.lock().unwrap().insert((self.1.clone(), self.2));
        true
    }

    fn step(
        &mut self,
        step: RunStep<BoundedCluster>,
        _: Option<&ViewedServer>,
        _: Option<&History>,
    ) -> Judged {
        let InState(monitor, servers, memory) = self;
        let RunStep::Receive(it) = step else { return Judged::Taken(*memory) };
        let is_old =
            servers.iter().any(|to| to.id == it.to && it.message.term() < to.current_term());
        Judged::Taken(*memory | u32::from(is_old && (monitor.is_chosen)(&it.message)) << it.to.0)
    }
}

/// Returns the states of a search, after replaying its runs.
fn states(is_chosen: fn(&Message) -> bool, dead: DeadMessages) -> States {
    let config = super::small(2, "atomic", "at-once", "terms = 3\ncommands = 0\ncrashes = 0");
    let system = Arc::new(BoundedCluster::running(config, Network::Any, Arc::new(Paper)));
    let monitor = Noting { is_chosen, states: Mutex::default() };
    let found = with_monitor_over_any_network(
        Arc::clone(&system),
        (&monitor, 0),
        dead,
        1,
        &Control::default(),
    );
    assert!(found.complete);
    (found.covering_runs)(&mut |run| {
        Replay::run(&system.config().settings, &system.plain_actions(run)).unwrap();
        true
    });
    monitor.states.into_inner().unwrap()
}

#[test]
fn merging_changes_no_state_of_a_monitor_that_ignores_dead_messages() {
    let [merged, apart] =
        [DeadMessages::Merged, DeadMessages::Apart].map(|it| states(|_| false, it));
    assert_eq!(merged.symmetric_difference(&apart).next(), None);
}

#[test]
fn merging_hides_no_state_of_a_monitor_that_remembers_dead_messages() {
    let is_ack = |it: &Message| matches!(it, Message::AppendEntriesReply(_));
    let apart = states(is_ack, DeadMessages::Apart);
    assert!(apart.iter().any(|(_, memory)| *memory == 0b110));
    assert!(apart.is_subset(&states(is_ack, DeadMessages::Merged)));
}
