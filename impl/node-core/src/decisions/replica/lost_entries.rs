//! The proof that a follower has lost entries that it has acknowledged: its data were put back to an older copy.
//!
//! Raft assumes that this never happens, so a leader takes a refusal below `match_index` for a late one. The
//! ReadIndex round tells the two apart, whatever the network does. A refusal that returns a later round than the leader
//! had at some moment answers a request that was sent after that moment.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use raft_core::{AppendEntriesReply, AppendOutcome, Index, Node, NodeId, ReadRound, Role, Term};

/// The number of refusals in a row, and their time, after which a leader begins a round of its own. Most late
/// refusals are followed by an acknowledgement before that.
const REFUSALS: u32 = 5;
const DOUBT_TIMEOUT: Duration = Duration::from_millis(200);

/// What an answer shows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Evidence {
    /// Only an answer in a new round of reads can tell.
    NeedsRound,
    /// The follower has lost entries.
    Proof,
}

/// What the leader knew at the first refusal below `match_index`.
#[derive(Clone, Copy, Debug)]
struct Doubt {
    since: Duration,
    round: ReadRound,
    matched: Index,
    refusals: u32,
}

/// The followers that have lost entries, or may have.
#[derive(Clone, Debug, Default)]
pub(super) struct LostEntries {
    /// The term of the doubts.
    term: Term,
    doubts: BTreeMap<NodeId, Doubt>,
    proven: BTreeSet<NodeId>,
}

impl LostEntries {
    /// Looks at an answer before `node` gets it.
    pub(super) fn examine(
        &mut self,
        now: Duration,
        node: &Node,
        from: NodeId,
        reply: &AppendEntriesReply,
    ) -> Option<Evidence> {
        let Role::Leader(leadership) = &node.role else { return None };
        let (matched, round) =
            (leadership.followers.get(&from)?.match_index, leadership.read_round);
        if reply.term != node.current_term || reply.read_round > round {
            return None;
        }
        if std::mem::replace(&mut self.term, reply.term) != reply.term {
            self.doubts.clear();
        }
        let has = match reply.outcome {
            AppendOutcome::Conflict { hint, .. } if hint.index < matched => hint.index,
            _ => {
                self.doubts.remove(&from);
                return None;
            }
        };
        let doubt =
            self.doubts.entry(from).or_insert(Doubt { since: now, round, matched, refusals: 0 });
        if reply.read_round > doubt.round && has < doubt.matched {
            self.doubts.remove(&from);
            self.proven.insert(from);
            return Some(Evidence::Proof);
        }
        doubt.refusals = doubt.refusals.saturating_add(1);
        let persists = doubt.refusals >= REFUSALS && now >= doubt.since + DOUBT_TIMEOUT;
        (persists && round == doubt.round).then_some(Evidence::NeedsRound)
    }

    /// Returns whether the last answer of a follower denies entries that it has acknowledged.
    pub(super) fn is_in_doubt(&self, follower: NodeId) -> bool {
        self.doubts.contains_key(&follower)
    }

    pub(super) fn take_proven(&mut self) -> BTreeSet<NodeId> {
        std::mem::take(&mut self.proven)
    }

    /// Returns the followers that have lost entries since they were last taken.
    pub(super) fn proven(&self) -> &BTreeSet<NodeId> {
        &self.proven
    }
}
