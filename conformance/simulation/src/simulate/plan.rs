//! The faults of a run. A run has a random choice of kinds of faults, which occur at random times.
//!
//! Most bugs need few kinds of faults, and the other kinds only make these bugs less likely. So
//! each run has only a few kinds (a *swarm*: Groce et al., Swarm Testing, 2012).

use std::collections::BTreeSet;
use std::time::Duration;

use raft_core::{LeaderStability, Limits, Membership, NodeId};
use raft_kv::store::MAX_SESSIONS;
use raft_node_core::storage::log_store::Sizes;
use rand::rngs::SmallRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt, SeedableRng};

use crate::clients::{Clients, Kind, Values, Workload};
use crate::cluster::host::Survives;
use crate::cluster::{Cluster, Options, PerMille, Span};
use crate::failure::Failure;

/// A kind of fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Fault {
    /// Messages are lost, at a rate that changes.
    Loss,
    /// Messages arrive twice.
    Duplication,
    /// Messages are delayed, and overtaken by later ones.
    Reordering,
    /// The servers are split into two groups.
    Partition,
    /// Some connections are cut, in one direction or in both.
    Cuts,
    /// The leader is isolated.
    LostLeader,
    /// A process is paused.
    Pause,
    /// A process is killed.
    Kill,
    /// A machine loses its power.
    PowerLoss,
    /// All machines lose their power.
    Blackout,
    /// A disk fails, or is full for a while.
    DiskError,
    /// Disks are slow.
    SlowDisks,
    /// Messages from and to some servers are slow.
    SlowServers,
    /// Clocks are too fast or too slow.
    Drift,
    /// Answers to clients are lost.
    LostAnswers,
    /// Replies are delayed just before the leader is isolated, and reach it when there is another
    /// leader.
    LateReplies,
    /// State machines are slow, and one stalls for a while.
    SlowMachines,
    /// A server is killed, and a copy of its log with a flipped bit is opened.
    BitRot,
    /// A connection is cut and restored again and again.
    Flapping,
    /// An operator transfers leadership, also while a snapshot is sent, or drains a server.
    Transfer,
    /// An operator changes the members of the cluster.
    MemberChange,
    /// A disk hangs: it neither writes nor fails.
    HangingDisk,
}

/// A fault that follows from the one before.
#[derive(Clone, Copy, Debug)]
enum Next {
    /// All machines lose their power.
    Blackout,
    /// Leaders are isolated, and new replies are not delayed any more.
    CutLeaders,
    /// A connection is cut or restored, and this many times more after that.
    Flap(NodeId, NodeId, u32),
}

impl Fault {
    /// All kinds of faults.
    pub const ALL: [Fault; 22] = [
        Fault::Loss,
        Fault::Duplication,
        Fault::Reordering,
        Fault::Partition,
        Fault::Cuts,
        Fault::LostLeader,
        Fault::Pause,
        Fault::Kill,
        Fault::PowerLoss,
        Fault::Blackout,
        Fault::DiskError,
        Fault::SlowDisks,
        Fault::SlowServers,
        Fault::Drift,
        Fault::LostAnswers,
        Fault::LateReplies,
        Fault::SlowMachines,
        Fault::BitRot,
        Fault::Flapping,
        Fault::Transfer,
        Fault::MemberChange,
        Fault::HangingDisk,
    ];
}

const MS: Duration = Duration::from_millis(1);

/// Picks one of some values, each with the same probability.
fn pick<T: Copy>(values: &[T], random: &mut SmallRng) -> T {
    *values.choose(random).expect("there are values to pick from")
}

/// Picks sizes of small log files, so that the log changes files often: in many steps, or in few.
fn log_sizes(random: &mut SmallRng) -> Sizes {
    let growth = 512 << random.random_range(0..6);
    Sizes {
        growth: (growth, growth << random.random_range(0..4)),
        part: 512 << random.random_range(0..6),
        worthwhile: 1024 << random.random_range(0..4),
    }
}

/// Picks the additions that keep a working leader in office: those of production half of the time, else
/// any of them.
fn stability(random: &mut SmallRng) -> LeaderStability {
    if random.random() {
        return LeaderStability::default();
    }
    LeaderStability { pre_vote: random.random(), check_quorum: random.random() }
}

/// The plan of a run.
#[derive(Clone, Debug)]
pub struct Plan {
    /// The kinds of faults.
    pub faults: Vec<Fault>,
    /// The options of the cluster.
    pub options: Options,
    /// The workload of the clients.
    pub workload: Workload,
    /// The time after which no new faults occur.
    pub calm_at: Duration,
    next: Option<Next>,
    random: SmallRng,
}

