//! The data of a snapshot in the model.

use std::collections::BTreeSet;
use std::sync::Arc;

use quickcheck::{Gen, QuickCheck};
use raft_core::{Bytes, Entry, Membership, NodeId, Payload, Term};
use raft_view::snapshot_data::{decode, encode};

fn seeded() -> QuickCheck {
    QuickCheck::new().rng(Gen::from_size_and_seed(100, raft_testing::seed()))
}

#[test]
fn members_are_decoded() {
    fn law(sets: (BTreeSet<u64>, BTreeSet<u64>, BTreeSet<u64>)) -> bool {
        let set = |ids: BTreeSet<u64>| ids.into_iter().map(NodeId).collect();
        let (voters, old_voters, learners) = (set(sets.0), set(sets.1), set(sets.2));
        let context = Bytes::empty();
        let membership = Membership { voters, old_voters, learners, context };
        let entries =
            vec![Entry { term: Term(3), payload: Payload::Membership(Arc::new(membership)) }; 2];
        decode(&encode(&entries)) == entries
    }
    seeded().quickcheck(law as fn(_) -> _);
}

#[test]
fn what_is_encoded_is_decoded() {
    fn law(entries: Vec<(u64, Option<Vec<u8>>)>) -> bool {
        let entry = |(term, command): (u64, Option<Vec<u8>>)| Entry {
            term: Term(term),
            payload: command.map_or(Payload::Noop, |bytes| Payload::Command(bytes.into())),
        };
        let entries: Vec<Entry> = entries.into_iter().map(entry).collect();
        decode(&encode(&entries)) == entries
    }
    seeded().quickcheck(law as fn(_) -> _);
}

#[test]
fn decoding_garbage_never_panics() {
    #[expect(clippy::needless_pass_by_value, reason = "quickcheck passes values")]
    fn law(garbage: Vec<u8>) -> bool {
        decode(&Bytes::from(garbage.clone())).len() <= garbage.len()
    }
    seeded().quickcheck(law as fn(_) -> _);
}
