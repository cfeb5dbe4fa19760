//! Tests of what the lifecycle model does not explore: raftd's restore of several initial members, and changed addresses.

use raft_core::{Membership, Term};

use super::*;
use crate::decisions::lifecycle::offline::{Refusal, recover};

const BACKUP: Index = Index(1 << 50);

/// One of three initial members with fixed ids.
struct Server {
    member: Member,
    node: NodeView,
}

impl Server {
    /// Starts server `id` with this address list, on disk `disk + id`.
    fn new(id: u64, addresses: [&str; 3], disk: u64, last: Index) -> Server {
        let founders: Addresses = (1..).map(NodeId).zip(addresses.map(String::from)).collect();
        let (id, address) = (NodeId(id), &founders[&NodeId(id)]);
        let node = NodeView {
            members: Members::at_rest(
                Membership::of_voters(founders.keys().copied().collect()).into(),
            ),
            last: LogPosition { term: Term(1), index: last },
            backup: (last >= BACKUP).then_some(BACKUP),
            disk: disk + id.0,
            ..NodeView::default()
        };
        let settings = Settings::with_fixed_ids(address, &founders, [].into());
        let identity = MemberIdentity::with_fixed_id(id, address, &founders);
        Server { member: Member::new(settings.into(), identity.into(), None, &node), node }
    }

    /// Returns the third server of a cluster that has data, and has met the other two.
    fn survivor(addresses: [&str; 3]) -> Server {
        let mut server = Server::new(3, addresses, 100, Index(9));
        server.node.known_disks = [(NodeId(1), 101), (NodeId(2), 102)].into();
        server.round(&[]);
        server
    }

    /// Makes a round in which only these servers answer, and returns the fence.
    fn round(&mut self, running: &[(&str, &Server)]) -> Option<Fence> {
        self.member.begin_round(&self.node, |_| false);
        for (address, other) in running {
            let answer = other.member.answer(&other.node, Some(self.member.identity.id));
            self.member.receive(&self.node, address, answer);
        }
        self.member.end_round(&self.node);
        self.member.record.fence.clone()
    }
}

const WEST: [&str; 3] = ["west-1", "west-2", "public-3"];
const EAST: [&str; 3] = ["public-1", "public-2", "east-3"];
const NEIGHBOUR: [&str; 3] = ["other-1", "other-2", "other-3"];

fn contested() -> Fence {
    Fence::ContestedId("public-3".to_owned())
}

#[test]
fn an_empty_or_restored_server_stays_fenced_when_the_seed_behind_nat_stops_or_is_wiped() {
    for last in [Index::ZERO, BACKUP] {
        let (mut first, second) =
            (Server::new(1, WEST, 200, last), Server::new(2, WEST, 200, last));
        assert_eq!(first.round(&[("public-3", &Server::survivor(EAST))]), Some(contested()));
        assert_eq!(first.round(&[("west-2", &second)]), Some(contested()));
        let wiped = Server::new(3, EAST, 200, last);
        assert_eq!(first.round(&[("west-2", &second), ("public-3", &wiped)]), Some(contested()));
    }
}

#[test]
fn a_server_that_waits_for_its_majority_is_fenced_by_a_seed_that_comes_up_later() {
    for last in [Index::ZERO, BACKUP] {
        let mut first = Server::new(1, WEST, 200, last);
        assert_eq!((first.round(&[]), first.member.participation()), (None, Participation::Full));
        assert_eq!(first.round(&[("public-3", &Server::survivor(EAST))]), Some(contested()));
    }
}

#[test]
fn a_fence_from_a_stale_name_ends_when_every_seed_answers_at_its_own_address() {
    for last in [Index::ZERO, BACKUP] {
        let [mut first, second, third] = [1, 2, 3].map(|id| Server::new(id, WEST, 200, last));
        assert_eq!(first.round(&[("public-3", &Server::survivor(NEIGHBOUR))]), Some(contested()));
        assert_eq!(first.round(&[("public-3", &third)]), Some(contested()));
        let survivor = Server::survivor(WEST);
        assert_eq!(first.round(&[("west-2", &second), ("public-3", &survivor)]), Some(contested()));
        assert_eq!(first.round(&[("west-2", &second), ("public-3", &third)]), None);
    }
}

#[test]
fn a_neighbour_at_a_seed_fences_no_server_that_has_entries_of_its_own() {
    for last in [Index(1), BACKUP.next()] {
        let mut first = Server::new(1, WEST, 200, last);
        assert_eq!(first.round(&[("public-3", &Server::survivor(NEIGHBOUR))]), None);
    }
}

#[test]
fn a_server_with_an_empty_log_is_not_recovered() {
    let server = Server::new(1, WEST, 200, Index::ZERO);
    let refusal = recover(&server.member, &server.node, |_| [].into()).err();
    assert_eq!(refusal, Some(Refusal::EmptyLog));
}

#[test]
fn an_alias_outlasts_a_restart_and_ends_when_the_configuration_has_that_address() {
    let mut survivor = Server::survivor(EAST);
    survivor.node.advertised = [(NodeId(1), "west-1".to_owned())].into();
    survivor.round(&[]);
    let wiped = Server::new(1, WEST, 200, Index::ZERO);
    let answer = wiped.member.answer(&wiped.node, None);
    for (addresses, aliases) in [(EAST, 1), (["west-1", "public-2", "east-3"], 0)] {
        let mut restarted = Server::survivor(addresses);
        restarted.member.record = survivor.member.record.clone();
        restarted.round(&[]);
        assert_eq!(restarted.member.record.cluster.aliases.len(), aliases);
        assert!(restarted.member.heeds_answer(&restarted.node, &answer));
    }
}

#[test]
fn a_new_member_on_the_host_of_an_initial_one_behind_nat_heeds_the_cluster_that_has_added_it() {
    let founders: Addresses = (1..).map(NodeId).zip(EAST.map(String::from)).collect();
    let settings = Settings::with_fixed_ids("east-3", &founders, [].into());
    let (identity, node) =
        (MemberIdentity::with_fixed_id(NodeId(5), "east-3", &founders), NodeView::default());
    let new = Member::new(settings.into(), identity.into(), None, &node);
    let leader = Server::new(1, WEST, 100, Index(9));
    for (added, is_heeded) in [(5, true), (4, false)] {
        let mut answer = leader.member.answer(&leader.node, None);
        if let Answer::Member(report) = &mut answer {
            report.members.insert(NodeId(added), "east-3".to_owned());
        }
        assert_eq!(new.heeds_answer(&node, &answer), is_heeded);
    }
}
