//! Checks the properties that must hold in the whole cluster, along the global order.
//!
//! The [`Monitor`] checks Figure 3 and the other properties that views show. This file adds those that need the inside
//! of raft-core:
//!
//! | property | checked |
//! | --- | --- |
//! | vote-once | at each vote that leaves or is counted |
//! | votes-are-facts | at each election |
//! | match-is-fact | for the follower that has just answered |
//! | snapshot-is-prefix | each snapshot's position is a committed one; its data is not checked |
//! | reads | the served state reflects every entry that was committed when the read began |
//! | nothing-rejected, nobody-halts | no step has such an effect |
//!
//! Three properties are not checked again: commit-not-stalled, disk-is-fact and promise-is-durable. They concern single
//! steps, and each step of the log is a step of the model.
//!
//! Every order in which messages are received after they were sent is a run of the model. So it
//! does not matter which of these orders is checked.

use std::collections::BTreeSet;
use std::sync::Arc;

use raft_checker::node_properties::snapshot_prefix;
use raft_core::{Effect, Index, LogPosition, LogWrite, Membership, Node, NodeId, TermAt};
use raft_view::monitor::{Broken, Monitor, broken, first_written, names};
use raft_view::properties::{Property, reads, vote_once};
use raft_view::{LogView, View};

use super::refusal::Refusal;
use super::replica::{Before, Released, Replica, counts_own_vote};

/// Returns the refusal of a step of a server that breaks a property.
pub(super) fn refusal(Broken { property, detail, .. }: Broken, replica: &Replica) -> Refusal {
    Refusal::Property { property, detail, asked: replica.rules.asked() }
}

/// The history of the cluster along the global order.
#[derive(Debug, Default)]
pub(super) struct History {
    /// Whether the cluster ran before the logs begin.
    resumed: bool,
    pub(super) monitor: Monitor,
    /// The members with whom a leader has committed last.
    committed_by: Option<Arc<Membership>>,
}

impl History {
    /// Creates an empty history. With `resumed`, there is an earlier history, which is unknown.
    pub(super) fn new(resumed: bool) -> History {
        let monitor = if resumed { Monitor::resumed() } else { Monitor::default() };
        History { resumed, monitor, committed_by: None }
    }

    /// Checks the start of a server, the first one or a later one.
    pub(super) fn started(
        &mut self,
        replicas: &[Replica],
        who: usize,
        first: bool,
    ) -> Result<(), Broken> {
        let Some(node) = &replicas[who].node else { return Ok(()) };
        let view = View::of_node(node);
        if first && self.resumed {
            self.monitor.check_log(&view, Index::ZERO)?;
            if view.applied >= self.monitor.committed() {
                self.committed_by = Some(node.membership.clone());
            }
            self.monitor.assume(&view);
        }
        self.monitor.check_commit(&view)?;
        self.on_majority(replicas)
    }

    /// Checks a step of a server.
    pub(super) fn stepped(
        &mut self,
        replicas: &mut [Replica],
        who: usize,
        before: &Before,
        effects: &[Effect],
        released: &Released,
    ) -> Result<(), Broken> {
        let Some(node) = &replicas[who].node else { return Ok(()) };
        let view = View::of_node(node);
        effects.iter().try_for_each(|effect| self.asked_for(effect))?;
        if let Some(snapshot) = &before.offered
            && snapshot_prefix::broken_by_install(snapshot, before.view.commit, node)
        {
            let detail = format!("after a snapshot up to {}", snapshot.last_included_index);
            return broken(Property::SnapshotIsPrefix, detail);
        }
        self.monitor.check_step(&before.view, &view, first_written(effects))?;
        if view.leads().is_some() && !view.still_leads(&before.view) {
            votes_are_facts(replicas, node)?;
        }
        let commits = view.commits_as_leader(&before.view);
        if commits {
            self.committed_by = Some(node.membership.clone());
            let others = replicas.iter().filter_map(|replica| replica.node.as_ref());
            let mut later = others.filter(|other| other.current_term > view.term);
            later.try_for_each(|other| self.monitor.check_leader(&View::of_node(other)))?;
        }
        if let Some(follower) = before.answers {
            match_is_fact(replicas, &view, follower)?;
        }
        if commits || before.durable != replicas[who].world.durable() {
            self.on_majority(replicas)?;
        }
        votes_once(&mut replicas[who], released)?;
        self.reads(&mut replicas[who], before, effects)
    }

