//! The data of a snapshot in the model.

use std::collections::BTreeSet;
use std::sync::Arc;

use quickcheck::quickcheck;
use raft_core::{Bytes, Entry, Membership, NodeId, Payload, Term};
use raft_view::snapshot_data::{decode, encode};

quickcheck! {
    fn members_are_decoded(sets: (BTreeSet<u64>, BTreeSet<u64>, BTreeSet<u64>)) -> bool {
        let set = |ids: BTreeSet<u64>| ids.into_iter().map(NodeId).collect();
        let (voters, old_voters, learners) = (set(sets.0), set(sets.1), set(sets.2));
        let context = Bytes::empty();
        let membership = Membership { voters, old_voters, learners, context };
        let entries =
            vec![Entry { term: Term(3), payload: Payload::Membership(Arc::new(membership)) }; 2];
        decode(&encode(&entries)) == entries
    }

    fn what_is_encoded_is_decoded(entries: Vec<(u64, Option<Vec<u8>>)>) -> bool {
        let entry = |(term, command): (u64, Option<Vec<u8>>)| Entry {
            term: Term(term),
            payload: command.map_or(Payload::Noop, |bytes| Payload::Command(bytes.into())),
        };
        let entries: Vec<Entry> = entries.into_iter().map(entry).collect();
        decode(&encode(&entries)) == entries
    }

    fn decoding_garbage_never_panics(garbage: Vec<u8>) -> bool {
        decode(&Bytes::from(garbage.clone())).len() <= garbage.len()
    }
}
