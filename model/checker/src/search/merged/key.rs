//! The key of a cell: every disk, and a few ghost variables.
//!
//! Messages are never removed from a cell. So if two runs with the same disks had different old messages, the cell mixes
//! them, and a leader may count the replies of both runs. The ghost variables keep such runs apart: they record what
//! the old messages say, for as long as some server can still act on it. Without them, the search is still sound, but
//! raises false alarms.

use raft_explore::MAX_SERVERS;

/// Leaders are recorded for this many terms. A later term takes the place of an earlier one, which only costs precision.
const TERMS: usize = 6;

/// A server's place plus 1, or 0 for nobody.
pub(super) type Name = u8;

/// A server's disk, with its snapshot unfolded.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Disk {
    /// The number of its term together with its log.
    pub(super) content: u32,
    pub(super) vote: Name,
    // The rest follows from `content`, up to the range of its type.
    pub(super) term: u8,
    pub(super) last_term: u8,
    pub(super) length: u8,
}

/// What a leader's messages depend on.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Lead {
    /// A hash of its log in memory.
    pub(super) log: u16,
    pub(super) term: u8,
    pub(super) read_round: u8,
}

/// The leader of a term, for as long as some server can still listen to it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Led {
    lead: Lead,
    leader: Name,
    /// For each follower, the last entry of this term that it has stored, and the last read round that it has answered.
    acks: [[u8; 2]; MAX_SERVERS],
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Slot {
    pub(super) disk: Disk,
    /// The servers that have voted for it in its disk's term, as bits, until it has won.
    voters: u8,
    /// With [`Detail::Volatile`](super::Detail::Volatile), a hash of parts of its volatile state.
    pub(super) detail: u16,
}

/// What a step of one server does to a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Change {
    pub(super) disk: Disk,
    pub(super) detail: u16,
    /// Set if the server leads, and this has changed.
    pub(super) lead: Option<Lead>,
    /// For each candidate, the term of a vote for it that leaves in this step, or 0.
    pub(super) grants: [u8; MAX_SERVERS],
    /// The term and the read round of a reply to a leader that leaves in this step.
    pub(super) round: Option<(u8, u8)>,
}

/// What two runs must agree on to be merged, beside budgets and history.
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
    pub(super) fn note_leader(&mut self, place: usize, lead: Lead) {
        let record = &mut self.led[usize::from(lead.term) % TERMS];
        let acks = if record.lead.term == lead.term { record.acks } else { Default::default() };
        *record = Led { lead, leader: name(place), acks };
    }

    fn led(&mut self, term: u8) -> Option<&mut Led> {
        Some(&mut self.led[usize::from(term) % TERMS])
            .filter(|it| it.leader != 0 && it.lead.term == term)
    }

    /// Applies the step of the server at `place`, in a cluster of `size` servers.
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

    /// Returns a number for one server that does not depend on names. Leaders sort first, so that the large sets of
    /// their states need few renamings.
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
