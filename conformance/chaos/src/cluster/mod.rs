//! The servers of a run, as their operator sees them.
//!
//! The operator has one thread. Whenever it [waits](Cluster::wait_for), it supervises the processes and lets scheduled
//! faults begin and end, so faults strike between any two steps of a procedure.

mod health;
mod nemesis;

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};
use std::{fs, io, thread};

use itertools::Itertools as _;
use raft_kv::api::AlarmKind;
use raft_node_core::threads::lock::Locked as _;
use rand::rngs::SmallRng;
use rand::seq::IteratorRandom as _;
use rand::{RngExt as _, SeedableRng as _};

use crate::client::Access;
use crate::environment::certificates::{Authority, CLIENT_PEM};
use crate::environment::disk::Register;
use crate::environment::network::Network;
use crate::environment::process::Process;
use crate::environment::programs::Programs;
use crate::faults::Fault;
use crate::feature::{Feature, Features, Target};
use crate::journal::Journal;
use crate::plan::Plan;
use crate::protocol::{
    Backup, ELECTION_TIMEOUT, Host, Limits, Reply, Request, Routing, Settings, Status, Task,
};
use crate::server::{HANG_TIMEOUT, Position, Role, Server};
use crate::violation::{Checked, Property, Stop};
use crate::workload::{Shared, Workload};

pub(crate) struct Cluster<'r> {
    pub(crate) target: Target,
    pub(crate) shared: Arc<Shared>,
    pub(crate) random: SmallRng,
    /// The servers that should be members.
    pub(crate) servers: Vec<Server>,
    /// Servers that run by an operator's error.
    pub(crate) outsiders: Vec<Server>,
    pub(crate) network: Network,
    pub(crate) founders: BTreeMap<u64, Host>,
    pub(crate) routing: Routing,
    pub(crate) authorities: Vec<Authority>,
    /// The CA of the clients' certificate, which every server trusts throughout.
    pub(crate) client_authority: String,
    /// The poison commands up to this index do no harm to the deployed program.
    pub(crate) poison_fixed_through: u64,
    /// The backup from which this cluster was restored.
    pub(crate) restored_from: Option<Backup>,
    /// The alarms for which the test has given cause.
    pub(crate) expected_alarms: BTreeSet<AlarmKind>,
    /// The ids whose removal was acknowledged.
    removed: BTreeSet<u64>,
    workload: Option<Workload>,
    /// Faults with their beginning, and faults with their end.
    scheduled: Vec<(Instant, Feature)>,
    active: Vec<(Option<Instant>, Fault)>,
    /// The features of the current round.
    pub(crate) suspects: Features,
    /// The number of clusters so far, and the index at which the clients of the latest have begun.
    generations: u64,
    first_index: u64,
    /// The term and the applied index of the leader that was seen last.
    latest_leader: (u64, u64),
    servers_created: u64,
    fsync_ms: u32,
    limits: Limits,
    is_cancelled: &'r dyn Fn() -> bool,
}

