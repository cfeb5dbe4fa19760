//! Finds out which clause of a property a run violates. For a liveness property, finds the schedule in which the
//! cluster is stuck.

use raft_trace::Settings;
use raft_view::Viewed as _;
use raft_view::notation::describe_envelope;
use raft_view::properties::{Property, monotonic};
use raft_view::protocol::Protocol;

use crate::cluster::server::{Event, Observer, Server};
use crate::cluster::unfolded_server::UnfoldedServer;
use crate::node_properties::stall::Stall;
use crate::node_properties::{
    disk_is_fact, honest_pre_votes, no_captive_leader, one_change_at_a_time, promise_is_durable,
    reads_end, recovers_on_any_graph, snapshot_prefix, transfer_ends, undisturbed, votes_are_facts,
};
use crate::runs::replay::Replay;

/// A replayed run, with the settings and the protocol that are needed to execute its steps again.
pub(crate) struct Rerun<'a> {
    pub(crate) replay: &'a Replay,
    pub(crate) settings: &'a Settings,
    pub(crate) protocol: &'a dyn Protocol,
}

impl Rerun<'_> {
    /// Returns the schedule from the end of the run that violates a property which runs one schedule.
    pub(crate) fn stall(&self, property: Property) -> Option<Stall> {
        let Rerun { replay, settings, protocol } = *self;
        let end = replay.before(replay.steps.len());
        match property {
            // If `CanRecover` is violated too, its lasso is enough.
            Property::RecoversOnAnyGraph if replay.stuck.is_none() => Some(
                recovers_on_any_graph::stall(settings, protocol, end, replay.unsettled.as_ref()?),
            ),
            Property::TransferEnds => transfer_ends::stall(settings, protocol, end),
            _ => None,
        }
    }

    /// Returns the clause that fails in a step, or in the state after it. Returns `None` if the property has only one
    /// clause.
    pub(crate) fn clause(&self, property: Property, place: usize) -> Option<String> {
        let Rerun { replay, settings, protocol } = *self;
        let step = &replay.steps[place];
        let (action, id) = (&step.action, step.action.server());
        let of_cluster = match property {
            Property::Undisturbed => {
                undisturbed::check_clauses(settings, protocol, &step.after).err().map(|it| it.1)
            }
            Property::NoCaptiveLeader if !step.broken.contains(property) => Some(
                "a leader that hears from nobody would still lead after two checks of its quorum",
            ),
            Property::VotesAreFacts => {
                let servers: Vec<_> = step.after.servers.iter().map(UnfoldedServer::of).collect();
                votes_are_facts::failed_clause(
                    &Vec::from_iter(&servers),
                    &step.after.history.variant,
                )
            }
            _ => None,
        };
        if of_cluster.is_some() {
            return of_cluster.map(str::to_owned);
        }
        let before = replay.before(place).server(id?)?;
        let (mut after, mut events) = (before.clone(), FailedEvent { property, clause: None });
        let reaction = after.run_observed(settings, protocol, action, &mut events).ok()?;
        let nodes = before.node().zip(after.node());
        let clause = match property {
            Property::Monotonic => return decrease(before, &after),
            Property::TransferEnds => nodes.and_then(|(was, is)| {
                let is_early = transfer_ends::broken_by_leaving(was, is, action, &reaction.sent);
                transfer_ends::failed_clause(was, is, action)
                    .or(is_early.then_some(transfer_ends::EARLY_TIMEOUT_NOW))
            }),
            Property::NoCaptiveLeader => nodes
                .filter(|(was, is)| no_captive_leader::broken(was, is, action))
                .map(|_| "the leader counts as an answer what answers no request of its term"),
            Property::OneChangeAtATime => {
                nodes.and_then(|(was, is)| one_change_at_a_time::failed_clause(was, is))
            }
            Property::PreVotesAreHonest => {
                honest_pre_votes::failed_clause(before, &after, action, &reaction.sent)
            }
            Property::DiskIsFact => disk_is_fact::failed_clause(&after),
            Property::SnapshotIsPrefix => {
                snapshot_prefix::broken_at_base(&after.disk.log).then_some(WRONG_CONTENTS)
            }
            Property::Reads if reads_end::forgotten(before, &after, &reaction.facts) => {
                Some("an accepted read is dropped without a reply")
            }
            Property::Reads => Some("a read is served from a state that lacks a committed entry"),
            _ => None,
        };
        events.clause.or(clause.map(str::to_owned))
    }
}

const WRONG_CONTENTS: &str = "a snapshot's data does not match its last index, term or members";

fn decrease(before: &Server, after: &Server) -> Option<String> {
    if after.disk.current_term < before.disk.current_term {
        return Some("the term on the disk decreases".to_owned());
    }
    let sentence = monotonic::violation(&before.view(), &after.view())?;
    Some(sentence.trim_end_matches('.').replacen("The", "the", 1))
}

/// An observer that finds which event within a step violates a property.
struct FailedEvent {
    property: Property,
    clause: Option<String>,
}

impl Observer for FailedEvent {
    fn observe(&mut self, event: Event<'_>) {
        let clause = match (self.property, event) {
            (Property::TransferEnds, Event::MessageLeaves { envelope, process, .. }) => {
                transfer_ends::broken_by_message(envelope, process)
                    .then(|| transfer_ends::EARLY_TIMEOUT_NOW.to_owned())
            }
            (Property::PromiseIsDurable, Event::MessageLeaves { envelope, disk, process }) => {
                promise_is_durable::broken_by(envelope, disk, process).then(|| {
                    let wrong = if promise_is_durable::is_untrue(envelope, process) {
                        "misstates its sender's log. The message is wrong, not the disk"
                    } else {
                        "leaves before its disk has what it says"
                    };
                    format!("`{}` {wrong}", describe_envelope(envelope))
                })
            }
            (
                Property::SnapshotIsPrefix,
                Event::SnapshotOffered { snapshot, commit_before, node },
            ) => snapshot_prefix::broken_by_install(snapshot, commit_before, node).then(|| {
                "after the installation, the log has another term at the snapshot's index"
                    .to_owned()
            }),
            (Property::SnapshotIsPrefix, Event::Restores(snapshot)) => {
                snapshot_prefix::broken_by_contents(snapshot).then(|| WRONG_CONTENTS.to_owned())
            }
            (Property::StateMachineSafety, Event::AppliesOutOfOrder) => {
                Some("the state machine gets an entry that is not its next one".to_owned())
            }
            _ => None,
        };
        self.clause = self.clause.take().or(clause);
    }
}
