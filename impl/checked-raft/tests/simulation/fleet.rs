//! Simulated servers behind fixed addresses, which find their cluster and join it as those of a service do.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use checked_raft::node::Members;
use checked_raft::{NodeId, encode};
use raft_node_core::Call;
use raft_node_core::decisions::lifecycle::{
    JoinStep, Member, MemberIdentity, Mode, Newcomer, NodeView, Settings,
};
use raft_node_core::messages::inquiry::{Addresses, Answer};
use raft_testbed::application::ExchangeId;
use raft_testbed::cluster::host::Survives;
use raft_testbed::cluster::{Options, Span};
use rand::RngExt;

use super::{MS, Run};

/// The number of ids. A server with an empty disk takes the next one.
const IDS: u64 = 14;

/// The server at one address, which is its place in the fleet.
pub(super) struct Pod {
    pub(super) id: NodeId,
    member: Option<Member>,
    asking: Option<ExchangeId>,
}

pub(super) struct Fleet {
    pub(super) run: Run,
    pub(super) pods: Vec<Pod>,
    pub(super) spare_ids: Vec<NodeId>,
    /// The servers that were wiped before their addition was known to be committed. It can still take effect after their
    /// successor has looked for predecessors, which leaves a dead learner.
    late_additions: BTreeSet<NodeId>,
    /// The number of each command that a server has taken.
    commands: BTreeMap<ExchangeId, u64>,
}

pub(super) fn named(number: u64) -> Call {
    Call::IndexedCommand(Some(number.to_string().into()), encode(&(number, "", 0)).unwrap())
}

fn settings(place: u64, size: u64) -> Arc<Settings> {
    let (address, seeds) = (place.to_string(), (0..size).map(|it| it.to_string()).collect());
    Arc::new(Settings { address, seeds, mode: Mode::Discovery, without: [].into() })
}

impl Fleet {
    pub(super) fn new(founders: u64, size: u64, seed: u64) -> Fleet {
        let mut options =
            Options { founders, request_timeout: 800 * MS, ..Options::new(IDS, seed) };
        options.bounds.compaction_patience = 0;
        let mut run = Run::new(options);
        for id in founders + 1..=IDS {
            run.cluster.crash(NodeId(id), Survives::All).unwrap();
        }
        let founders: Addresses =
            (1..=founders).map(|id| (NodeId(id), (id - 1).to_string())).collect();
        let pod = |id: NodeId| {
            let identity = |first_address| MemberIdentity {
                id,
                first_address,
                founders: founders.clone(),
                contacts: [].into(),
            };
            let start = |identity| {
                Member::new(
                    settings(id.0 - 1, size),
                    Arc::new(identity),
                    None,
                    &NodeView::default(),
                )
            };
            Pod { id, member: founders.get(&id).cloned().map(identity).map(start), asking: None }
        };
        let (pods, spare_ids) =
            ((1..=size).map(NodeId).map(pod).collect(), (size + 1..=IDS).map(NodeId).collect());
        Fleet { run, pods, spare_ids, late_additions: [].into(), commands: [].into() }
    }

    pub(super) fn wipe(&mut self, place: usize) {
        let id = self.pods[place].id;
        let has_committed = |it: NodeView| {
            !it.members.are_changing && it.members.membership.members().contains(&id)
        };
        if !(0..self.pods.len()).filter_map(|it| self.view(it)).any(has_committed) {
            self.late_additions.insert(id);
        }
        self.crash(place);
        self.pods[place] = Pod { id: self.spare_ids.pop().unwrap(), member: None, asking: None };
    }

    pub(super) fn crash(&mut self, place: usize) {
        self.run.cluster.crash(self.pods[place].id, Survives::Anything).unwrap();
        self.pods[place].asking = None;
    }

    /// Lets 50 ms pass, with a command and perhaps a fault.
    pub(super) fn turn_with_faults(&mut self) {
        let place = self.run.random.random_range(0..self.pods.len());
        let (id, cluster) = (self.pods[place].id, &mut self.run.cluster);
        let number = self.run.random.random();
        self.commands.extend(cluster.request(id, &named(number)).unwrap().map(|it| (it, number)));
        (cluster.network.loss, cluster.network.duplication) = (50, 100);
        cluster.network.holdup = (100, Span(MS, 400 * MS));
        match self.run.random.random_range(0..40) {
            0 => self.crash(place),
            1 => cluster.network.isolate(id, true),
            2..5 => cluster.take_snapshot(id),
            5..10 => self.heal(),
            _ => {}
        }
        self.turn();
    }

