//! Finds out what a driver offers, by trying each input once in a calm cluster.

use raft_core::NodeId;
use raft_driver::{DriverError, Input};
use raft_support::printable::printable_line;
use raft_support::text_width::cut;
use raft_view::obligations::whole_log::configurations;

use crate::breach::Harm;
use crate::cluster::capabilities::{Capabilities, Feature, Optional, Seat};
use crate::cluster::conventions::Conventions;
use crate::cluster::network::Letter;
use crate::cluster::{Cluster, Stimulus};
use crate::liveness_oracle::{self, Trial};
use crate::target::Hosts;
use crate::target::path::{MOST_SERVERS, Roster};
use crate::target::response::Reaction;

/// The size of the cluster that every Raft has to manage.
const USUAL: u64 = 3;

/// The clusters with joiners: so many servers, of which so many are founders.
const GROWING: [(u64, u64); 5] = [(4, 3), (3, 2), (5, 3), (2, 1), (3, 1)];

/// How often a survey is made if servers with threads differ in it.
const TRIES: usize = 3;

/// Returns what a driver offers. `sizes` are the numbers of servers to try. If the user has chosen them, all are kept.
pub(crate) fn survey(hosts: &mut Hosts<'_>, sizes: &[u64]) -> Result<Capabilities, DriverError> {
    for _ in 1..TRIES {
        let dropped = hosts.dropped;
        let surveyed = survey_once(hosts, sizes);
        if hosts.dropped == dropped {
            return surveyed;
        }
        hosts.forget();
    }
    survey_once(hosts, sizes)
}

/// Returns what a driver offers for a script with so many servers, if that is a valid number.
pub(crate) fn survey_for_replay(
    hosts: &mut Hosts<'_>,
    size: Option<u64>,
) -> Result<Capabilities, DriverError> {
    let capabilities = survey(hosts, size.as_slice())?;
    let mut survey = Survey { hosts, capabilities };
    // Reads that hang with a sole voter would seem unsupported in so small a cluster, although a hunt reports them.
    if size == Some(1) || (size == Some(2) && survey.capabilities.conventions.asks_any_server) {
        survey.try_readers(USUAL);
    }
    Ok(survey.capabilities)
}

fn survey_once(hosts: &mut Hosts<'_>, sizes: &[u64]) -> Result<Capabilities, DriverError> {
    let connection = hosts.connection(1)?;
    let (about, offers) = (connection.about(), connection.offers());
    offers.check()?;
    let conventions = Conventions::new(connection.needs_order(), &offers);
    hosts.has_threads = offers.threads;
    let capabilities = Capabilities { about, offers, conventions, ..Capabilities::default() };
    let mut survey = Survey { hosts, capabilities };
    let usual =
        if sizes.contains(&USUAL) { USUAL } else { sizes.iter().copied().max().unwrap_or(USUAL) };
    let new = Cluster::start(survey.hosts, Roster::of_founders(usual), conventions)?;
    survey.try_input(&new, 1, Input::LeaderSilent);
    let calm = survey.calm(new)?;
    if !survey.hosts.has_threads {
        survey.compare_with_new_servers(&calm)?;
    }
    let leader = calm.ids().find(|id| calm.leads(*id));
    let shows_commits = leader.is_some_and(|id| calm.view(id).commit > 0);
    if let Some(leader) = leader {
        survey.try_features(calm, leader)?;
    }
    for &size in sizes {
        survey.try_size(size, size == usual || sizes.len() < MOST_SERVERS);
    }
    if survey.capabilities.has(Feature::Reads) {
        survey.try_readers(usual);
    }
    survey.add_offers(sizes);
    survey.capabilities.conventions.recovers_quietly = shows_commits;
    Ok(survey.capabilities)
}

struct Survey<'s, 'd> {
    hosts: &'s mut Hosts<'d>,
    capabilities: Capabilities,
}

impl Survey<'_, '_> {
    /// Lets all servers elect a leader and apply a command, as far as they do.
    fn calm(&mut self, mut cluster: Cluster) -> Result<Cluster, DriverError> {
        let trial = Trial { up: cluster.ids().collect(), is_patient: true, ..Trial::default() };
        liveness_oracle::attempt(&mut cluster, self.hosts, &self.capabilities, &trial)?;
        Ok(cluster)
    }

    /// A server is reached again by its inputs, so all else rests on this. What views have in `more` may differ.
    fn compare_with_new_servers(&mut self, first: &Cluster) -> Result<(), DriverError> {
        self.hosts.forget();
        let new = Cluster::start(self.hosts, first.roster, self.capabilities.conventions)?;
        if self.calm(new)?.ledger.servers == first.ledger.servers {
            return Ok(());
        }
        Err(self.hosts.cache.difference.take().unwrap_or_else(|| DriverError {
            problem: "the driver is not deterministic: the same inputs lead to different views"
                .to_owned(),
            request: None,
            advice: "`raftcheck check --driver` shows the first difference".to_owned(),
        }))
    }

