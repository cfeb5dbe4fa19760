//! Finds out what a driver supports, by trying each input once in a cluster without faults. A driver ignores what its Raft
//! lacks. If it fails instead, the hunt goes on without that input or size, but cannot pass. A server that panics or stalls
//! has a bug, so that run is kept for the hunt.

use raft_core::NodeId;
use raft_driver::{DriverError, Input};
use raft_support::printable::printable_line;
use raft_support::text_width::cut;
use raft_view::obligations::whole_log::configurations;

use crate::breach::Harm;
use raft_view::checklist::{Case, Skip};

use crate::cluster::{
    Capabilities, Cluster, Conventions, Envelope, Feature, MemberRole, Optional, Stimulus,
};
use crate::fuzz_target::{MAX_SERVERS, Response, Target, Topology};
use crate::liveness_oracle::{self, Recovery};

/// The cluster size that every Raft must support.
const USUAL: u64 = 3;

/// The topologies in which servers join later, as (all servers, initial members).
const GROWING: [(u64, u64); 5] = [(4, 3), (3, 2), (5, 3), (2, 1), (3, 1)];

/// The maximum number of attempts. Calibration is retried if a multithreaded server behaves differently on replay.
const TRIES: usize = 3;

/// Detects the driver's features and which of `sizes` work. One that the driver cannot run is dropped, unless it is 3 or the user chose it.
pub(crate) fn calibrate(
    target: &mut Target<'_>,
    sizes: &[u64],
) -> Result<Capabilities, DriverError> {
    for _ in 1..TRIES {
        let dropped = target.dropped;
        let calibrated = calibrate_once(target, sizes);
        if target.dropped == dropped {
            return calibrated;
        }
        target.forget();
    }
    calibrate_once(target, sizes)
}

/// Calibrates for one script. `size` is `None` if its number of servers is invalid.
pub(crate) fn calibrate_for_replay(
    target: &mut Target<'_>,
    size: Option<u64>,
) -> Result<Capabilities, DriverError> {
    let capabilities = calibrate(target, size.as_slice())?;
    let mut this = Calibration { target, capabilities };
    // Also probe reads with three servers: if they hang only with a single voter, that bug would pass for lack of support.
    if size == Some(1) || (size == Some(2) && this.capabilities.conventions.asks_any_server) {
        this.try_readers(USUAL);
    }
    Ok(this.capabilities)
}

fn calibrate_once(target: &mut Target<'_>, sizes: &[u64]) -> Result<Capabilities, DriverError> {
    let connection = target.connection(1)?;
    let (about, offers) = (connection.about(), connection.offers());
    offers.check()?;
    let conventions = Conventions::new(connection.needs_order(), &offers);
    target.has_threads = offers.threads;
    let capabilities = Capabilities { about, offers, conventions, ..Capabilities::default() };
    let mut this = Calibration { target, capabilities };
    let usual =
        if sizes.contains(&USUAL) { USUAL } else { sizes.iter().copied().max().unwrap_or(USUAL) };
    let new = Cluster::start(this.target, Topology::all_members(usual), conventions)?;
    this.try_input(&new, 1, Input::LeaderSilent);
    let healthy = this.healthy(new)?;
    if !this.target.has_threads {
        this.compare_with_new_servers(&healthy)?;
    }
    let leader = healthy.ids().find(|id| healthy.leads(*id));
    let shows_commits = leader.is_some_and(|id| healthy.view(id).commit > 0);
    if let Some(leader) = leader {
        this.try_features(healthy, leader)?;
    }
    for &size in sizes {
        this.try_size(size, size == usual || sizes.len() < MAX_SERVERS);
    }
    if this.capabilities.has(Feature::Reads) {
        this.try_readers(usual);
    }
    this.add_offers(sizes);
    this.capabilities.conventions.recovers_quietly = shows_commits;
    Ok(this.capabilities)
}

