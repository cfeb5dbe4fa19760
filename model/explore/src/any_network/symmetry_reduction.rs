//! Symmetry reduction: states that differ by a renaming of the servers have one canonical form.

use serde::{Deserialize, Serialize};

use super::inbox::Inboxes;
use super::state::{Messages, State, Tuple};
use crate::hash::mix;
use crate::message_set::SetId;
use crate::system::{MAX_SERVERS, System};

/// A tuple in its canonical form: the least one under all renamings.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Canonical {
    pub(crate) tuple: Tuple,
    /// A hash of the tuple's contents, which is the same in every process.
    pub(crate) hash: u64,
    /// The messages under each of the renamings that lead to this tuple, without duplicates.
    /// Several renamings lead to the same tuple if servers are alike.
    pub(crate) variants: Vec<Messages>,
    /// The number of renamings that lead to this tuple.
    pub(crate) alike: usize,
}

impl<S: System> Inboxes<S> {
    /// Returns the canonical form of a state.
    pub(crate) fn canonical(&self, state: &State) -> Canonical {
        let cache = &self.cache;
        let count = self.count();
        let (mut servers, mut messages) = ([0; MAX_SERVERS], [SetId::EMPTY; MAX_SERVERS]);
        let mut hashes: [&[u64]; MAX_SERVERS] = [&[]; MAX_SERVERS];
        for (place, id) in state.inboxes[..count].iter().enumerate() {
            let inbox = self.get(*id);
            (servers[place], messages[place]) = (inbox.server, inbox.messages);
            hashes[place] = cache.server_hashes(inbox.server);
        }
        // Place by place, only the renamings with the least hash stay.
        let mut tied: Vec<usize> = (0..cache.renamings.len()).collect();
        for to in 0..count {
            let hash = |renaming: &usize| hashes[cache.origins[*renaming][to]][*renaming];
            let least = tied.iter().map(hash).min();
            tied.retain(|renaming| Some(hash(renaming)) == least);
            if tied.len() == 1 {
                break;
            }
        }
        let rename_servers = |renaming: usize| {
            let mut renamed = [0; MAX_SERVERS];
            for (renamed, from) in renamed.iter_mut().zip(&cache.origins[renaming]) {
                *renamed = cache.rename_server(renaming, servers[*from]);
            }
            renamed
        };
        let (used, history) = (state.used, state.history);
        let first = tied[0];
        let tuple = Tuple { servers: rename_servers(first), used, history };
        // Different servers can have the same hash, so the servers themselves are compared as well.
        tied.retain(|renaming| *renaming == first || rename_servers(*renaming) == tuple.servers);
        let rename = |renaming: &usize| {
            let mut renamed = [SetId::EMPTY; MAX_SERVERS];
            for (renamed, from) in renamed.iter_mut().zip(&cache.origins[*renaming]) {
                *renamed = cache.rename_set(*renaming, messages[*from]);
            }
            renamed
        };
        let mut variants: Vec<Messages> = tied.iter().map(rename).collect();
        variants.sort_unstable();
        variants.dedup();
        let hash = cache.tuple_hash(&tuple.servers[..count], used, history);
        Canonical { tuple, hash, variants, alike: tied.len() }
    }

    /// Returns a hash of the contents of a state. The hash is the same for every variant.
    pub(crate) fn state_hash(&self, canonical: &Canonical) -> u64 {
        let count = self.count();
        let hash = |messages: &Messages| {
            let sets = messages[..count].iter();
            sets.fold(0, |hash, set| mix(hash ^ self.cache.sets.hash(*set)))
        };
        let least = canonical.variants.iter().map(hash).min().unwrap_or_default();
        mix(canonical.hash ^ least)
    }
}