    /// Adds what the greeting offers. `sizes` are the numbers of servers that were tried.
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
        let growing = GROWING.iter().filter(|(servers, founders)| {
            all.has(Feature::Joining)
                && works(servers)
                && (works(founders) || !sizes.contains(founders))
        });
        all.growing = growing.map(|&(servers, founders)| Roster { servers, founders }).collect();
    }

    /// Leaves out a size that does not work at all, unless it `is_required`: many drivers are written for three servers.
    fn try_size(&mut self, size: u64, is_required: bool) {
        let calm =
            Cluster::start(self.hosts, Roster::of_founders(size), self.capabilities.conventions)
                .and_then(|new| self.calm(new));
        let reason = match &calm {
            Err(error) => Some(&error.problem),
            Ok(calm) => {
                let fails = |harm| matches!(harm, Harm::Stall | Harm::Halt);
                calm.violations.all.iter().find(|it| fails(it.harm())).map(|it| &it.detail)
            }
        };
        match reason.filter(|_| !is_required) {
            Some(reason) => {
                self.note(&format!("Clusters of {size} fail even without faults"), reason);
            }
            None => self.capabilities.sizes.push(size),
        }
    }

    fn note(&mut self, what: &str, reason: &str) {
        let reason = cut(&printable_line(reason.lines().last().unwrap_or_default().trim()), 120);
        self.capabilities.notes.push(format!("{what}, and were skipped: {reason}"));
    }

    fn try_features(&mut self, mut calm: Cluster, leader: u64) -> Result<(), DriverError> {
        let entries = calm.log(leader);
        let is_blank =
            |entry: &&raft_core::Entry| !matches!(entry.payload, raft_core::Payload::Command(_));
        let has_blank =
            entries.iter().filter(is_blank).any(|it| it.term.0 == calm.view(leader).term);
        let mut packets = calm.network.letters.iter().map(|letter| &*letter.packet.arrival);
        let has_calls = packets.any(|it| matches!(it, Input::Receive { answers: Some(_), .. }));
        // Some Rafts take no snapshot of a short log.
        let mut counts_writes = false;
        for command in ["a", "b", "c"] {
            let input = Stimulus::from(Input::Propose { command: command.to_owned() });
            if calm.allows(leader, &input) {
                calm.take(self.hosts, leader, input, |reaction| {
                    counts_writes |=
                        matches!(reaction, Reaction::Done { output, .. } if output.writes > 0);
                    None
                })?;
            }
        }
        self.settle(&mut calm)?;
        let others: Vec<u64> = calm.ids().filter(|id| *id != leader).collect();
        let snapshot = self.try_input(&calm, leader, Input::Snapshot);
        let read = self.try_input(&calm, leader, Input::Read { id: 1 });
        let mut found = vec![
            (Feature::BlankEntries, has_blank),
            (Feature::CountedWrites, counts_writes),
            (Feature::Calls, has_calls),
            (Feature::Snapshots, snapshot.is_some_and(|it| it.view(leader).snapshot.index > 0)),
            (Feature::Reads, read.is_some_and(|it| it.ledger.history.common.reads.is_empty())),
        ];
        if let Some(&other) = others.last() {
            found.extend(self.try_members(&calm, leader, other));
            found.extend(self.try_leadership(&calm, leader, other)?);
        }
        self.capabilities.features = found.into_iter().filter(|it| it.1).map(|it| it.0).collect();
        Ok(())
    }

    fn try_readers(&mut self, size: u64) {
        // The long runs will meet whatever goes wrong here.
        let seats = self.readers(size).unwrap_or_default();
        self.capabilities.readers.extend(seats);
    }

    /// Returns the seats at which a read ends in a calm cluster of this size.
    fn readers(&mut self, size: u64) -> Result<Vec<Seat>, DriverError> {
        let conventions = self.capabilities.conventions;
        let new = Cluster::start(self.hosts, Roster::of_founders(size), conventions)?;
        let mut calm = self.calm(new)?;
        let Some(leader) = calm.ids().find(|id| calm.leads(*id)) else { return Ok(Vec::new()) };
        let other = leader % size + 1;
        let mut seats = Vec::new();
        seats.extend(self.ends_read(&calm, leader)?.then_some(Seat::Leader));
        if conventions.asks_any_server && other != leader {
            seats.extend(self.ends_read(&calm, other)?.then_some(Seat::Follower));
            let voters = calm.ids().filter(|id| *id != other).collect();
            self.give(&mut calm, leader, Input::ChangeMembers { voters, learners: vec![other] })?;
            self.settle(&mut calm)?;
            if calm.members(other).learners.contains(&NodeId(other)) {
                seats.extend(self.ends_read(&calm, other)?.then_some(Seat::Learner));
            }
        }
        Ok(seats)
    }

    fn ends_read(&mut self, calm: &Cluster, server: u64) -> Result<bool, DriverError> {
        let mut cluster = calm.clone();
        self.give(&mut cluster, server, Input::Read { id: 1 })?;
        let was_asked = cluster.steps > calm.steps;
        self.settle(&mut cluster)?;
        Ok(was_asked && cluster.open_reads.is_empty())
    }

    fn try_members(&mut self, calm: &Cluster, leader: u64, other: u64) -> [(Feature, bool); 2] {
        let voters: Vec<u64> = calm.ids().filter(|id| *id != other).collect();
        let count = |it: &Cluster| configurations(it.log(leader)).count();
        let mut change = |learners| {
            let input = Input::ChangeMembers { voters: voters.clone(), learners };
            let after = self.try_input(calm, leader, input)?;
            let is_shown = count(&after) > count(calm);
            (after.view(leader).applied > calm.view(leader).applied || is_shown).then_some(is_shown)
        };
        let (removal, demotion) = (change(Vec::new()), change(vec![other]));
        self.capabilities.conventions.hides_members = removal != Some(true);
        [(Feature::Members, removal.is_some()), (Feature::Learners, demotion == Some(true))]
    }

    fn try_leadership(
        &mut self,
        calm: &Cluster,
        leader: u64,
        other: u64,
    ) -> Result<[(Feature, bool); 3], DriverError> {
        let transfer = self.try_input(calm, leader, Input::Transfer { to: other });
        self.try_input(calm, leader, Input::EndTransfer);
        let (mut silent, mut alone) = (calm.clone(), calm.clone());
        self.give(&mut silent, other, Input::LeaderSilent)?;
        self.try_input(calm, leader, Input::CheckQuorum);
        for _ in 0..3 {
            self.give(&mut alone, leader, Input::CheckQuorum)?;
        }
        // A target that campaigns and never wins is a finding, not a lack of the feature.
        let takes_over = |after: Cluster| {
            let mut new = after.network.letters[calm.network.letters.len()..].iter();
            let campaigns = |it: &Letter| it.is_of_pre_candidate || it.packet.candidate.is_some();
            after.leads(other) || new.any(|it| it.packet.from == other && campaigns(it))
        };
        Ok([
            (Feature::Transfers, transfer.is_some_and(takes_over)),
            (Feature::CheckQuorum, !alone.leads(leader)),
            (Feature::LeaderSilent, silent.view(other) != calm.view(other)),
        ])
    }

    /// Returns the cluster some heartbeats after an input. If the driver fails at the input itself, it is refused.
    fn try_input(&mut self, cluster: &Cluster, server: u64, input: Input) -> Option<Cluster> {
        let (mut cluster, optional) = (cluster.clone(), Optional::of(&input)?);
        let known = cluster.violations.all.len();
        let failure = match self.give(&mut cluster, server, input) {
            Err(error) => Some(error.problem),
            Ok(()) => cluster.violations.all[known..]
                .iter()
                .find(|it| it.harm() == Harm::Halt)
                .map(|it| it.detail.clone()),
        };
        if let Some(reason) = failure {
            self.capabilities.refused.push(optional);
            self.note(
                &format!("`{}` inputs make the driver fail immediately", optional.0),
                &reason,
            );
            return None;
        }
        self.capabilities.taken.insert(optional);
        // The long runs will meet whatever goes wrong here.
        self.settle(&mut cluster).ok().map(|()| cluster)
    }

    fn give(
        &mut self,
        cluster: &mut Cluster,
        server: u64,
        input: Input,
    ) -> Result<(), DriverError> {
        let is_taken = self.capabilities.takes(&input);
        // A server that compacts by itself may have nothing to replace now. Its driver has to be asked all the same.
        let is_snapshot = input == Input::Snapshot && !cluster.is_over;
        let stimulus = Stimulus::from(input);
        if is_taken && (is_snapshot || cluster.allows(server, &stimulus)) {
            cluster.take(self.hosts, server, stimulus, |_| None)?;
        }
        Ok(())
    }

    /// Delivers all messages, with heartbeats in between.
    fn settle(&mut self, cluster: &mut Cluster) -> Result<(), DriverError> {
        for _ in 0..6 {
            for _ in 0..100 {
                let Some(letter) = cluster.network.under_way().next() else { break };
                let (to, arrival) = (cluster.network.packet(letter).to, Stimulus::Arrival(letter));
                if cluster.allows(to, &arrival) {
                    cluster.take(self.hosts, to, arrival, |_| None)?;
                }
                cluster.network.lose(letter);
            }
            for server in cluster.ids().filter(|id| cluster.leads(*id)).collect::<Vec<_>>() {
                self.give(cluster, server, Input::Heartbeat)?;
            }
        }
        Ok(())
    }
}