struct Calibration<'s, 'd> {
    target: &'s mut Target<'d>,
    capabilities: Capabilities,
}

impl Calibration<'_, '_> {
    /// Tries to elect a leader and apply a command, with all servers up.
    fn healthy(&mut self, mut cluster: Cluster) -> Result<Cluster, DriverError> {
        let recovery =
            Recovery { up: cluster.ids().collect(), is_patient: true, ..Recovery::default() };
        liveness_oracle::attempt(&mut cluster, self.target, &self.capabilities, &recovery)?;
        Ok(cluster)
    }

    /// Checks that fresh servers reach the same views as `first`, ignoring `View::more`. Restoring by replay needs this.
    fn compare_with_new_servers(&mut self, first: &Cluster) -> Result<(), DriverError> {
        self.target.forget();
        let new = Cluster::start(self.target, first.topology, self.capabilities.conventions)?;
        if self.healthy(new)?.ghost.servers == first.ghost.servers {
            return Ok(());
        }
        Err(self.target.cache.difference.take().unwrap_or_else(|| DriverError {
            problem: "the driver is not deterministic: the same inputs lead to different views"
                .to_owned(),
            request: None,
            advice: "`raftcheck check --driver` shows the first difference".to_owned(),
            ..DriverError::default()
        }))
    }

    /// Adds the features that the handshake declares. `sizes` are the cluster sizes that were tried.
    fn add_offers(&mut self, sizes: &[u64]) {
        let all = &mut self.capabilities;
        let can_add = all.has(Feature::Members) && !all.conventions.hides_members;
        if all.offers.joining && !can_add {
            let note = "Joining servers were not tested: no log entry shows a membership change.";
            all.notes.push(note.to_owned());
        }
        all.features
            .extend(Feature::offered(&all.offers).filter(|it| can_add || *it != Feature::Joining));
        let works = |size| all.sizes.contains(size);
        let growing = GROWING.iter().filter(|(servers, initial)| {
            all.has(Feature::Joining)
                && works(servers)
                && (works(initial) || !sizes.contains(initial))
        });
        all.growing = growing.map(|&(servers, initial)| Topology { servers, initial }).collect();
    }

    /// Accepts a cluster size if it `is_required`, or if the driver can run it. Many drivers support only three servers.
    fn try_size(&mut self, size: u64, is_required: bool) {
        let healthy =
            Cluster::start(self.target, Topology::all_members(size), self.capabilities.conventions)
                .and_then(|new| self.healthy(new));
        match healthy {
            Err(error) if !is_required => {
                return self.skip(&format!("clusters of {size}"), &error);
            }
            Err(_) => {}
            Ok(healthy) => self.keep_if_it_fails(&healthy, 0),
        }
        self.capabilities.sizes.push(size);
    }

    /// Keeps a run in which a server has halted or stalled, after `known` earlier violations.
    fn keep_if_it_fails(&mut self, cluster: &Cluster, known: usize) {
        let mut new = cluster.violations.all[known..].iter();
        if new.any(|it| matches!(it.harm(), Harm::Stall | Harm::Halt)) {
            self.capabilities.failures.push(cluster.script());
        }
    }

    fn skip(&mut self, what: &str, error: &DriverError) {
        let problem = error.problem.lines().last().unwrap_or_default().trim();
        let reason = format!("they make the driver fail: {}", cut(&printable_line(problem), 120));
        self.capabilities.skipped.push(Case::skipped(what, Skip::Failed, &reason));
    }