    fn asked_for(&self, effect: &Effect) -> Result<(), Broken> {
        match effect {
            Effect::Rejected(rejection) => {
                broken(Property::NothingRejected, format!("{rejection:?}"))
            }
            Effect::Halt(reason) => broken(Property::NobodyHalts, format!("{reason:?}")),
            Effect::Persist { write, .. } => match &write.log {
                Some(LogWrite::Compact(snapshot) | LogWrite::Install(snapshot)) => {
                    let (index, term) = (snapshot.last_included_index, snapshot.last_included_term);
                    self.monitor.check_snapshot(LogPosition { term, index })
                }
                _ => Ok(()),
            },
            _ => Ok(()),
        }
    }

    /// Checks the disks. In a resumed cluster, a server whose log has not begun yet may have anything.
    fn on_majority(&self, replicas: &[Replica]) -> Result<(), Broken> {
        let Some(members) = &self.committed_by else { return Ok(()) };
        self.monitor.check_disks(members, |id, entry| {
            let started =
                replicas.iter().find(|replica| replica.id == id && replica.node.is_some());
            started.map_or(self.resumed, |replica| {
                LogView::from(&replica.world.disk().log).holds(entry)
            })
        })
    }

    fn reads(
        &self,
        replica: &mut Replica,
        before: &Before,
        effects: &[Effect],
    ) -> Result<(), Broken> {
        if let Some(id) = before.begins {
            replica.reads.insert(id, self.monitor.committed());
        }
        for effect in effects {
            match effect {
                Effect::ReadReady { id, .. } => {
                    let committed = replica.reads.remove(id).unwrap_or_default();
                    let applied = replica.node.as_ref().map_or(Index::ZERO, |n| n.last_applied);
                    if reads::broken(committed, applied) {
                        let detail = format!(
                            "a read was served at index {applied}, but index {committed} was \
                             committed when it began"
                        );
                        return broken(Property::Reads, detail);
                    }
                    replica.counts.reads_served += 1;
                }
                Effect::ReadRefused { id, .. } => {
                    replica.reads.remove(id);
                }
                _ => {}
            }
        }
        Ok(())
    }
}

/// Checks Votes Are Facts, for a new leader.
fn votes_are_facts(replicas: &[Replica], leader: &Node) -> Result<(), Broken> {
    let (id, term) = (leader.id(), leader.current_term);
    let has_voted = |replica: &&Replica| {
        let disk = replica.world.disk();
        disk.current_term > term || (disk.current_term == term && disk.voted_for == Some(id))
    };
    let votes: BTreeSet<NodeId> = replicas.iter().filter(has_voted).map(|r| r.id).collect();
    if !leader.membership.has_majority(|voter| votes.contains(&voter)) {
        let (support, all) = (names(&votes), names(&leader.membership.voters));
        let detail = format!(
            "{id} has no durable majority in term {term}: votes from {support}; voters are {all}"
        );
        return broken(Property::VotesAreFacts, detail);
    }
    Ok(())
}

/// Checks Match Is A Fact, for one follower.
fn match_is_fact(replicas: &[Replica], leader: &View<'_>, follower: NodeId) -> Result<(), Broken> {
    let Some(progress) = leader.progress(follower) else { return Ok(()) };
    let Some(replica) = replicas.iter().find(|replica| replica.id == follower) else {
        return Ok(());
    };
    let (disk, index) = (View::of_disk(follower, replica.world.disk()), progress.match_index);
    let matches = match leader.log.term_at(index) {
        TermAt::Compacted => disk.log.term_at(index) != TermAt::Beyond,
        TermAt::Present(term) => disk.log.holds(LogPosition { term, index }),
        TermAt::Beyond => false,
    };
    if disk.term <= leader.term && !matches {
        let detail = format!("{follower} does not have index {index} on its disk");
        return broken(Property::MatchIsFact, detail);
    }
    Ok(())
}

fn votes_once(replica: &mut Replica, released: &Released) -> Result<(), Broken> {
    let own = replica.node.as_ref().and_then(counts_own_vote).map(|term| (term, replica.id));
    for (term, candidate) in released.votes.iter().copied().chain(own) {
        if vote_once::broken_by(replica.released_vote, term, candidate) {
            let detail = format!("a second vote in term {term}, for {candidate}");
            return broken(Property::VoteOnce, detail);
        }
        if replica.released_vote.is_none_or(|(newest, _)| newest <= term) {
            replica.released_vote = Some((term, candidate));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests;