impl Plan {
    /// Creates the plan of a seed for a number of servers, with its faults except for those in
    /// `without`.
    pub fn new(seed: u64, servers: u64, calm_at: Duration, without: &[Fault]) -> Plan {
        let mut random = SmallRng::seed_from_u64(seed ^ 0x5eed);
        let likely = random.random_range(1..=6u32);
        // The other choices of a seed do not depend on these two.
        let by_seed = [Fault::MemberChange, Fault::HangingDisk];
        let others = Fault::ALL.into_iter().filter(|fault| !by_seed.contains(fault));
        let faults = others.filter(|_| random.random_range(0..8) < likely);
        let mut faults: Vec<Fault> = faults.collect();
        if seed % 3 == 2 {
            faults.push(Fault::MemberChange);
        }
        if seed % 4 == 1 {
            faults.push(Fault::HangingDisk);
        }
        faults.retain(|fault| !without.contains(fault));
        let mut options = Options::new(servers, random.random());
        options.stability = stability(&mut random);
        if faults.contains(&Fault::MemberChange) {
            // Only contact with the leader keeps a server that was removed from deposing it again and again
            // (thesis, section 4.2.3).
            options.stability = LeaderStability::default();
            options.founders = servers - seed / 3 % servers.min(3);
        }
        if faults.contains(&Fault::Drift) {
            options.drift = 100;
        }
        if faults.contains(&Fault::SlowDisks) {
            options.disk = Span(MS, 40 * MS);
        }
        // With a small limit, snapshots are taken and sent all the time.
        options.bounds.snapshot_log_bytes = pick(&[600, 2_000, 10_000, 1 << 30], &mut random);
        options.bounds.compaction_patience = options.bounds.snapshot_log_bytes * 2;
        let batch = pick(&[1, 2, 64], &mut random);
        options.limits = Limits { batch, window: batch * 8, reads: 64 };
        options.batch_bytes = pick(&[40, 200, 1 << 20], &mut random);
        options.log_sizes = log_sizes(&mut random);
        if faults.contains(&Fault::SlowMachines) {
            options.apply = Span(MS, 30 * MS);
        }
        options.request_timeout = pick(&[150, 400, 1_000, 5_000], &mut random) * MS;
        options.sessions = pick(&[3, 6, MAX_SESSIONS, MAX_SESSIONS], &mut random);
        let mut workload = workload(&mut random);
        if faults.contains(&Fault::LostAnswers) {
            workload.network.1 = 150;
        }
        // An early power loss tests whether a first start makes its files durable.
        let loses_power = faults.contains(&Fault::PowerLoss) || faults.contains(&Fault::Blackout);
        let next = (loses_power && random.random_range(0..3) == 0).then_some(Next::Blackout);
        Plan { faults, options, workload, calm_at, next, random }
    }

    /// Keeps the plan, and draws all other random choices again.
    pub fn vary(&mut self, chance: u64) {
        self.options.seed ^= chance;
        self.random = SmallRng::seed_from_u64(self.options.seed);
    }

    fn has(&self, fault: Fault) -> bool {
        self.faults.contains(&fault)
    }

    /// Sets up the network.
    pub fn begin(&mut self, cluster: &mut Cluster) {
        if self.has(Fault::SlowServers) {
            cluster.network.slowness = self.random.random_range(5..60) * MS;
            for id in cluster.ids() {
                let slow = self.random.random_range(0..3) == 0;
                cluster.network.set_slow(id, slow);
            }
        }
        self.change_network(cluster);
    }

    fn change_network(&mut self, cluster: &mut Cluster) {
        let rate = |random: &mut SmallRng, max: PerMille| {
            if random.random_range(0..3) == 0 { 0 } else { random.random_range(0..=max) }
        };
        if self.has(Fault::Loss) {
            cluster.network.loss = rate(&mut self.random, 300);
        }
        if self.has(Fault::Duplication) {
            cluster.network.duplication = rate(&mut self.random, 300);
        }
        if self.has(Fault::Reordering) {
            let max = self.random.random_range(5..400) * MS;
            cluster.network.holdup = (rate(&mut self.random, 400), Span(Duration::ZERO, max));
        }
    }

    /// Returns the time until the next fault.
    pub fn pause(&mut self) -> Duration {
        let milliseconds = match self.next {
            Some(Next::Blackout) => 0..400_u32,
            Some(Next::CutLeaders) => 2..40,
            Some(Next::Flap(..)) => 2..120,
            None => 20..1200,
        };
        self.random.random_range(milliseconds) * MS
    }