    fn try_features(&mut self, mut healthy: Cluster, leader: u64) -> Result<(), DriverError> {
        let entries = healthy.log(leader);
        let is_noop =
            |entry: &&raft_core::Entry| !matches!(entry.payload, raft_core::Payload::Command(_));
        let has_noop =
            entries.iter().filter(is_noop).any(|it| it.term.0 == healthy.view(leader).term);
        let mut packets =
            healthy.network.envelopes.iter().map(|envelope| &*envelope.packet.arrival);
        let has_calls = packets.any(|it| matches!(it, Input::Receive { answers: Some(_), .. }));
        // Grow the log first, because some Rafts do not snapshot a short log.
        let mut counts_writes = false;
        for command in ["a", "b", "c"] {
            let input = Stimulus::from(Input::Propose { command: command.to_owned() });
            if healthy.allows(leader, &input) {
                healthy.take(self.target, leader, input, |response| {
                    counts_writes |=
                        matches!(response, Response::Done { output, .. } if output.writes > 0);
                    None
                })?;
            }
        }
        self.settle(&mut healthy)?;
        let others: Vec<u64> = healthy.ids().filter(|id| *id != leader).collect();
        let snapshot = self.try_input(&healthy, leader, Input::Snapshot);
        let read = self.try_input(&healthy, leader, Input::Read { id: 1 });
        let mut found = vec![
            (Feature::BlankEntries, has_noop),
            (Feature::CountedWrites, counts_writes),
            (Feature::Calls, has_calls),
            (Feature::Snapshots, snapshot.is_some_and(|it| it.view(leader).snapshot.index > 0)),
            (Feature::Reads, read.is_some_and(|it| it.ghost.history.common.reads.is_empty())),
        ];
        if let Some(&other) = others.last() {
            found.extend(self.try_members(&healthy, leader, other));
            found.extend(self.try_leadership(&healthy, leader, other)?);
        }
        self.capabilities.features = found.into_iter().filter(|it| it.1).map(|it| it.0).collect();
        Ok(())
    }

    fn try_readers(&mut self, size: u64) {
        match self.readers(size) {
            Ok(roles) => self.capabilities.readers.extend(roles),
            Err(error) => self.skip("reads in each role", &error),
        }
    }

    /// Returns the roles in which a server serves or refuses a read, in a healthy cluster of this size.
    fn readers(&mut self, size: u64) -> Result<Vec<MemberRole>, DriverError> {
        let conventions = self.capabilities.conventions;
        let new = Cluster::start(self.target, Topology::all_members(size), conventions)?;
        let mut healthy = self.healthy(new)?;
        let Some(leader) = healthy.ids().find(|id| healthy.leads(*id)) else {
            return Ok(Vec::new());
        };
        let other = leader % size + 1;
        let mut roles = Vec::new();
        roles.extend(self.ends_read(&healthy, leader)?.then_some(MemberRole::Leader));
        if conventions.asks_any_server && other != leader {
            roles.extend(self.ends_read(&healthy, other)?.then_some(MemberRole::Follower));
            let voters = healthy.ids().filter(|id| *id != other).collect();
            self.give(
                &mut healthy,
                leader,
                Input::ChangeMembers { voters, learners: vec![other] },
            )?;
            self.settle(&mut healthy)?;
            if healthy.members(other).learners.contains(&NodeId(other)) {
                roles.extend(self.ends_read(&healthy, other)?.then_some(MemberRole::Learner));
            }
        }
        Ok(roles)
    }

    fn ends_read(&mut self, healthy: &Cluster, server: u64) -> Result<bool, DriverError> {
        let mut cluster = healthy.clone();
        self.give(&mut cluster, server, Input::Read { id: 1 })?;
        let was_asked = cluster.steps > healthy.steps;
        self.settle(&mut cluster)?;
        self.keep_if_it_fails(&cluster, healthy.violations.all.len());
        Ok(was_asked && cluster.open_reads.is_empty())
    }

    fn try_members(&mut self, healthy: &Cluster, leader: u64, other: u64) -> [(Feature, bool); 2] {
        let voters: Vec<u64> = healthy.ids().filter(|id| *id != other).collect();
        let count = |it: &Cluster| configurations(it.log(leader)).count();
        let mut change = |learners| {
            let input = Input::ChangeMembers { voters: voters.clone(), learners };
            let after = self.try_input(healthy, leader, input)?;
            let is_shown = count(&after) > count(healthy);
            (after.view(leader).applied > healthy.view(leader).applied || is_shown)
                .then_some(is_shown)
        };
        let (removal, demotion) = (change(Vec::new()), change(vec![other]));
        self.capabilities.conventions.hides_members = removal != Some(true);
        [(Feature::Members, removal.is_some()), (Feature::Learners, demotion == Some(true))]
    }

