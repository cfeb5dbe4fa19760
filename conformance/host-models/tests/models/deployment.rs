//! Real servers with real files, on a network in memory that can fail. They perform the operations of the model.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{Cursor, ErrorKind};
use std::ops::Range;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;

use checked_raft::node::{Options, RunningNode};
use checked_raft::{Alarm, Config, Index, NodeId, Peer, Service, State, Transport};
use raft_host_models::lifecycle::{Action, Fault, Loss, Observation, Operation, World, place_of};
use raft_node_core::decisions::lifecycle::Settings;
use raft_node_core::messages::inquiry::Addresses;
use raft_testing::{WAIT_TIMEOUT, copy_directory, raise_open_file_limit};
use tokio::io::{DuplexStream, copy_bidirectional, duplex};
use tokio::sync::watch;
use tokio::task::JoinHandle;

const POISON: u8 = u8::MAX;

/// A bit for each write.
#[derive(Debug, Default, serde::Serialize, serde::Deserialize)]
struct Writes(u8);

impl State for Writes {
    type Command = u8;
    type Answer = ();
    type Query = ();
    type Reply = u8;

    fn apply(&mut self, number: u8) {
        assert!(number != POISON, "poison");
        self.0 |= 1 << number;
    }

    fn query(&self, (): ()) -> u8 {
        self.0
    }
}

type Server = Service<Writes>;

#[derive(Default)]
struct Weather {
    isolated: Option<usize>,
    /// Whether that is because its handshakes fail, with the pods that run.
    has_missed_rotation: bool,
    running: BTreeSet<usize>,
    /// The pods whose addresses lead to other pods.
    detours: BTreeMap<usize, usize>,
    /// A server that is being stopped says no goodbye.
    dying: Option<usize>,
    faults: Vec<Action>,
}

impl Weather {
    fn fault(&self, from: usize, to: usize) -> Option<Fault> {
        self.faults.iter().find_map(|it| match *it {
            Action::FaultyRound(pod, fault, other) if (pod, other) == (from, to) => Some(fault),
            Action::LateRequest(pod) if pod == from => Some(Fault::LateInquiry),
            _ => None,
        })
    }

    fn resolve(&self, dialled: usize) -> usize {
        self.detours.get(&dialled).copied().unwrap_or(dialled)
    }

    fn rejects(&self, from: usize, to: usize) -> bool {
        self.has_missed_rotation && self.running.contains(&to) && self.cuts(from, to)
    }

    fn cuts(&self, from: usize, to: usize) -> bool {
        from != to && [self.isolated, self.dying].iter().flatten().any(|it| [from, to].contains(it))
    }
}

/// Carries one connection, until the network cuts it.
async fn carry(
    ends: (usize, usize),
    dialled: usize,
    mut near: DuplexStream,
    to: Transport,
    mut weather: watch::Receiver<Weather>,
) {
    let (fault, (mut middle, far)) = (weather.borrow().fault(ends.0, ends.1), duplex(64 << 10));
    to.accept(far, Peer::Trusted);
    match fault {
        Some(Fault::Lost) => return,
        Some(Fault::LateAnswer) => tokio::select! {
            _ = tokio::io::copy(&mut near, &mut middle) => {}
            _ = weather.wait_for(|it| it.faults.is_empty()) => {}
        },
        Some(Fault::LateInquiry) => drop(weather.wait_for(|it| it.faults.is_empty()).await),
        None => {}
    }
    tokio::select! {
        biased;
        _ = weather.wait_for(|it| it.cuts(ends.0, ends.1) || it.resolve(dialled) != ends.1) => {}
        _ = copy_bidirectional(&mut near, &mut middle) => {}
    }
}

struct Process {
    task: JoinHandle<()>,
    server: Arc<OnceLock<Server>>,
}

