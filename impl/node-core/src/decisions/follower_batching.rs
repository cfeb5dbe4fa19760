//! Batching of entries for the followers that a commit does not wait for.
//!
//! With a single client, every entry costs each follower a wake-up and a sync, although a majority would do. So while
//! entries follow each other closely, only the majority that was first to acknowledge one gets the next at once. The
//! others get several together a moment later. To Raft this is a delay in the network.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use raft_core::{Index, Membership, Message, Node, NodeId, Role};

use crate::messages::peer_message::PeerMessage;

/// The time for which entries are held; the timer adds up to two milliseconds. A client loses that much, once, when a
/// follower of the majority stalls.
const HOLD: Duration = Duration::from_millis(2);

/// The messages that a leader holds.
#[derive(Debug, Default)]
pub struct FollowerBatching {
    /// The last entry that a majority has acknowledged while it was the newest, and the time.
    acknowledged: (Index, Duration),
    /// The followers that did not have it then. None if entries are too far apart for a batch.
    followers: BTreeSet<NodeId>,
    /// The messages for each follower, and the time at which they are due.
    held: BTreeMap<NodeId, (Duration, Vec<PeerMessage>)>,
}

impl FollowerBatching {
    /// Looks at the node after it has received a message.
    pub fn observe(&mut self, now: Duration, node: &Node) {
        let Role::Leader(leadership) = &node.role else { return };
        let newest = node.log.last_index();
        let lacking = leadership.followers.iter().filter(|(_, it)| it.match_index < newest);
        self.note(now, &node.membership, newest, lacking.map(|(id, _)| *id).collect());
    }

    fn note(
        &mut self,
        now: Duration,
        members: &Membership,
        newest: Index,
        lacking: BTreeSet<NodeId>,
    ) {
        if newest != self.acknowledged.0 && members.has_majority(|id| !lacking.contains(&id)) {
            self.followers = if self.is_recent(now) { lacking } else { BTreeSet::new() };
            self.acknowledged = (newest, now);
        }
    }

    fn is_recent(&self, now: Duration) -> bool {
        now < self.acknowledged.1 + HOLD
    }

    /// Takes a message for a server. Returns what is to be sent to it now, in order.
    pub fn pass(&mut self, now: Duration, to: NodeId, message: PeerMessage) -> Vec<PeerMessage> {
        // An entry that is proposed before the previous one is acknowledged shows a second client.
        let is_next_entry = matches!(&message, PeerMessage::Message(Message::AppendEntries(request))
            if request.entries.len() == 1 && request.prev_log.index == self.acknowledged.0);
        let (due, mut messages) = self.held.remove(&to).unwrap_or((now + HOLD, Vec::new()));
        messages.push(message);
        // The last entry of a batch goes to all at once, so a follower that has become quicker rejoins the majority.
        if is_next_entry && self.followers.contains(&to) && self.is_recent(now) && now < due {
            self.held.insert(to, (due, messages));
            return Vec::new();
        }
        messages
    }

    /// Returns the time at which held messages are due.
    pub fn deadline(&self) -> Option<Duration> {
        self.held.values().map(|(due, _)| *due).min()
    }

    /// Takes the messages that are due for one follower.
    pub fn take_due(&mut self, now: Duration) -> Option<(NodeId, Vec<PeerMessage>)> {
        let to = *self.held.iter().find(|(_, (due, _))| *due <= now)?.0;
        self.held.remove(&to).map(|(_, messages)| (to, messages))
    }
}

#[cfg(test)]
mod tests {
    use raft_core::{AppendEntries, Entry, LogPosition, Payload, ReadRound, Term};

    use super::*;

    const QUICK: NodeId = NodeId(2);
    const SLOW: NodeId = NodeId(3);
    const NOW: Duration = Duration::from_secs(1);

    fn entry(index: u64) -> PeerMessage {
        PeerMessage::Message(Message::AppendEntries(AppendEntries {
            term: Term(1),
            prev_log: LogPosition { term: Term(1), index: Index(index - 1) },
            entries: vec![Entry { term: Term(1), payload: Payload::Noop }],
            leader_commit: Index::ZERO,
            read_round: ReadRound::default(),
        }))
    }

    /// Has both followers acknowledge an entry, the quick one first.
    fn acknowledge(batching: &mut FollowerBatching, now: Duration, index: u64) {
        let members = Membership::of_voters([NodeId(1), QUICK, SLOW].into());
        for lacking in [[QUICK, SLOW].into(), [SLOW].into(), [].into()] {
            batching.note(now, &members, Index(index), lacking);
        }
    }

    fn after_two_entries(apart: Duration) -> FollowerBatching {
        let mut batching = FollowerBatching::default();
        acknowledge(&mut batching, NOW.saturating_sub(apart), 1);
        acknowledge(&mut batching, NOW, 2);
        batching
    }

    #[test]
    fn the_majority_gets_each_entry_at_once_and_the_others_all_when_the_first_is_due() {
        let mut batching = after_two_entries(HOLD / 2);
        for (now, index) in [(NOW, 3), (NOW + HOLD / 2, 4)] {
            assert_eq!(batching.pass(now, QUICK, entry(index)), [entry(index)]);
            assert_eq!(batching.pass(now, SLOW, entry(index)), []);
            assert_eq!(batching.take_due(now), None);
            acknowledge(&mut batching, now, index);
        }
        assert_eq!(batching.deadline(), Some(NOW + HOLD));
        assert_eq!(batching.take_due(NOW + HOLD), Some((SLOW, vec![entry(3), entry(4)])));
    }

    #[test]
    fn the_entry_that_finds_a_batch_due_goes_with_it() {
        let mut batching = after_two_entries(HOLD / 2);
        batching.pass(NOW, SLOW, entry(3));
        acknowledge(&mut batching, NOW + HOLD / 2, 3);
        assert_eq!(batching.pass(NOW + HOLD, SLOW, entry(4)), [entry(3), entry(4)]);
    }

    #[test]
    fn any_other_message_takes_the_held_ones_with_it() {
        for other in [PeerMessage::LeaderAlive(Term(1)), entry(4)] {
            let mut batching = after_two_entries(HOLD / 2);
            batching.pass(NOW, SLOW, entry(3));
            assert_eq!(batching.pass(NOW, SLOW, other.clone()), [entry(3), other]);
        }
    }

    #[test]
    fn entries_that_are_far_apart_are_not_held() {
        assert_eq!(after_two_entries(HOLD).pass(NOW, SLOW, entry(3)), [entry(3)]);
        assert_eq!(after_two_entries(HOLD / 2).pass(NOW + HOLD, SLOW, entry(3)), [entry(3)]);
    }
}
