//! Two servers accept each other's handshake only if they have the same history.

use std::collections::BTreeSet;
use std::sync::Arc;

use raft_core::{Index, LogPosition, Membership, NodeId, Term};
use raft_node_core::decisions::lifecycle::handshake::Mismatch;
use raft_node_core::decisions::lifecycle::{Member, MemberIdentity, NodeView, Settings, drawn_id};
use raft_node_core::{Address, AddressBook, Members};

/// The smallest distance between the indexes before and after a restore.
const GAP: u64 = 1_000_000_000_000;

/// How a cluster came to be. All clusters have the same name and the same addresses.
#[derive(Clone, Copy, Debug, PartialEq)]
struct History {
    /// Decides the disks of the initial members, and their ids if those are drawn.
    bootstrap: u64,
    recoveries: &'static [u64],
    index_gaps: u64,
}

/// Returns histories of which any two differ in one or more ways: one may descend from the other, or both from a third.
fn histories() -> Vec<History> {
    let mut all = Vec::new();
    for bootstrap in [1, 2] {
        for recoveries in [&[][..], &[71], &[72], &[71, 73], &[71, 74]] {
            all.extend([0, 1, 2].map(|index_gaps| History { bootstrap, recoveries, index_gaps }));
        }
    }
    all
}

/// Returns initial member 0 or 1 of a cluster. It has met the other one.
fn server(history: History, has_drawn_ids: bool, place: u64) -> (Member, NodeView) {
    let disk = |place: u64| 100 * history.bootstrap + place;
    let id = |place| if has_drawn_ids { drawn_id(disk(place) << 12) } else { NodeId(place + 1) };
    let address = |place| format!("server-{place}:1");
    let founders = [0, 1].map(|place| (id(place), address(place))).into();
    // A recovery is recorded as an entry without an address.
    let nowhere = Address { peer: String::new(), client: String::new() };
    let addresses = history.recoveries.iter().map(|it| (NodeId(*it), nowhere.clone())).collect();
    let context = AddressBook { addresses, ..AddressBook::default() }.encode();
    let membership = Membership { context, ..Membership::of_voters([id(0), id(1)].into()) };
    let view = NodeView {
        members: Members::at_rest(Arc::new(membership)),
        last: LogPosition { term: Term(3), index: Index(history.index_gaps * GAP + 10 + place) },
        disk: disk(place),
        known_disks: [(id(1 - place), disk(1 - place))].into(),
        ..NodeView::default()
    };
    let settings = Settings::with_fixed_ids(&address(place), &founders, BTreeSet::new());
    let identity = MemberIdentity::with_fixed_id(id(place), &address(place), &founders);
    (Member::new(Arc::new(settings), Arc::new(identity), None, &view), view)
}

fn recognize(own: History, other: History, has_drawn_ids: bool) -> Result<(), Mismatch> {
    let (own, own_view) = server(own, has_drawn_ids, 0);
    let (other, other_view) = server(other, has_drawn_ids, 1);
    own.recognize(&own_view, &other.profile(&other_view))
}

#[test]
fn servers_of_one_history_recognize_each_other() {
    for has_drawn_ids in [false, true] {
        for history in histories() {
            assert_eq!(recognize(history, history, has_drawn_ids), Ok(()), "{history:?}");
        }
    }
}

#[test]
fn servers_that_differ_in_a_bootstrap_a_recovery_or_a_restore_refuse_each_other() {
    for has_drawn_ids in [false, true] {
        for own in histories() {
            for other in histories().into_iter().filter(|it| *it != own) {
                let verdict = recognize(own, other, has_drawn_ids);
                let is_refused = matches!(verdict, Err(Mismatch::OtherIdentity { .. }));
                assert!(is_refused, "{own:?} meets {other:?}: {verdict:?}");
            }
        }
    }
}