pub(crate) struct Deployment {
    settings: Vec<Settings>,
    /// The pods that are not the twin's.
    own_places: Range<usize>,
    /// With fixed ids, the id and the initial members.
    assigned: Vec<Option<(NodeId, Addresses)>>,
    /// The pods whose data cannot start.
    damaged: BTreeSet<usize>,
    deleted: BTreeSet<usize>,
    /// The ids on the disks of stopped servers.
    stored_ids: Vec<Option<u64>>,
    processes: Vec<Option<Process>>,
    transports: Arc<Mutex<Vec<Transport>>>,
    weather: watch::Sender<Weather>,
    writes: u8,
    /// Taken after the first write.
    backup: Vec<u8>,
    /// Whether a log may have the poison command. Only then may a server end with an error.
    is_poisoned: bool,
    /// The index at which that command has stopped a server.
    poison: Option<Index>,
    home: tempfile::TempDir,
}

impl Deployment {
    pub(crate) fn new(world: &World) -> Deployment {
        raise_open_file_limit();
        let (transports, weather) =
            (Arc::<Mutex<Vec<Transport>>>::default(), watch::Sender::<Weather>::default());
        for from in world.places() {
            let (others, weather) = (Arc::downgrade(&transports), weather.subscribe());
            let network = world.network;
            let dial = move |address: String| {
                if !network.routes(from, &address) {
                    return Err(ErrorKind::HostUnreachable.into());
                }
                let ((near, far), dialled) = (duplex(64 << 10), place_of(&address));
                let to = weather.borrow().resolve(dialled);
                if weather.borrow().rejects(from, to) {
                    return Err(ErrorKind::PermissionDenied.into());
                }
                let target =
                    others.upgrade().ok_or(ErrorKind::NotFound)?.lock().unwrap()[to].clone();
                tokio::spawn(carry((from, to), dialled, far, target, weather.clone()));
                Ok(near)
            };
            transports.lock().unwrap().push(Transport::new(move |it| std::future::ready(dial(it))));
        }
        Deployment {
            settings: world.places().map(|it| world.settings(it).clone()).collect(),
            assigned: world
                .places()
                .map(|it| world.assigned(it).map(|it| (it.id, it.founders.clone())))
                .collect(),
            own_places: world.own_places(),
            damaged: BTreeSet::new(),
            deleted: BTreeSet::new(),
            stored_ids: world.places().map(|_| None).collect(),
            processes: world.places().map(|_| None).collect(),
            transports,
            weather,
            writes: 0,
            backup: Vec::new(),
            is_poisoned: false,
            poison: None,
            home: tempfile::tempdir().unwrap(),
        }
    }

    fn disk(&self, pod: usize) -> PathBuf {
        let path = self.home.path().join(pod.to_string());
        std::fs::create_dir_all(&path).unwrap();
        path
    }

    fn config(&self, pod: usize) -> Config {
        let Settings { address, seeds, .. } = &self.settings[pod];
        let transport = self.transports.lock().unwrap()[pod].clone();
        if let Some((id, founders)) = self.assigned[pod].clone() {
            let founders = founders.into_iter().map(|(id, at)| (id.0, at));
            return Config::new("test", id.0, self.disk(pod), founders)
                .address(address)
                .transport(&transport);
        }
        Config::discover("test", address, self.disk(pod), seeds)
            .transport(&transport)
            .self_healing()
            .discovery_timeout(Duration::MAX)
    }

    fn server(&self, pod: usize) -> Option<&Server> {
        self.processes[pod].as_ref()?.server.get()
    }

    /// Returns the id of the server that runs at a pod, or that its disk or configuration would start.
    fn id(&self, pod: usize) -> Option<u64> {
        let assigned = self.assigned[pod].as_ref().filter(|_| !self.deleted.contains(&pod));
        let stopped = self.stored_ids[pod].or(assigned.map(|(id, _)| id.0));
        self.server(pod).map(Server::id).or(stopped.filter(|_| !self.damaged.contains(&pod)))
    }

    /// Makes new connections suffer these faults.
    pub(crate) fn set_faults(&self, faults: &[Action]) {
        self.weather.send_modify(|it| it.faults = faults.to_vec());
    }

    /// Returns none if the operation is refused.
    pub(crate) async fn perform(&mut self, operation: &Operation) -> Option<()> {
        self.execute(operation).await?;
        match *operation {
            Operation::Damage(pod, _) => self.damaged.insert(pod),
            Operation::Wipe(pod) | Operation::Salvage(pod) => self.damaged.remove(&pod),
            Operation::Delete(pod) => self.deleted.insert(pod),
            Operation::Deploy(pod, _) => self.deleted.remove(&pod),
            _ => false,
        };
        match *operation {
            Operation::Start(pod) if self.processes[pod].is_some() => self.stored_ids[pod] = None,
            Operation::Wipe(pod) => self.stored_ids[pod] = None,
            Operation::SwapDisks(one, other) => self.stored_ids.swap(one, other),
            Operation::CopyDisk(from, to) => self.stored_ids[to] = self.id(from),
            _ => {}
        }
        Some(())
    }