    fn try_leadership(
        &mut self,
        healthy: &Cluster,
        leader: u64,
        other: u64,
    ) -> Result<[(Feature, bool); 3], DriverError> {
        let transfer = self.try_input(healthy, leader, Input::Transfer { to: other });
        self.try_input(healthy, leader, Input::EndTransfer);
        let (mut silent, mut alone) = (healthy.clone(), healthy.clone());
        self.give(&mut silent, other, Input::LeaderSilent)?;
        self.keep_if_it_fails(&silent, healthy.violations.all.len());
        self.try_input(healthy, leader, Input::CheckQuorum);
        for _ in 0..3 {
            self.give(&mut alone, leader, Input::CheckQuorum)?;
        }
        // A transfer target that campaigns but never wins still counts: transfers are then supported, but buggy.
        let takes_over = |after: Cluster| {
            let mut new = after.network.envelopes[healthy.network.envelopes.len()..].iter();
            let campaigns = |it: &Envelope| it.is_of_pre_candidate || it.packet.candidate.is_some();
            after.leads(other) || new.any(|it| it.packet.from == other && campaigns(it))
        };
        Ok([
            (Feature::Transfers, transfer.is_some_and(takes_over)),
            (Feature::CheckQuorum, !alone.leads(leader)),
            (Feature::LeaderSilent, silent.view(other) != healthy.view(other)),
        ])
    }

    /// Returns a copy of `cluster` a few heartbeats after an optional input. If the driver fails, disables that input.
    fn try_input(&mut self, cluster: &Cluster, server: u64, input: Input) -> Option<Cluster> {
        let (mut cluster, optional) = (cluster.clone(), Optional::of(&input)?);
        let known = cluster.violations.all.len();
        let what = format!("`{}` inputs", optional.0);
        if let Err(error) = self.give(&mut cluster, server, input) {
            self.capabilities.refused.push(optional);
            self.skip(&what, &error);
            return None;
        }
        self.capabilities.taken.insert(optional);
        // The feature is not detected then, so the random runs may never find this error again.
        let settled = self.settle(&mut cluster).inspect_err(|it| self.skip(&what, it));
        self.keep_if_it_fails(&cluster, known);
        settled.ok().map(|()| cluster)
    }

    fn give(&mut self, cluster: &mut Cluster, to: u64, input: Input) -> Result<(), DriverError> {
        let is_taken = self.capabilities.takes(&input);
        // A server that compacts automatically may have nothing to compact now, but the input must still be tried.
        let is_snapshot = input == Input::Snapshot && !cluster.is_over;
        let stimulus = Stimulus::from(input);
        if is_taken && (is_snapshot || cluster.allows(to, &stimulus)) {
            cluster.take(self.target, to, stimulus, |_| None)?;
        }
        Ok(())
    }

    /// Delivers all messages, with heartbeats in between.
    fn settle(&mut self, cluster: &mut Cluster) -> Result<(), DriverError> {
        for _ in 0..6 {
            for _ in 0..100 {
                let Some(envelope) = cluster.network.in_flight().next() else { break };
                let (to, arrival) =
                    (cluster.network.packet(envelope).to, Stimulus::Arrival(envelope));
                if cluster.allows(to, &arrival) {
                    cluster.take(self.target, to, arrival, |_| None)?;
                }
                cluster.network.lose(envelope);
            }
            for server in cluster.ids().filter(|id| cluster.leads(*id)).collect::<Vec<_>>() {
                self.give(cluster, server, Input::Heartbeat)?;
            }
        }
        Ok(())
    }
}