    fn heal(&mut self) {
        let cluster = &mut self.run.cluster;
        cluster.network.heal();
        (cluster.network.loss, cluster.network.holdup.0) = (0, 0);
        for pod in self.pods.iter().filter(|it| it.member.is_some()) {
            cluster.start(pod.id).unwrap();
        }
    }

    /// Lets 50 ms pass, in which each server takes its next step.
    pub(super) fn turn(&mut self) {
        for place in 0..self.pods.len() {
            match (self.pods[place].member.clone(), self.view(place)) {
                (None, _) => self.discover(place),
                (Some(member), Some(node)) => self.join(place, member, &node),
                (Some(_), None) => {}
            }
        }
        self.run.pass(50 * MS);
    }

    fn view(&self, place: usize) -> Option<NodeView> {
        let node = self.run.cluster.running(self.pods[place].id)?.replica.stepper().node();
        let (members, last, has_leader) =
            (Members::of(node), node.log.last(), node.known_leader().is_some());
        Some(NodeView { members, last, has_leader, ..NodeView::default() })
    }

    fn answer(&self, from: usize, address: &str) -> Answer {
        let to: usize = address.parse().unwrap();
        let connects = self.run.cluster.network.connects(self.pods[from].id, self.pods[to].id);
        match (&self.pods[to].member, self.view(to)) {
            (Some(member), Some(node)) if connects => {
                member.answer(&node, Some(self.pods[from].id))
            }
            _ => Answer::Silent(String::new()),
        }
    }

    fn discover(&mut self, place: usize) {
        let (id, settings) = (self.pods[place].id, settings(place as u64, self.pods.len() as u64));
        let mut newcomer = Newcomer::new(settings.clone(), id);
        newcomer.begin_round();
        for address in newcomer.unanswered().clone() {
            newcomer.receive(&address, self.answer(place, &address));
        }
        if let Ok(identity) = newcomer.end_round(true) {
            self.run.cluster.application.0.insert(id, identity.contacts.keys().copied().collect());
            self.run.cluster.start(id).unwrap();
            self.pods[place].member =
                Some(Member::new(settings, identity.into(), None, &NodeView::default()));
        }
    }

    fn join(&mut self, place: usize, mut member: Member, node: &NodeView) {
        member.begin_round(node, |_| false);
        for address in member.unanswered().clone() {
            let answer = self.answer(place, &address);
            // Unlike the model, this has logs with uncommitted entries and joint configurations.
            if let Answer::Member(report) = &answer {
                assert_eq!(member.alarm(node, &report.profile), None);
            }
            member.receive(node, &address, answer);
        }
        member.end_round(node);
        assert_eq!(member.obstacle(), None);
        let pod = &mut self.pods[place];
        if let JoinStep::Request(change) = member.join_step(&node.members)
            && pod.asking.is_none_or(|it| self.run.results.contains_key(&it))
        {
            pod.asking = Some(self.run.begin(pod.id, &Call::ChangeMember(change)));
        }
        pod.member = Some(member);
    }

    /// Returns whether all servers know that exactly they are the voters.
    pub(super) fn is_whole(&self) -> bool {
        let ids: BTreeSet<_> = self.pods.iter().map(|it| it.id).collect();
        let knows =
            |node: &raft_core::Node| node.membership.voters == ids && !node.is_changing_members();
        ids.iter().all(|id| self.run.cluster.is_up(*id) && knows(self.run.node(*id)))
    }

    /// Ends the faults, and returns the journal on which all servers then agree.
    pub(super) fn settle(&mut self) -> Vec<u64> {
        self.heal();
        (0..200).for_each(|_| self.turn());
        assert!(self.is_whole(), "the servers are not exactly the voters");
        let members = &self.run.cluster.members() - &self.late_additions;
        assert_eq!(members.len(), self.pods.len(), "a dead learner remains: {members:?}");
        let journals: BTreeSet<_> =
            self.pods.iter().map(|it| self.run.cluster.get(it.id, &()).unwrap()).collect();
        assert_eq!(journals.len(), 1);
        journals.into_iter().next().unwrap()
    }

    /// Returns the commands that were acknowledged since the last call.
    pub(super) fn take_acknowledged(&mut self) -> Vec<u64> {
        let commands = std::mem::take(&mut self.commands).into_iter();
        commands
            .filter(|(call, _)| self.run.results.get(call).is_some_and(Result::is_ok))
            .map(|it| it.1)
            .collect()
    }

    /// Checks that each acknowledged command is applied, and none twice. Returns the journal.
    pub(super) fn judge(&mut self) -> Vec<u64> {
        let journal = self.settle();
        let applied: BTreeSet<_> = journal.iter().collect();
        assert_eq!(applied.len(), journal.len());
        assert!(self.take_acknowledged().iter().all(|it| applied.contains(it)));
        journal
    }
}