    async fn execute(&mut self, operation: &Operation) -> Option<()> {
        match *operation {
            // With fixed ids, a damaged server does not replace itself.
            Operation::Start(pod)
                if self.assigned[pod].is_some() && self.damaged.contains(&pod) =>
            {
                Server::open(self.config(pod)).await.unwrap_err();
            }
            Operation::Start(pod) => self.start(pod),
            Operation::Stop(pod) => self.stop(pod).await,
            Operation::Wipe(pod) => std::fs::remove_dir_all(self.disk(pod)).unwrap(),
            Operation::Init(pod) => {
                let ((id, founders), data) =
                    (self.assigned[pod].clone()?, self.disk(pod).join("raft"));
                let unused = ([127, 0, 0, 1], 0).into();
                RunningNode::create_data(&Options::new("service test", id, founders, unused, data))
                    .ok()?;
            }
            Operation::SwapDisks(one, other) => {
                for (from, to) in [(one, 9), (other, one), (9, other)] {
                    std::fs::rename(self.disk(from), self.disk(to)).unwrap();
                }
            }
            Operation::CopyDisk(from, to) => copy_directory(&self.disk(from), &self.disk(to)),
            Operation::Deploy(pod, ref settings) => self.settings[pod] = settings.clone(),
            Operation::Assign(pod, id, ref founders) => {
                self.assigned[pod] = Some((id, founders.clone()));
            }
            Operation::Snapshot(pod) => {
                self.server(pod)?.query(()).await.ok()?;
                self.server(pod)?.snapshot().await.ok()?;
            }
            Operation::Damage(pod, loss) => self.damage(pod, loss)?,
            Operation::Salvage(pod) => Server::salvage(self.config(pod)).await.map(drop).ok()?,
            Operation::Delete(_) => {}
            Operation::Isolate(pod) => self.weather.send_modify(|it| it.isolated = Some(pod)),
            Operation::MissRotation(pod) => {
                self.weather
                    .send_modify(|it| (it.isolated, it.has_missed_rotation) = (Some(pod), true));
            }
            Operation::Misdirect(pod, to) => {
                self.weather.send_modify(|it| _ = it.detours.insert(pod, to));
            }
            Operation::RepairNetwork => {
                self.weather.send_modify(|it| {
                    (it.isolated, it.has_missed_rotation) = (None, false);
                    it.detours.clear();
                });
            }
            Operation::Write(pod) => {
                self.server(pod)?.submit(self.writes).await.ok()?;
                if self.writes == 0 {
                    self.backup = self.server(pod)?.backup(Vec::new()).await.ok()?.1;
                }
                self.writes += 1;
            }
            Operation::Bootstrap(pod) => {
                Server::bootstrap(self.config(pod).discovery_timeout(WAIT_TIMEOUT)).await.ok()?;
            }
            Operation::RemoveServer(at, pod) => {
                self.server(at)?.remove_server(self.id(pod)?).await.ok()?;
            }
            Operation::AddServer(at, pod) => {
                let (id, address) = (self.server(pod)?.id(), &self.settings[pod].address);
                self.server(at)?.add_server(id, address, WAIT_TIMEOUT).await.ok()?;
            }
            Operation::RemoveDead(at) => {
                let has_disk =
                    |id: &u64| self.own_places.clone().any(|it| self.id(it) == Some(*id));
                let dead = self.server(at)?.members().into_keys().find(|id| !has_disk(id))?;
                self.server(at)?.remove_server(dead).await.ok()?;
            }
            Operation::ConfirmMove(pod) => Server::confirm_move(self.config(pod)).await.ok()?,
            Operation::Recover(pod) => Server::recover(self.config(pod)).await.map(drop).ok()?,
            Operation::Import(pod, writes) => {
                Server::import(self.config(pod), Writes(writes)).await.ok()?;
            }
            Operation::Poison(pod) => {
                self.is_poisoned = true;
                self.poison = Some(self.poison(pod).await?);
            }
            Operation::RecoverWithout(pod) => {
                Server::recover_without(self.config(pod), self.poison.take()?).await.ok()?;
                self.is_poisoned = false;
            }
            Operation::Restore(pod) => {
                Server::restore(self.config(pod), Cursor::new(self.backup.clone()))
                    .await
                    .map(drop)
                    .ok()?;
            }
        }
        Some(())
    }

