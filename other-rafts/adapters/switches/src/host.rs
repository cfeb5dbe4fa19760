//! A server as the checker sees it: its inputs and its view.

use std::fmt::Debug;
use std::mem::take;

use clap::ValueEnum;
use raft_driver::{
    About, HostInput, HostOutput, Input, Offers, Output, Raft, Role, Server, Timing, View,
};

use crate::clock::LONGEST_TIMEOUT;
use crate::job::Kind;
use crate::lease::DRIFT;
use crate::log::Servers;
use crate::node::Node;
use crate::parts::{Disk, Timer};
use crate::switches::Switches;

/// A server with its disk and its state machine.
pub struct Host(Node);

impl Raft for Switches {
    type Server = Host;

    fn start(&self, id: u64, servers: &[u64]) -> Host {
        let mut disk = Disk::default();
        disk.snapshot.config.members.voters = set(servers);
        let mut node = Node::boot(id, *self, disk);
        node.set_timers();
        Host(node)
    }

    fn about(&self) -> About {
        let bug = self.bug.and_then(|bug| bug.to_possible_value());
        let bug = bug.as_ref().map_or("no bug", |bug| bug.get_name());
        let limit = if self.jobs.has(Kind::Write) {
            "a server waits for the write of its term and vote"
        } else if self.jobs.has(Kind::Apply) {
            "a server waits for each write"
        } else {
            "what is committed is applied at once"
        };
        About { name: format!("a Raft with switches ({bug})"), limits: vec![limit.into()] }
    }

    fn offers(&self) -> Offers {
        let (mut offers, mut timing) = (Offers::default(), Timing::new(LONGEST_TIMEOUT));
        timing.drift = self.lease.then_some(DRIFT);
        offers.jobs = self.jobs.each().map(|kind| kind.to_string()).collect();
        (offers.errors, offers.joining) = (self.errors, self.joining);
        (offers.outcomes, offers.retries) = (self.clients, self.clients);
        (offers.any_server, offers.clock) = (self.any_server, self.clock.then_some(timing));
        offers
    }
}

impl Host {
    /// Does what every input has in common, around what this one does.
    fn step(&mut self, out: &mut Output, take_input: impl FnOnce(&mut Node)) {
        let node = &mut self.0;
        node.earlier_disks.clear();
        if node.role == Role::Stopped {
            return;
        }
        node.out = take(out);
        node.errors.present = node.errors.next.take();
        take_input(node);
        node.applies_unstored &= node.leads();
        node.note_learner();
        node.carry_out_stop();
        node.set_timers();
        *out = take(&mut node.out);
    }

    fn restart(&mut self, writes: Option<u64>) {
        let node = &mut self.0;
        let torn = writes.and_then(|done| node.earlier_disks.get(usize::try_from(done).ok()?));
        *node = Node::boot(node.id, node.switches, torn.unwrap_or(&node.disk).clone());
    }
}

impl Server for Host {
    fn input(&mut self, input: &Input, out: &mut Output) {
        if let Input::Restart { writes } = input {
            self.restart(*writes);
        }
        self.step(out, |node| match input {
            Input::Receive { from, message, .. } => {
                if let Ok(message) = serde_json::from_str(message) {
                    node.receive(*from, message);
                }
            }
            Input::ElectionTimeout => node.fire(Timer::Election),
            Input::LeaderSilent => node.fire(Timer::LeaderSilent),
            Input::Heartbeat => node.fire(Timer::Heartbeat),
            Input::CheckQuorum => node.fire(Timer::CheckQuorum),
            Input::EndTransfer => node.fire(Timer::Transfer),
            Input::Snapshot => node.take_snapshot(),
            Input::Read { id } => node.read(*id),
            Input::Propose { command } => node.propose(command),
            Input::ChangeMembers { voters, learners } => {
                node.change_members(set(voters), set(learners));
            }
            Input::Transfer { to } if node.leads() => node.transfer(*to),
            _ => {}
        });
    }

    fn host_input(&mut self, input: &HostInput, out: &mut Output) {
        self.step(out, |node| match input {
            HostInput::Hold { kind } => node.jobs.hold(kind),
            HostInput::Finish { job } => node.finish(job),
            HostInput::Release => node.release(),
            HostInput::Error { operation } => node.errors.next = Some(operation.clone()),
            HostInput::Wait { ms } => node.wait(*ms),
            _ => {}
        });
    }

    fn host_output(&mut self) -> HostOutput {
        let mut told = take(&mut self.0.told);
        told.jobs = self.0.jobs.next().map(|(_, job)| job.to_string()).collect();
        told.timer = self.0.clock.next();
        told
    }

    fn view(&self) -> View {
        let node = &self.0;
        let mut view = View {
            term: node.term,
            voted_for: node.vote,
            role: node.role,
            leader: node.leader,
            snapshot: node.snapshot.last,
            log: node.log.entries.iter().map(Into::into).collect(),
            commit: node.commit,
            applied: node.applied,
            commands: node.commands.clone(),
            disk: Some(serde_json::to_string(&node.disk).expect("a disk has no maps")),
            ..View::default()
        };
        // The snapshot and the base of the log are always as on the disk, or as in a write under way.
        view.more("members", &node.config);
        view.more("votes", &node.votes);
        view.more("blocks a candidate", &node.blocks_candidate);
        if node.leads() {
            view.followers.clone_from(&node.followers);
            view.more("answered", &node.answered);
            view.more("reads", &node.reads);
            view.more("successor", &node.successor);
        } else {
            show(&mut view, "former followers", &node.followers);
        }
        show_host(&mut view, node);
        view
    }
}

fn show_host(view: &mut View, node: &Node) {
    show(view, "jobs", &node.jobs);
    show(view, "error", &node.errors.next);
    show(view, "reports", &node.reports);
    show(view, "acknowledgements", &node.debts);
    show(view, "tables", &node.tables);
    show(view, "notified, not applied", &(node.notified - node.applied));
    show(view, "applies unstored", &node.applies_unstored);
    show(view, "proposals", &node.proposals);
    show(view, "forwarded reads", &node.forwarded);
    show(view, "askers", &node.askers);
    show(view, "read indexes", &node.read_indexes);
    show(view, "windows", &node.windows);
    show(view, "clock", &node.clock);
    show(view, "lease", &node.lease);
    show(view, "backs a lease", &node.backs_lease);
    show(view, "received snapshot", &node.received_snapshot);
    show(view, "asked successor", &node.asked_successor);
    show(view, "was a learner", &node.was_learner);
}

/// Adds to a view what is in use.
fn show<T: Debug + Default + PartialEq>(view: &mut View, name: &str, content: &T) {
    if *content != T::default() {
        view.more(name, content);
    }
}

fn set(servers: &[u64]) -> Servers {
    servers.iter().copied().collect()
}
