//! The encoding of writes in a record. It stays the same if raft-core declares durable state for a variant of Raft, until a
//! server uses that state.

use raft_core::{LogWrite, NodeId, Term, VoteRecord, Write};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// Its first two cases are encoded like an `Option`.
#[derive(Serialize, Deserialize)]
pub(super) enum StoredVote {
    Unchanged,
    OfRaft(Term, Option<NodeId>),
    OfVariant(VoteRecord),
}

impl StoredVote {
    fn of(vote: Option<&VoteRecord>) -> StoredVote {
        match vote {
            None => StoredVote::Unchanged,
            Some(it) if it.variant.is_unused() => StoredVote::OfRaft(it.current_term, it.voted_for),
            Some(it) => StoredVote::OfVariant(it.clone()),
        }
    }

    pub(super) fn into_record(self) -> Option<VoteRecord> {
        match self {
            StoredVote::Unchanged => None,
            StoredVote::OfRaft(term, voted_for) => Some(VoteRecord::new(term, voted_for)),
            StoredVote::OfVariant(record) => Some(record),
        }
    }
}

pub(super) fn serialize<S: Serializer>(writes: &[Write], out: S) -> Result<S::Ok, S::Error> {
    out.collect_seq(writes.iter().map(|Write { vote, log }| (StoredVote::of(vote.as_ref()), log)))
}

pub(super) fn deserialize<'de, D: Deserializer<'de>>(input: D) -> Result<Vec<Write>, D::Error> {
    let stored = Vec::<(StoredVote, Option<LogWrite>)>::deserialize(input)?;
    Ok(stored.into_iter().map(|(vote, log)| Write { vote: vote.into_record(), log }).collect())
}
