//! An error that promises no effect has none, whatever the network does with the copies of its call.

use std::collections::BTreeSet;

use checked_raft::disk::Entry;
use checked_raft::node::{Address, MemberChange, MemberChangeError};
use checked_raft::{CallError, NodeId};
use raft_node_core::{AddressBook, Call};
use raft_testbed::cluster::host::Survives;
use raft_testbed::cluster::{Options, Span};
use raft_testing::by_tier;
use rand::RngExt;

use super::{MS, Run, SECOND, command};

const VOTERS: u64 = 5;
const NEW: NodeId = NodeId(VOTERS + 1);

/// What a call can leave behind.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Effect {
    Applied(u64),
    Added { address: String },
    Promoted,
    Removed(NodeId),
}

impl Effect {
    fn call(&self) -> Call {
        Call::ChangeMember(match self.clone() {
            Effect::Applied(number) => return command(number, 0, 0),
            Effect::Added { address: peer } => {
                MemberChange::Add { server: NEW, address: Address { peer, client: String::new() } }
            }
            Effect::Promoted => MemberChange::Promote { server: NEW, replaces: None },
            Effect::Removed(server) => MemberChange::Remove { server },
        })
    }
}

impl Run {
    fn any_server(&mut self) -> NodeId {
        NodeId(self.random.random_range(1..=NEW.0))
    }

    fn any_effect(&mut self, number: u64) -> Effect {
        match self.random.random_range(0..6) {
            0 | 1 => Effect::Applied(number),
            2 => Effect::Added { address: number.to_string() },
            3 => Effect::Promoted,
            _ => Effect::Removed(self.any_server()),
        }
    }

    fn any_fault(&mut self) {
        let (one, other) = (self.any_server(), self.any_server());
        match self.random.random_range(0..8) {
            0..3 => self.cluster.network.heal(),
            3..6 => {
                self.cluster.network.heal();
                self.cluster.network.isolate(one, true);
                self.cluster.network.isolate(other, true);
            }
            6 => self.cluster.transfer(None),
            _ => {
                self.cluster.crash(one, Survives::Anything).unwrap();
                self.cluster.start(one).unwrap();
            }
        }
    }

    fn effects(&self) -> BTreeSet<Effect> {
        let applied = self.cluster.ids().flat_map(|id| self.cluster.get(id, &()).unwrap());
        let mut effects: BTreeSet<Effect> = applied.map(Effect::Applied).collect();
        for members in self.cluster.checks().decided.iter().filter_map(Entry::membership) {
            let AddressBook { addresses, removed } = AddressBook::of(members);
            effects.extend(addresses.into_values().map(|it| Effect::Added { address: it.peer }));
            effects.extend(removed.into_iter().map(Effect::Removed));
            effects.extend(members.is_voter(NEW).then_some(Effect::Promoted));
        }
        effects
    }
}

#[test]
fn a_call_that_reported_no_effect_never_has_one() {
    let mut refused_changes = 0;
    for seed in raft_testing::seeds(by_tier([30, 300, 5000])) {
        let options = Options::new(NEW.0, seed);
        let mut run = Run::new(Options { founders: VOTERS, request_timeout: SECOND, ..options });
        if seed % 3 > 0 {
            let network = &mut run.cluster.network;
            (network.loss, network.duplication) = (30, 700);
            network.holdup = (300, Span(MS, 2 * SECOND));
        }
        let mut calls = Vec::new();
        for number in 0..8 {
            run.any_fault();
            let (server, effect) = (run.any_server(), run.any_effect(number));
            calls.push((run.begin(server, &effect.call()), effect));
            let pause = Span(MS, SECOND).pick(&mut run.random);
            run.pass(pause);
        }
        run.cluster.network.heal();
        run.pass(3 * SECOND);
        let mut unexplained = run.effects();
        for (call, effect) in &calls {
            match run.results.get(call) {
                None | Some(Ok(_) | Err(CallError::Unknown)) => drop(unexplained.remove(effect)),
                // The removal has undone whatever an earlier attempt did.
                Some(Err(CallError::Members(MemberChangeError::WasRemoved(server))))
                    if run.effects().contains(&Effect::Removed(*server)) =>
                {
                    unexplained.remove(effect);
                }
                Some(Err(CallError::Members(_))) => refused_changes += 1,
                Some(Err(_)) => {}
            }
        }
        assert_eq!(unexplained, [].into(), "{calls:?}\n{:?}", run.results);
    }
    assert!(refused_changes >= 10, "{refused_changes}");
}

/// Returns a cluster in which a removal would leave no majority, a follower, and that removal.
fn without_a_server_to_spare(seed: u64) -> (Run, NodeId, Call) {
    let mut run = Run::new(Options::new(3, seed));
    let [_, follower, away] = run.servers();
    run.cluster.network.isolate(away, true);
    run.pass(100 * MS);
    (run, follower, Effect::Removed(follower).call())
}

#[test]
fn a_follower_tells_why_its_leader_refuses_a_change() {
    let (mut run, follower, removal) = without_a_server_to_spare(1);
    let result = run.call(follower, &removal);
    let is_told = matches!(result, Err(CallError::Members(MemberChangeError::NoMajority { .. })));
    assert!(is_told, "{result:?}");
}

#[test]
fn a_late_copy_of_a_refused_change_has_no_effect_also_after_a_restart_of_the_leader() {
    let mut refusals = 0;
    for seed in 0..12 {
        let (mut run, follower, removal) = without_a_server_to_spare(seed);
        let [leader, _, _] = run.servers();
        let usual = run.cluster.network.clone();
        run.cluster.network.duplication = 1000;
        run.cluster.network.holdup = (500, Span(3 * SECOND, 3 * SECOND));
        let call = run.begin(follower, &removal);
        run.cluster.network = usual;
        if run.result(call) == Err(CallError::Unknown) {
            continue;
        }
        refusals += 1;
        run.cluster.network.heal();
        run.cluster.crash(leader, Survives::All).unwrap();
        run.cluster.start(leader).unwrap();
        run.pass(SECOND);
        run.cluster.transfer(Some(leader));
        run.pass(2 * SECOND);
        assert_eq!(run.effects(), [].into());
    }
    assert!(refusals >= 4, "{refusals}");
}

#[test]
fn a_non_member_reports_no_refusal_of_a_change_that_a_restarted_contact_takes_again() {
    let mut late_promotions = 0;
    for seed in 0..12 {
        let mut run = Run::new(Options { founders: VOTERS, ..Options::new(NEW.0, seed) });
        let (contact, usual) = (NodeId(1), run.cluster.network.clone());
        run.cluster.network.duplication = 1000;
        run.cluster.network.holdup = (500, Span(3 * SECOND, 3 * SECOND));
        let call = run.begin(NEW, &Effect::Promoted.call());
        run.cluster.network = usual;
        // The leader refuses the promotion, because the server is not a member yet.
        let result = run.result(call);
        run.cluster.crash(contact, Survives::All).unwrap();
        run.cluster.start(contact).unwrap();
        run.pass(SECOND);
        run.cluster.transfer(Some(contact));
        run.call(contact, &Effect::Added { address: "new".to_owned() }.call()).unwrap();
        run.pass(4 * SECOND);
        if run.effects().contains(&Effect::Promoted) {
            late_promotions += 1;
            assert_eq!(result, Err(CallError::Unknown));
        }
    }
    assert!(late_promotions >= 4, "{late_promotions}");
}
