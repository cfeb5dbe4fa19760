//! The key of a cell in the merged search: the disk of every server, and a few ghost variables.
//!
//! Messages are never removed from a cell. So if two runs with the same disks sent different messages earlier, their
//! cell contains the messages of both, and a leader may count replies from both runs. The ghost variables keep such
//! runs apart: they summarize the old messages for as long as some server can still act on them. Without the ghost
//! variables, the search is still sound, but raises false alarms.

use raft_explore::MAX_SERVERS;

/// The number of terms whose leaders are recorded, in a ring buffer. Overwriting an earlier term loses precision, but
/// not soundness.
const TERMS: usize = 6;

/// A server's index plus 1, or 0 for no server.
pub(super) type Name = u8;

/// A summary of a server's disk. Its log includes the entries that the snapshot covers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Disk {
    /// The interned id of the pair (current term, log).
    pub(super) content: u32,
    pub(super) vote: Name,
    // The remaining fields are derived from `content`, and saturate at 255.
    pub(super) term: u8,
    pub(super) last_term: u8,
    pub(super) length: u8,
}

/// The part of a leader's state that determines the messages it sends.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Lead {
    /// A hash of the leader's in-memory log.
    pub(super) log: u16,
    pub(super) term: u8,
    pub(super) read_round: u8,
}

/// The record of a term's leader. It is kept until every server has a higher term, and so rejects that leader's
/// messages.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Led {
    lead: Lead,
    leader: Name,
    /// Two values per follower: the index of the last entry of this term on its disk, and the last read round that it
    /// has acknowledged.
    acks: [[u8; 2]; MAX_SERVERS],
}

/// The part of the key that belongs to one server.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Slot {
    pub(super) disk: Disk,
    /// A bit set of the servers that have voted for this server in the term on its disk. It is cleared when this server
    /// wins the election.
    voters: u8,
    /// With [`Detail::Volatile`](super::Detail::Volatile), a hash of parts of the server's volatile state.
    pub(super) detail: u16,
}

/// The effect of one server's step on a [`Key`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Change {
    pub(super) disk: Disk,
    pub(super) detail: u16,
    /// The server's new [`Lead`], if it is a leader and the step changed that value.
    pub(super) lead: Option<Lead>,
    /// For each candidate, the term of the vote that this step sends to it, or 0 if the step sends none.
    pub(super) grants: [u8; MAX_SERVERS],
    /// The term and the read round that this step acknowledges in a reply to a leader, if any.
    pub(super) round: Option<(u8, u8)>,
}

/// The value that two runs must share to be merged, in addition to their budgets and history.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Key {
    pub(super) slots: [Slot; MAX_SERVERS],
    led: [Led; TERMS],
}

fn name(place: usize) -> Name {
    Name::try_from(place + 1).expect("few servers")
}

fn renamed(who: Name, places: &[usize]) -> Name {
    usize::from(who).checked_sub(1).and_then(|it| places.get(it)).map_or(who, |to| name(*to))
}

fn moved<T: Copy + Default>(items: [T; MAX_SERVERS], places: &[usize]) -> [T; MAX_SERVERS] {
    let mut moved = [T::default(); MAX_SERVERS];
    places.iter().zip(items).for_each(|(to, item)| moved[*to] = item);
    moved
}

impl Change {
    pub(super) fn renamed(&self, places: &[usize]) -> Change {
        let disk = Disk { vote: renamed(self.disk.vote, places), ..self.disk };
        Change { disk, grants: moved(self.grants, places), ..*self }
    }
}

impl Key {
    /// Records that a server leads a term.
    fn note_leader(&mut self, place: usize, lead: Lead) {
        let record = &mut self.led[usize::from(lead.term) % TERMS];
        let acks = if record.lead.term == lead.term { record.acks } else { Default::default() };
        *record = Led { lead, leader: name(place), acks };
    }

    fn led(&mut self, term: u8) -> Option<&mut Led> {
        Some(&mut self.led[usize::from(term) % TERMS])
            .filter(|it| it.leader != 0 && it.lead.term == term)
    }

    /// Updates the key for a step of the server at index `place`, in a cluster of `size` servers.
    pub(super) fn apply(&mut self, size: usize, place: usize, change: &Change) {
        let Change { disk, detail, lead, grants, round } = *change;
        let own = &mut self.slots[place];
        *own =
            Slot { disk, detail, voters: if own.disk.term == disk.term { own.voters } else { 0 } };
        if let Some(lead) = lead {
            self.note_leader(place, lead);
        }
        if let Some(led) = self.led(disk.term).filter(|_| disk.last_term == disk.term) {
            led.acks[place][0] = disk.length;
        }
        if let Some((led, round)) = round.and_then(|(term, round)| Some((self.led(term)?, round))) {
            led.acks[place][1] = led.acks[place][1].max(round);
        }
        let lowest = self.slots[..size].iter().map(|it| it.disk.term).min().unwrap_or(0);
        for led in self.led.iter_mut().filter(|it| it.leader != 0) {
            if led.lead.term < lowest {
                *led = Led::default();
            } else if self.slots[usize::from(led.leader) - 1].disk.term > led.lead.term {
                led.acks = Default::default();
            }
        }
        for (candidate, grant) in grants.into_iter().enumerate().take(size) {
            let Disk { term, vote, .. } = self.slots[candidate].disk;
            if vote != name(candidate) || self.led(term).is_some_and(|it| it.leader == vote) {
                self.slots[candidate].voters = 0;
            } else if grant == term || (disk.term, disk.vote) == (term, vote) {
                self.slots[candidate].voters |= 1 << place;
            }
        }
    }

    pub(super) fn renamed(&self, places: &[usize]) -> Key {
        let mut key = Key { slots: moved(self.slots, places), led: self.led };
        for slot in &mut key.slots[..places.len()] {
            slot.disk.vote = renamed(slot.disk.vote, places);
            if slot.voters != 0 {
                slot.voters = places
                    .iter()
                    .enumerate()
                    .map(|(from, to)| (slot.voters >> from & 1) << to)
                    .sum();
            }
        }
        for led in key.led.iter_mut().filter(|it| it.leader != 0) {
            (led.leader, led.acks) = (renamed(led.leader, places), moved(led.acks, places));
        }
        key
    }

    /// Returns a hash of one server's part of the key that does not depend on server ids. Leaders get the lowest values
    /// and sort first, so that their large sets of states rarely have to be renamed.
    pub(super) fn signature(&self, place: usize) -> u64 {
        let Slot { disk, voters, detail } = self.slots[place];
        let led = self
            .led
            .iter()
            .filter(|it| it.leader == name(place))
            .map(|it| it.lead.term)
            .max()
            .unwrap_or(0);
        let vote = u8::from(disk.vote != 0) + u8::from(disk.vote == name(place));
        let acks = self.led.iter().fold(0u16, |all, it| {
            all.wrapping_mul(7).wrapping_add(u16::from_le_bytes(it.acks[place]))
        });
        let votes_given: u8 = self.slots.iter().map(|it| it.voters >> place & 1).sum();
        let rest = (acks ^ detail)
            .wrapping_mul(31)
            .wrapping_add(u16::from(votes_given) + 8 * u16::from(voters.count_ones() > 1));
        !(u64::from_be_bytes([led, vote, disk.term, 0, 0, 0, 0, 0])
            | u64::from(disk.content % (1 << 24)) << 16
            | u64::from(rest))
    }
}