    /// Causes a fault, or ends some.
    ///
    /// # Errors
    ///
    /// Fails if the simulation itself fails.
    pub fn strike(&mut self, cluster: &mut Cluster, clients: &mut Clients) -> Result<(), Failure> {
        match self.next.take() {
            Some(Next::Blackout) => return self.black_out(cluster),
            Some(Next::CutLeaders) => {
                cluster.network.reply_holdup.0 = 0;
                cut_leaders(cluster);
                return Ok(());
            }
            Some(Next::Flap(one, other, left)) => {
                self.flap(cluster, one, other, left);
                return Ok(());
            }
            None => {}
        }
        if self.has(Fault::Transfer) && cluster.receives_snapshot() {
            cluster.transfer(None);
        }
        if self.random.random_range(0..8) == 0 {
            clients.burst(cluster.now(), self.random.random_range(100..400) * MS);
        }
        let ids: Vec<NodeId> = cluster.ids().collect();
        let Some(id) = ids.choose(&mut self.random).copied() else { return Ok(()) };
        // Servers that are down start again sooner or later, and connections that are cut are
        // restored.
        if self.random.random_range(0..3) == 0 {
            return self.relieve(cluster, id);
        }
        let Some(fault) = self.faults.choose(&mut self.random).copied() else { return Ok(()) };
        match fault {
            Fault::Loss | Fault::Duplication | Fault::Reordering => self.change_network(cluster),
            Fault::Partition => {
                let sides: Vec<bool> = ids.iter().map(|_| self.random.random()).collect();
                for (from, one) in ids.iter().zip(&sides) {
                    for (to, other) in ids.iter().zip(&sides) {
                        cluster.network.set_cut(*from, *to, one != other);
                    }
                }
            }
            Fault::Cuts => {
                for _ in 0..self.random.random_range(1..=ids.len()) {
                    let other = ids[self.random.random_range(0..ids.len())];
                    cluster.network.set_cut(id, other, id != other);
                }
            }
            Fault::LostLeader => {
                cut_leaders(cluster);
                clients.burst(cluster.now(), 600 * MS);
            }
            Fault::LateReplies => self.delay_replies(cluster, clients),
            Fault::Flapping => {
                let other = ids[self.random.random_range(0..ids.len())];
                let times = self.random.random_range(4..40);
                self.flap(cluster, id, other, times);
            }
            Fault::Transfer => {
                let target = self.random.random::<bool>().then_some(id);
                if self.random.random_range(0..4) == 0 {
                    cluster.drain(id, self.random.random());
                } else {
                    cluster.transfer(target);
                }
            }
            Fault::MemberChange if self.random.random() => {
                clients.add_member(cluster, id)?;
                if self.random.random() {
                    // A leader that does not learn of the outcome must not say that nothing was done.
                    self.delay_replies(cluster, clients);
                }
            }
            Fault::MemberChange => {
                let swaps = self.random.random();
                cluster.change_members(|members| next_members(members, id, swaps, &ids));
            }
            Fault::Pause => cluster.set_paused(id, true),
            Fault::Kill => cluster.crash(id, Survives::All)?,
            Fault::PowerLoss => self.lose_power(cluster, id)?,
            Fault::Blackout => self.black_out(cluster)?,
            Fault::HangingDisk => cluster.set_disk_hangs(id, true),
            Fault::DiskError if self.random.random_range(0..3) == 0 => {
                cluster.set_disk_full(id, true);
            }
            Fault::SlowMachines => cluster.set_machine_stalls(id, true),
            Fault::DiskError => cluster.fail_disk(id, self.random.random_range(0..12)),
            Fault::BitRot => cluster.flip_bit(id)?,
            Fault::SlowDisks | Fault::SlowServers | Fault::Drift | Fault::LostAnswers => {}
        }
        Ok(())
    }

    /// Delays replies. The leaders are isolated soon, and get them when there is another leader.
    fn delay_replies(&mut self, cluster: &mut Cluster, clients: &mut Clients) {
        let often = self.random.random_range(500..1000);
        let max = self.random.random_range(300..900) * MS;
        cluster.network.reply_holdup = (often, Span(100 * MS, max));
        clients.burst(cluster.now(), 700 * MS);
        self.next = Some(Next::CutLeaders);
    }

    /// Cuts or restores a connection in both directions. It is restored the last time.
    fn flap(&mut self, cluster: &mut Cluster, one: NodeId, other: NodeId, left: u32) {
        let cut = one != other && left > 0 && cluster.network.connects(one, other);
        cluster.network.set_cut(one, other, cut);
        cluster.network.set_cut(other, one, cut);
        self.next = left.checked_sub(1).map(|left| Next::Flap(one, other, left));
    }