impl<'r> Cluster<'r> {
    /// Returns a cluster without servers, whose files go into an existing directory.
    pub(crate) fn new(
        plan: &Plan,
        programs: Arc<Programs>,
        directory: &Path,
        is_cancelled: &'r dyn Fn() -> bool,
    ) -> io::Result<Cluster<'r>> {
        let mut random = SmallRng::seed_from_u64(plan.seed);
        let authorities = plan.features.contains(&Feature::Tls).then(|| directory.join("ca.pem"));
        let shared = Shared {
            features: plan.features.clone(),
            directory: directory.to_owned(),
            access: Access { target: plan.target, programs, authorities },
            journal: Journal::create(directory)?,
            ledger: Mutex::default(),
            hosts: Mutex::default(),
            writes: AtomicU64::new(0),
            operator_awaits_consistency_check: false.into(),
        };
        let mut cluster = Cluster {
            target: plan.target,
            shared: Arc::new(shared),
            fsync_ms: random.random_range(1..8),
            limits: Limits::draw(&mut random),
            random,
            servers: Vec::new(),
            outsiders: Vec::new(),
            network: Network::reserve(&plan.features)?,
            founders: BTreeMap::new(),
            routing: Routing::Direct,
            authorities: Vec::new(),
            client_authority: String::new(),
            poison_fixed_through: 0,
            restored_from: None,
            expected_alarms: BTreeSet::new(),
            removed: BTreeSet::new(),
            workload: None,
            scheduled: Vec::new(),
            active: Vec::new(),
            suspects: Features::new(),
            generations: 0,
            first_index: 0,
            latest_leader: (0, 0),
            servers_created: 0,
            is_cancelled,
        };
        if plan.target.is_service() {
            cluster.shared.journal.note(format_args!("{:?}", cluster.limits));
        }
        if cluster.has(Feature::Tls) {
            let authority = Authority::generate()?;
            let (certificate, key) = authority.sign(vec!["client".to_owned()])?;
            fs::write(directory.join(CLIENT_PEM), certificate + &key)?;
            cluster.client_authority = authority.pem();
        }
        cluster.add_authority()?;
        Ok(cluster)
    }

    pub(crate) fn has(&self, feature: Feature) -> bool {
        self.shared.features.contains(&feature)
    }

    pub(crate) fn count(&self, feature: Feature) {
        self.shared.journal.count(feature);
    }

    /// Creates the CA for further certificates, if the run uses TLS. Clients trust every CA.
    pub(crate) fn add_authority(&mut self) -> io::Result<()> {
        let Some(path) = &self.shared.access.authorities else { return Ok(()) };
        self.authorities.push(Authority::generate()?);
        fs::write(path, self.authorities.iter().map(Authority::pem).join(""))
    }

    /// Returns a server with a new id and an empty disk, at a given host or a new one.
    pub(crate) fn new_server(&mut self, host: Option<Host>, role: Role) -> io::Result<Server> {
        self.servers_created += 1;
        let settings = Settings {
            target: self.target,
            features: self.shared.features.clone(),
            id: self.servers_created,
            host: host.unwrap_or_else(|| self.network.new_host()),
            founders: self.founders.clone(),
            routing: self.routing,
            seeds: Vec::new(),
            is_upgraded: self.has(Feature::TwoVersions) && self.random.random(),
            poison_fixed_through: self.poison_fixed_through,
            healing_timeout: None,
            election_timeout: ELECTION_TIMEOUT,
            log_limit: None,
            limits: self.limits,
        };
        let name = format!("server-{}", self.servers_created);
        let (random, shared) = (SmallRng::from_rng(&mut self.random), self.shared.clone());
        let server = Server::create(name, settings, role, random, shared)?;
        server.disk.set(Register::LatencyMs, self.fsync_ms)?;
        self.certify(&server).map(|()| server)
    }

    /// Issues a certificate for a server's id and host.
    pub(crate) fn certify(&self, server: &Server) -> io::Result<()> {
        self.authorities.last().map_or(Ok(()), |it| {
            it.issue(&server.directory(), &server.settings, &(it.pem() + &self.client_authority))
        })
    }

    /// Returns the number of initial members that are still members.
    pub(crate) fn remaining_founders(&self) -> usize {
        self.servers.iter().filter(|it| self.founders.contains_key(&it.settings.id)).count()
    }

    /// Returns one of the ways in which the target adds a voter.
    pub(crate) fn voter_role(&mut self) -> Role {
        // A server with a fixed id asks the initial members, at the addresses that it was started with.
        // If it shares no address with them, it trusts only a majority.
        let needed = if self.routing == Routing::Direct { 1 } else { self.founders.len() / 2 + 1 };
        let may_join =
            self.target.is_service() && self.remaining_founders() >= needed && self.random.random();
        if may_join || self.target.uses_discovery() { Role::Joining } else { Role::Added }
    }

    /// Starts an empty server, which [`converge`](Cluster::converge) makes a member.
    pub(crate) fn add(&mut self, host: Option<Host>, role: Role) -> Checked {
        let mut server = self.new_server(host, role)?;
        if self.target == Target::Raftd {
            must(&server, &Task::Init)?;
        }
        server.is_enabled = true;
        self.servers.push(server);
        Ok(self.configure()?)
    }

    /// Kills a server for good. [`converge`](Cluster::converge) removes it from the membership.
    pub(crate) fn retire(&mut self, at: usize) -> Checked<Server> {
        self.servers[at].disable();
        let name = self.servers[at].name.clone();
        self.end_faults(|_, it| it.victim == name)?;
        Ok(self.servers.remove(at))
    }

    /// Tells the network, the clients and each server's next start where the servers are.
    pub(crate) fn configure(&mut self) -> io::Result<()> {
        let seeds = self.servers.iter().map(|it| (it.settings.id, it.settings.host)).collect_vec();
        for Server { settings, .. } in &mut self.servers {
            (settings.seeds, settings.founders) = (seeds.clone(), self.founders.clone());
            (settings.routing, settings.poison_fixed_through) =
                (self.routing, self.poison_fixed_through);
        }
        *self.shared.hosts.locked() = seeds.iter().map(|it| it.1).collect();
        self.network.connect(
            &self.servers.iter().chain(&self.outsiders).map(|it| it.settings.host).collect_vec(),
        )
    }

    pub(crate) fn enable_all(&mut self) {
        self.servers.iter_mut().for_each(|it| it.is_enabled = true);
    }

    pub(crate) fn disable_all(&mut self) {
        self.servers.iter_mut().for_each(Server::disable);
    }

    /// Stops a server with SIGTERM.
    pub(crate) fn stop(&mut self, at: usize) -> Checked {
        self.status(at)?;
        let server = &mut self.servers[at];
        server.note("is asked to stop");
        server.is_enabled = false;
        server.process.iter_mut().for_each(Process::terminate);
        self.wait_until("a graceful shutdown", |it| it.servers[at].process.is_none())
    }

    /// Starts a server, and waits until it answers.
    pub(crate) fn start(&mut self, at: usize) -> Checked<Status> {
        self.servers[at].is_enabled = true;
        self.status(at)
    }

    /// Starts a server that has a reason not to. Returns its status, or its log if it fails.
    pub(crate) fn try_start(&mut self, at: usize) -> Checked<Result<Status, String>> {
        let server = &mut self.servers[at];
        (server.is_enabled, server.failure) = (true, None);
        server.excuses += 1;
        let result = self.wait_for("a server to start or to fail", |it| {
            let server = &mut it.servers[at];
            Ok(server.failure.take().map(Err).or_else(|| server.status().map(Ok)))
        })?;
        self.servers[at].excuses -= 1;
        if result.is_err() {
            self.servers[at].disable();
        }
        Ok(result)
    }

    pub(crate) fn status(&mut self, at: usize) -> Checked<Status> {
        self.wait_for("a server to answer", |it| Ok(it.servers[at].status()))
    }

    /// Repeats a request at a server until it succeeds. All servers may lose power just after a membership change has.
    pub(crate) fn insist(&mut self, at: usize, request: &Request) -> Checked<Reply> {
        let reply = self.wait_for(&format!("{:.100}", format!("{request:?}")), |it| {
            Ok(it.servers[at].ask(request).ok())
        })?;
        let changes_members = matches!(
            request,
            Request::AddLearner { .. } | Request::Promote { .. } | Request::Remove { .. }
        );
        if changes_members && self.has(Feature::KillAll) && self.random.random() {
            self.suspects.insert(Feature::KillAll);
            self.servers.iter_mut().for_each(|it| _ = it.kill());
        }
        Ok(reply)
    }

    /// Returns the leader with the highest term, if any server leads.
    pub(crate) fn find_leader(&mut self) -> Option<(usize, Status)> {
        let statuses =
            self.servers.iter_mut().enumerate().filter_map(|(at, it)| Some((at, it.status()?)));
        statuses.filter(|it| it.1.is_leader()).max_by_key(|it| it.1.term)
    }

    pub(crate) fn leader(&mut self) -> Checked<(usize, Status)> {
        self.wait_for("a leader", |it| Ok(it.find_leader()))
    }

    pub(crate) fn any_server(&mut self) -> usize {
        self.random.random_range(0..self.servers.len())
    }

    pub(crate) fn any_voter_except(&mut self, except: &[usize]) -> usize {
        let voters = self.servers.iter().positions(|it| it.role != Role::Learner);
        voters
            .filter(|it| !except.contains(it))
            .choose(&mut self.random)
            .expect("there are three voters")
    }

    /// Waits until the clients have had this many more writes acknowledged.
    pub(crate) fn await_writes(&mut self, more: u64) -> Checked {
        let goal = self.shared.writes.load(Relaxed) + more;
        self.wait_until("writes to be acknowledged", |it| it.shared.writes.load(Relaxed) >= goal)
    }

    pub(crate) fn wait_until(
        &mut self,
        what: &str,
        mut holds: impl FnMut(&mut Self) -> bool,
    ) -> Checked {
        self.wait_for(what, |it| Ok(holds(it).then_some(())))
    }

    /// Polls until there is a result. This is the only check that involves time, and it is for hangs alone.
    pub(crate) fn wait_for<T>(
        &mut self,
        what: &str,
        mut poll: impl FnMut(&mut Self) -> Checked<Option<T>>,
    ) -> Checked<T> {
        let mut waited = Duration::ZERO;
        while waited < HANG_TIMEOUT {
            let began = Instant::now();
            self.tick()?;
            if let Some(result) = poll(self)? {
                return Ok(result);
            }
            thread::sleep(
                (waited / 4).clamp(Duration::from_millis(15), Duration::from_millis(120)),
            );
            // The time for which the machine stalls does not count.
            waited += began.elapsed().min(Duration::from_secs(2));
        }
        for server in self.servers.iter_mut().chain(&mut self.outsiders) {
            let status = server.ask(&Request::Status);
            server.note(format_args!("{status:?}"));
        }
        Err(Property::Recovers.violated(format!(
            "the wait for {what} hangs; the timeline ends with each server's status"
        )))
    }

    fn tick(&mut self) -> Checked {
        if (self.is_cancelled)() {
            return Err(Stop::Cancelled);
        }
        self.advance_faults()?;
        self.servers.iter_mut().chain(&mut self.outsiders).try_for_each(Server::supervise)?;
        self.shared.journal.check()
    }

    pub(crate) fn start_clients(&mut self, first_index: u64) {
        self.workload = Some(Workload::start(
            &self.shared,
            self.generations,
            first_index,
            self.random.random(),
        ));
        self.latest_leader = (0, 0);
        (self.generations, self.first_index) = (self.generations + 1, first_index);
    }

    /// Stops the clients, if they run, and checks what they have seen.
    pub(crate) fn stop_clients(&mut self) -> Checked {
        self.workload.take().map_or(Ok(()), Workload::finish)
    }
}

/// Runs an offline procedure that has to succeed.
pub(crate) fn must(server: &Server, task: &Task) -> Checked<Position> {
    server.run(task)?.map_err(|why| {
        Property::Recovers.violated(format!("{task:?} fails at {}: {why}", server.name))
    })
}
