//! What the model predicts for real servers, which take their own steps in an order that a test cannot choose.

use std::collections::HashSet;

use itertools::Itertools as _;
use raft_core::NodeId;
use raft_node_core::Alarm;

use super::action::Action;
use super::pod::Process;
use super::world::{History, World};

/// What a program can see of the server at one pod.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Observation {
    Stopped,
    /// It has no data, and waits for its cluster.
    Searching,
    Fenced,
    /// It does not vote, or has no leader.
    Waiting {
        has_split_alarm: bool,
    },
    /// `writes` has a bit for each write in its state.
    Serving {
        voters: usize,
        learners: usize,
        writes: u8,
        has_split_alarm: bool,
    },
}

impl World {
    pub fn observe(&self, place: usize) -> Observation {
        let pod = &self.pods[place];
        let has_split_alarm =
            self.alarms(place).iter().any(|it| matches!(it, Alarm::SplitBrain(_)));
        match (&pod.process, pod.data()) {
            (Process::Stopped, _) => Observation::Stopped,
            (Process::Member(member), _) if member.obstacle().is_some() => Observation::Fenced,
            (_, None) => Observation::Searching,
            (_, Some(data)) if data.is_voter() && self.leader_of(place).is_some() => {
                Observation::Serving {
                    voters: data.log.membership.voters.len(),
                    learners: data.log.membership.learners.len(),
                    writes: data.log.writes,
                    has_split_alarm,
                }
            }
            _ => Observation::Waiting { has_split_alarm },
        }
    }

    pub(super) fn describe(&self, place: usize) -> String {
        let state = match self.observe(place) {
            Observation::Stopped => "is stopped",
            Observation::Searching => "looks for its cluster",
            Observation::Fenced => "is fenced",
            Observation::Waiting { .. } => "is not ready",
            Observation::Serving { .. } => "takes writes",
        };
        let disk = self.pods[place].data().map_or("no data".to_owned(), |data| {
            // Only the last bits of a drawn id differ.
            let short = |id: &NodeId| NodeId(id.0 & 0xffff);
            let (id, writes, members) =
                (short(&data.identity.id), data.log.writes.count_ones(), &data.log.membership);
            let [voters, learners] =
                [&members.voters, &members.learners].map(|it| it.iter().map(short).join(" "));
            format!(
                "id {id}, voters [{voters}], learners [{learners}], {writes} of {} writes",
                self.history.writes
            )
        });
        format!("pod {place} {state}: {disk}")
    }

    /// Returns all states in which the servers can come to rest by themselves, if these `faults` may happen meanwhile.
    pub fn outcomes(self, faults: &[Action]) -> Vec<World> {
        let (mut seen, mut open, mut at_rest) = (HashSet::new(), vec![self], Vec::new());
        while let Some(mut world) = open.pop() {
            world.history = History { writes: world.history.writes, ..History::default() };
            if !seen.insert(world.clone()) {
                continue;
            }
            let next: Vec<World> = world.own_steps().filter_map(|it| world.after(it)).collect();
            open.extend(faults.iter().filter_map(|it| world.after(*it)));
            if next.is_empty() {
                at_rest.push(world);
            }
            open.extend(next);
        }
        at_rest
    }
}
