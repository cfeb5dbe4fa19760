//! **Committed on a majority** (paper, section 5.3, with Figure 2's "updated on stable storage
//! before responding"): every committed entry is in the durable log or the durable snapshot of a
//! majority of the voters.
//!
//! Exactly: this holds at every moment after a leader committed the entry. Servers that are down
//! count with the contents of their disks. The voters are those of the latest committed configuration; of a
//! joint one, the new ones. A leader commits a configuration only with all entries before it, so those are on
//! a majority of its voters as well. The paper implies this and does not say it. The property
//! detects deep bugs early: data that one more crash and two more elections could lose is reported
//! at once.
//!
//! That is all for joint consensus (paper, section 6). With single-server changes (thesis, section 4.1), a leader
//! counts by its latest configuration alone, committed or not. Two of three voters then commit what is only on
//! half of the former four. That is safe, because every majority of the four has one of the two. So a
//! [`Shortfall`] is none if it [is safe by](Shortfall::is_safe_by) the voters that a leader has counted.
//!
//! A server that keeps no commands counts with the entry's term, but some server has to have the command.
//!
//! Witness: an entry is committed and one server does not have it.

use std::collections::BTreeSet;
use std::fmt;

use itertools::Itertools as _;
use raft_core::quorum::{Decision, majority};
use raft_core::{Index, Membership, NodeId};

use crate::history::{Decided, History};
use crate::view::View;

/// A committed entry that is not on a majority of the voters of the latest committed configuration.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Shortfall {
    /// The index of the entry.
    pub index: Index,
    /// The entry.
    pub decided: Decided,
    /// The servers that have it on their disks.
    pub holders: BTreeSet<NodeId>,
    /// The voters.
    pub voters: BTreeSet<NodeId>,
}

/// Returns whether a committed entry is on too few disks, if members change by joint consensus or not at all.
pub fn broken(disks: &[View<'_>], history: &History) -> bool {
    shortfalls(disks, history).next().is_some()
}

/// Returns the committed entries that are on no majority of the voters, in the order of the log.
pub fn shortfalls(disks: &[View<'_>], history: &History) -> impl Iterator<Item = Shortfall> {
    let voters = disks.iter().map(|disk| disk.id).filter(|id| history.votes(*id));
    let members = Membership::of_voters(voters.collect());
    committed(history).filter_map(move |(index, decided)| {
        let has_entry =
            |id| disks.iter().any(|it| it.id == id && it.log.has(index, &decided.entry));
        let is_safe = history.variant.is_quorum(Decision::Commit, &members, has_entry)
            && disks.iter().any(|it| it.log.has_whole(index, &decided.entry));
        (!is_safe).then(|| Shortfall {
            index,
            decided: decided.clone(),
            holders: holders(disks, index, decided).collect(),
            voters: members.voters.clone(),
        })
    })
}

impl Shortfall {
    /// Returns whether the entry is on a majority of other voters.
    pub fn is_on_majority_of(&self, voters: &BTreeSet<NodeId>) -> bool {
        self.holders.intersection(voters).count() >= majority(voters.len())
    }

    /// Returns whether a leader could commit the entry by counting other voters: it is on a majority of those, and no
    /// majority of the committed voters lacks it.
    pub fn is_safe_by(&self, counted: &BTreeSet<NodeId>) -> bool {
        self.is_on_majority_of(counted)
            && self.voters.difference(&self.holders).count() < majority(self.voters.len())
    }
}

impl fmt::Display for Shortfall {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Shortfall { index, decided, holders, voters } = self;
        let term = decided.entry.term;
        let disks = match holders.len() {
            0 => "no disk has it".to_owned(),
            _ => format!("it is only on the disk of {}", holders.iter().join(" and of ")),
        };
        let voters = voters.iter().join(", ");
        write!(
            out,
            "The entry at index {index}, of term {term}, is committed, but {disks}. The voters are {voters}."
        )
    }
}

/// Returns whether a committed entry is missing on some disk.
pub fn witnessed(disks: &[View<'_>], history: &History) -> bool {
    committed(history).any(|(index, it)| disks.iter().any(|disk| !disk.log.has(index, &it.entry)))
}

fn committed(history: &History) -> impl Iterator<Item = (Index, &Decided)> {
    history.indexed().filter(|(_, decided)| decided.committed_in.is_some())
}

fn holders(disks: &[View<'_>], index: Index, decided: &Decided) -> impl Iterator<Item = NodeId> {
    disks.iter().filter(move |disk| disk.log.has_whole(index, &decided.entry)).map(|disk| disk.id)
}
