//! The reference with which the simulation compares the store.

use raft_core::{Entry, Index, Payload, Term};
use raft_kv::command::{ClientId, Command, Operation, RequestId};
use raft_kv::store::KvStore;
use raft_node::StateMachine as _;
use raft_simulation::reference_store::Reference;

fn entry((serial, operation): (Option<u64>, Operation)) -> Entry {
    let request = serial.map(|serial| RequestId { client: ClientId(1), serial });
    let command = Command { request, operation }.encode().expect("it is short");
    Entry { term: Term(1), payload: Payload::Command(command.into()) }
}

/// Returns the state after writes of two keys, the opening of a session, and one more operation.
fn state(keys: [&str; 2], last: Operation) -> Reference {
    let [first, second] = keys.map(|key| Operation::Put { key: key.into(), value: "".into() });
    Reference::of(&[first, second, Operation::OpenSession, last].map(|it| entry((None, it))))
}

#[test]
fn surplus_keys_and_sessions_are_differences_like_missing_ones() {
    let expected = state(["a", "b"], Operation::Delete { key: "x".into() });
    assert_eq!(expected.difference(&expected.clone()), None);
    let found = state(["a", "c"], Operation::OpenSession);
    let difference = expected.difference(&found).expect("they differ");
    for part in ["key \"b\" is missing", "key \"c\" should not exist", "session 4 should not exist"]
    {
        assert!(difference.contains(part), "{difference}");
    }
}

#[test]
fn what_a_snapshot_of_the_production_store_holds_is_what_its_log_means() {
    let operations = [
        (None, Operation::OpenSession),
        (Some(1), Operation::Put { key: "a".into(), value: "".into() }),
        (None, Operation::Append { key: "b".into(), suffix: "x".into() }),
        (Some(2), Operation::Delete { key: "b".into() }),
    ];
    let entries = operations.map(entry);
    let disk = raft_simulation::disk::Disk::default();
    let directory = disk.root().directory("kv").expect("the disk is sound");
    let mut store = KvStore::open_in(directory, 1 << 20).expect("the disk is sound");
    store.apply(Index(1), &entries).expect("the disk is sound");
    let mut bytes = Vec::new();
    store.snapshot().expect("it can").write_to(&mut bytes).expect("a vector takes everything");
    assert_eq!(Reference::read(&bytes), Some(Reference::of(&entries)));
    assert_eq!(Reference::read(&bytes[..bytes.len() - 1]), None);
}
