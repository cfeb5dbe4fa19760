//! What a file is begun with: its sizes, its salt, and the state in parts.

use std::collections::VecDeque;

use raft_core::{Entry, Index, LogWrite, Payload, PersistentState, Write};

/// The sizes of files. The defaults are for production. Small sizes make the store change files
/// very often.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Sizes {
    /// The minimum and maximum number of bytes by which a file grows at a time. New space is filled
    /// with zeros, so that writing a record later changes no metadata of the file system.
    pub growth: (u64, u64),
    /// The number of bytes of a new file that are written with one small transaction.
    pub part: usize,
    /// The minimum length of a file for the other one to be begun, in bytes. The file must also be
    /// at least twice as long as its live entries.
    pub worthwhile: u64,
}

impl Default for Sizes {
    fn default() -> Sizes {
        Sizes { growth: (32 << 10, 1 << 20), part: 1 << 20, worthwhile: 8 << 20 }
    }
}

impl Sizes {
    /// Returns the most bytes that a busy log keeps of the file that is not in use.
    pub(super) fn max_spare(self) -> u64 {
        12 * self.worthwhile
    }

    /// Returns how many bytes of a new file are written after a transaction of `written` bytes. Twice as many let the
    /// new file catch up. Until then each transaction goes to both files, so it hurries as far as a short pause allows.
    pub(super) fn copied_after(self, written: u64) -> u64 {
        (2 * self.worthwhile).clamp(2 * written, 8 * written).max(self.part as u64)
    }
}

/// Computes a salt that is not predictable without the seed: a step of the `SplitMix64` generator.
pub(super) fn salt(seed: u64, number: u64) -> u64 {
    let mixed = seed.wrapping_add(number.wrapping_mul(0x9e37_79b9_7f4a_7c15));
    let mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    mixed ^ (mixed >> 31)
}

pub(super) fn entry_bytes(entry: &Entry) -> usize {
    match &entry.payload {
        Payload::Noop => 16,
        Payload::Command(command) => 16 + command.as_slice().len(),
        Payload::Membership(membership) => {
            16 + 20 * membership.members().len() + membership.context.as_slice().len()
        }
    }
}

/// Returns writes that build `state` from an empty state.
pub(super) fn parts(state: &PersistentState, max: usize) -> VecDeque<Write> {
    let (vote, log) = (Some(state.vote()), &state.log);
    let install = Some(LogWrite::Install(log.snapshot().clone()));
    let mut parts = VecDeque::from([Write { vote, log: install }]);
    let mut first = log.base().index.next();
    let mut rest = log.entries();
    while !rest.is_empty() {
        let mut bytes = 0;
        let fits = |entry: &&Entry| {
            bytes += entry_bytes(entry);
            bytes <= max
        };
        let count = rest.iter().take_while(fits).count().max(1);
        let (part, later) = rest.split_at(count);
        let append = LogWrite::Append { first, entries: part.to_vec() };
        parts.push_back(Write { vote: None, log: Some(append) });
        (first, rest) = (Index(first.0 + count as u64), later);
    }
    parts
}
