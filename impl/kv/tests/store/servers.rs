//! What keeps the stores of two servers from differing silently.

use raft_core::{Index, NodeId};
use raft_node::StateMachine;
use raft_node_core::storage::log_store::Identity;

use super::{ask, command, directory, entry, get, open, put, snapshot};

fn server(id: u64, disk: u64) -> Identity {
    Identity {
        cluster: "test".to_owned(),
        node: NodeId(id),
        founders: [NodeId(1)].into(),
        backup: None,
        disk,
    }
}

#[test]
fn a_file_bears_the_name_of_its_server_also_after_a_snapshot_has_replaced_it() {
    for restores in [false, true] {
        let dir = directory();
        let mut store = open(dir.path());
        ask(&mut store, None, put("k", "v"));
        store.claim(&server(1, 7)).expect("it has no name yet");
        if restores {
            let (index, bytes) = snapshot(&store);
            store.restore(index, &mut bytes.as_slice()).expect("restored");
            store.sync().expect("synced");
        }
        drop(store);
        for other in [server(2, 7), server(1, 8)] {
            let said = open(dir.path()).claim(&other).unwrap_err().to_string();
            assert!(said.contains("belongs to n1"), "{said}");
        }
        open(dir.path()).claim(&server(1, 7)).expect("it is its own");
    }
}

#[test]
fn a_command_of_another_release_is_not_skipped_not_even_by_the_next_start() {
    // Another format, another operation, one more field, and a key that this release does not allow.
    for unknown in [&b"\x03\0\x04"[..], b"\x01\0\x09", b"\x01\0\x04\0", b"\x01\0\x01\0"] {
        let dir = directory();
        let mut store = open(dir.path());
        store.stop_at_unknown_commands();
        let entries = [command(None, put("k", "v")), entry(unknown)];
        let said = store.apply(Index(1), &entries).unwrap_err().to_string();
        assert!(said.starts_with("entry 2 has a command"), "{said}");
        store.sync().expect("synced");
        drop(store);
        let store = open(dir.path());
        assert_eq!((store.applied(), get(&store, "k")), (Index(0), None));
    }
}