    fn damage(&self, pod: usize, loss: Loss) -> Option<()> {
        let log = self.disk(pod).join("raft/log-a");
        if loss == Loss::Log {
            return std::fs::remove_file(log).ok();
        }
        // The first record has no entry, so a salvage keeps all.
        let mut bytes = std::fs::read(&log).ok().filter(|it| it[0] != 0)?;
        bytes[0] = 0;
        std::fs::write(log, bytes).unwrap();
        Some(())
    }

    /// Makes a pod lead first, because a follower may never learn that the command is committed.
    async fn poison(&self, pod: usize) -> Option<Index> {
        let server = self.server(pod)?;
        server.query(()).await.ok()?;
        for other in (0..self.processes.len()).filter_map(|it| self.server(it)) {
            let _ = other.node().transfer(Some(NodeId(server.id()))).await;
        }
        server.submit(POISON).await.err()?;
        let error = server.shutdown().await.err()?.to_string();
        error.split_once("the entry of index ")?.1.split(' ').next()?.parse().ok().map(Index)
    }

    fn start(&mut self, pod: usize) {
        let (config, server) = (self.config(pod), Arc::new(OnceLock::new()));
        self.weather.send_modify(|it| _ = it.running.insert(pod));
        let opened = server.clone();
        let run = async move {
            let server = Server::open(config).await.unwrap();
            opened.set(server.clone()).unwrap();
            while server.join(WAIT_TIMEOUT).await.is_err()
                && server.node().next_tick().await.is_ok()
            {}
        };
        self.processes[pod].get_or_insert_with(|| Process { task: tokio::spawn(run), server });
    }

    async fn stop(&mut self, pod: usize) {
        let Some(Process { task, server }) = self.processes[pod].take() else { return };
        self.weather.send_modify(|it| it.dying = it.running.take(&pod));
        task.abort();
        assert!(!task.await.is_err_and(|it| it.is_panic()), "pod {pod} did not start");
        if let Some(server) = server.get() {
            self.stored_ids[pod] = Some(server.id());
            let end = server.shutdown().await;
            assert!(end.is_ok() || self.is_poisoned, "{end:?}");
        }
        // A cancelled start ends on its own thread.
        let locks =
            ["raft/seat-lock", "raft/log-a", "raft/acknowledged"].map(|it| self.disk(pod).join(it));
        for lock in locks.into_iter().flat_map(std::fs::File::open) {
            tokio::task::spawn_blocking(move || lock.lock()).await.unwrap().unwrap();
        }
        self.weather.send_modify(|it| it.dying = None);
    }

    pub(crate) async fn observe(&self) -> Vec<Observation> {
        let mut all = Vec::new();
        for (pod, process) in self.processes.iter().enumerate() {
            all.push(match self.server(pod) {
                Some(server) => observe(server).await,
                None if process.is_some() => Observation::Searching,
                None => Observation::Stopped,
            });
        }
        all
    }
}

async fn observe(server: &Server) -> Observation {
    let (alarms, now) = (server.alarms().await, server.watch().now());
    let has_split_alarm = alarms.iter().any(|(_, it)| matches!(it, Alarm::SplitBrain(_)));
    if alarms.iter().any(|(_, it)| matches!(it, Alarm::Fenced(_))) {
        Observation::Fenced
    } else if now.leader.is_some() && now.members.is_voter(NodeId(server.id())) {
        let (voters, learners) = (now.members.voters.len(), now.members.learners.len());
        Observation::Serving {
            voters,
            learners,
            writes: server.query_stale(()).unwrap(),
            has_split_alarm,
        }
    } else {
        Observation::Waiting { has_split_alarm }
    }
}