    fn lose_power(&mut self, cluster: &mut Cluster, id: NodeId) -> Result<(), Failure> {
        let left = pick(&[Survives::Nothing, Survives::Anything], &mut self.random);
        cluster.crash(id, left)
    }

    fn black_out(&mut self, cluster: &mut Cluster) -> Result<(), Failure> {
        cluster.ids().try_for_each(|id| self.lose_power(cluster, id))
    }

    fn relieve(&mut self, cluster: &mut Cluster, id: NodeId) -> Result<(), Failure> {
        if self.random.random() {
            cluster.network.heal();
        }
        cluster.set_paused(id, false);
        cluster.set_disk_hangs(id, false);
        cluster.set_disk_full(id, false);
        for id in cluster.ids() {
            cluster.set_machine_stalls(id, false);
            if self.random.random() {
                cluster.start(id)?;
            }
        }
        Ok(())
    }

    /// Heals a majority, or all servers if the members change: its servers are up and can all talk to each
    /// other. With the additions of production, all other servers are up as well. Any connection with one of
    /// them may be cut, in both directions, and its disk may hang. In other clusters such a server could keep
    /// the majority from electing a leader, so it stays down or paused if it is, and is isolated. Returns the
    /// majority.
    ///
    /// # Errors
    ///
    /// Fails if the simulation itself fails.
    pub fn heal_majority(&mut self, cluster: &mut Cluster) -> Result<Vec<NodeId>, Failure> {
        let mut ids: Vec<NodeId> = cluster.ids().collect();
        let all = ids.len();
        let majority = if self.has(Fault::MemberChange) { all } else { all / 2 + 1 };
        while ids.len() > majority {
            ids.swap_remove(self.random.random_range(0..ids.len()));
        }
        cluster.network.loss = 0;
        cluster.network.duplication = 0;
        cluster.network.holdup = (0, Span(Duration::ZERO, Duration::ZERO));
        cluster.network.reply_holdup.0 = 0;
        let stable = self.options.stability == LeaderStability::default();
        for one in cluster.ids() {
            for other in cluster.ids().filter(|other| *other > one) {
                let inside = ids.contains(&one) && ids.contains(&other);
                let cut = !inside && (!stable || self.random.random());
                cluster.network.set_cut(one, other, cut);
                cluster.network.set_cut(other, one, cut);
            }
            cluster.network.set_slow(one, false);
        }
        for id in cluster.ids().filter(|id| stable || ids.contains(id)) {
            revive(cluster, id)?;
            if self.has(Fault::HangingDisk) && !ids.contains(&id) && self.random.random() {
                cluster.set_disk_hangs(id, true);
            }
        }
        self.next = None;
        Ok(ids)
    }

    /// Heals everything.
    ///
    /// # Errors
    ///
    /// Fails if the simulation itself fails.
    pub fn heal_all(&mut self, cluster: &mut Cluster) -> Result<(), Failure> {
        cluster.network.heal();
        cluster.ids().try_for_each(|id| revive(cluster, id))
    }
}

/// Ends the faults of one server's machine, and starts the server if it is down.
fn revive(cluster: &mut Cluster, id: NodeId) -> Result<(), Failure> {
    cluster.fix_disk(id);
    cluster.set_paused(id, false);
    cluster.start(id)
}

/// Returns the members after the next step of a server: it joins, begins to vote (in the place of another
/// one if it `swaps`), or leaves.
fn next_members(now: &Membership, server: NodeId, swaps: bool, all: &[NodeId]) -> Membership {
    let mut next = Membership { old_voters: BTreeSet::new(), ..now.clone() };
    if next.learners.remove(&server) {
        if let Some(old) = all.iter().find(|id| swaps && next.voters.contains(id)) {
            next.voters.remove(old);
        }
        next.voters.insert(server);
    } else if !next.voters.remove(&server) {
        next.learners.insert(server);
    } else if next.voters.is_empty() {
        next.voters.insert(server);
    }
    next
}

fn cut_leaders(cluster: &mut Cluster) {
    for leader in cluster.leaders() {
        cluster.network.isolate(leader, true);
    }
}

fn workload(random: &mut SmallRng) -> Workload {
    let mut workload = Workload {
        clients: random.random_range(5..=10),
        keys: random.random_range(1..=4),
        attempt_timeout: pick(&[300, 500, 1_200], random) * MS,
        values: Values {
            empty: 50,
            long: pick(&[0, 0, 100], random),
            longest: random.random_range(500..6_000),
        },
        leaves_it: 300,
        wanders: 100,
        ..Workload::default()
    };
    workload.mix.push(Kind::StaleRetry);
    workload
}
