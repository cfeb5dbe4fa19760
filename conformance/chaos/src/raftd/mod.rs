//! Drives raftd as its users do: by a configuration file, its command line, the client library and `raftctl`.

mod streaming;
mod trickling;

use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;
use std::time::Duration;
use std::{fs, io};

use itertools::Itertools as _;
use raft_kv::api::{self, Outcome, Vote, Written};
use raft_kv::client::{self, Address, Client, Expected, Options, Swapped, Tls};
use raft_linearizability::{Answer, Operation};
use raft_node_core::storage::snapshot_store::SnapshotName;
use rand::SeedableRng as _;
use rand::rngs::SmallRng;
use tokio::runtime::{Builder, Runtime};

use crate::environment::certificates::CLIENT_PEM;
use crate::environment::disk::Disk;
use crate::environment::process::output_within;
use crate::environment::programs::Programs;
use crate::feature::Feature;
use crate::protocol::{
    Backup, CANARY_KEY, CLIENT_TIMEOUT, DATA, DIVERGED_VALUE, Error, HEARTBEAT, Host, Member,
    PEM_FILES, REQUEST_TIMEOUT, Reply, Request, Response, Settings, Status, Task, VOLUME,
};

const CONFIG_FILE: &str = "raftd.toml";

const RAFTCTL_TIMEOUT: Duration = CLIENT_TIMEOUT.saturating_mul(2);

/// Writes the configuration into a server's directory, and returns the arguments for a task.
pub(crate) fn prepare(
    directory: &Path,
    settings: &Settings,
    task: &Task,
) -> io::Result<Vec<String>> {
    fs::write(directory.join(CONFIG_FILE), config(settings))?;
    let words: &[&str] = match task {
        Task::Serve => &["run"],
        Task::Init => &["init"],
        Task::Restore(backup) => &["init", "--backup", &backup.to_string_lossy()],
        Task::LastEntry => &["recover"],
        Task::Recover => &["recover", "--lose-what-is-missing"],
        Task::SalvagePreview => &["recover", "--salvage"],
        Task::Salvage => &["recover", "--salvage", "--lose-what-is-missing"],
        Task::RecoverWithout(_) | Task::Import(_) | Task::ConfirmMove => {
            unreachable!("raftd has no {task:?}")
        }
    };
    let mut words = words.iter().chain(&[CONFIG_FILE]).map(ToString::to_string).collect_vec();
    let has_founder = settings.seeds.iter().any(|(id, _)| settings.founders.contains_key(id));
    if matches!(task, Task::Serve) && !has_founder {
        let first = settings.seeds.first().filter(|(id, _)| *id != settings.id);
        words.extend(first.map(|(id, host)| format!("--peer={id}={}", host.for_peers())));
    }
    Ok(words)
}

fn config(settings: &Settings) -> String {
    let Settings { id, host, founders, election_timeout, .. } = settings;
    let addresses = |id: u64, host: Host| {
        format!("peer = '{}'\nclient = '{}'", settings.address_of(id, host), host.for_clients())
    };
    let [timeout, heartbeat, min, max] =
        [REQUEST_TIMEOUT, HEARTBEAT, *election_timeout, 2 * *election_timeout]
            .map(|it| it.as_millis());
    let mut lines = vec![
        format!("cluster = 'chaos'\nid = {id}\ndata = '{DATA}'\nthreads = 1\ncache_mib = 4"),
        format!("request_timeout = '{timeout}ms'"),
        format!("strict_durability = {}", settings.has(Feature::StrictDurability)),
        format!("[timing]\nheartbeat = '{heartbeat}ms'"),
        format!("election_min = '{min}ms'\nelection_max = '{max}ms'"),
    ];
    lines.extend(
        founders.iter().map(|(id, it)| format!("[[members]]\nid = {id}\n{}", addresses(*id, *it))),
    );
    if !founders.contains_key(id) {
        lines.push(format!("[join]\n{}", addresses(*id, *host)));
    }
    if settings.has(Feature::Snapshots) {
        lines.push("[snapshots]\nlog_mib = 1".to_owned());
    }
    if settings.has(Feature::Tls) {
        let [ca, certificate, key] = PEM_FILES;
        lines.push(format!(
            "[tls]\nauthority = '{ca}'\ncertificate = '{certificate}'\nkey = '{key}'"
        ));
    }
    lines.join("\n")
}

/// Changes a value in the store of a stopped server, with valid checksums.
pub(crate) fn diverge(store: &Path) -> Result<(), redb::Error> {
    let database = redb::Database::open(store)?;
    let (change, version) = (database.begin_write()?, 1_u64.to_le_bytes());
    let table = redb::TableDefinition::<&[u8], &[u8]>::new("data");
    let stored = [&version, DIVERGED_VALUE.as_bytes()].concat();
    change.open_table(table)?.insert(CANARY_KEY.as_bytes(), &*stored)?;
    Ok(change.commit()?)
}

pub(crate) struct Connection {
    /// Follows redirects to the leader.
    calls: Client,
    /// Stays at the server.
    local: Client,
    tls: Option<Tls>,
    runtime: Runtime,
    programs: Arc<Programs>,
    authorities: Option<PathBuf>,
}

impl Connection {
    pub(crate) fn new(
        host: Host,
        programs: Arc<Programs>,
        authorities: Option<PathBuf>,
    ) -> io::Result<Connection> {
        let read = |authorities: &PathBuf| {
            let own = authorities.with_file_name(CLIENT_PEM);
            Tls::read(authorities, Some((&own, &own)))
        };
        let tls = authorities.as_ref().map(read).transpose();
        let tls = tls.map_err(io::Error::other)?;
        let scheme = if tls.is_some() { "https" } else { "http" };
        let url: Address =
            format!("{scheme}://{}", host.for_clients()).parse().map_err(io::Error::other)?;
        let options = Options { request_timeout: CLIENT_TIMEOUT, deadline: Duration::ZERO, tls };
        let client = || Client::new(vec![url.clone()], options.clone()).map_err(io::Error::other);
        let runtime = Builder::new_current_thread().enable_all().build()?;
        Ok(Connection {
            calls: client()?,
            local: client()?,
            tls: options.tls,
            runtime,
            programs,
            authorities,
        })
    }

    pub(crate) fn ask(&mut self, request: &Request) -> Response {
        let at = |it: &Host| format!("--peer {} --client {}", it.for_peers(), it.for_clients());
        let words = match request {
            Request::Backup { directory } => {
                return self.backup(directory).map_err(|it| Error::Incomplete(it.to_string()))?;
            }
            Request::StreamedAppend { key, token, idempotency_key } => {
                let (server, tls) = (self.local.target(), self.tls.as_ref());
                let append = streaming::append(server, tls, key, token, *idempotency_key);
                return self.runtime.block_on(append);
            }
            Request::WriteBesideTrickles => {
                let server = self.local.target().clone();
                let write = trickling::write_beside(&mut self.local, &server, self.tls.as_ref());
                return self.runtime.block_on(write);
            }
            Request::Transfer { to } => format!("transfer {to}"),
            Request::Drain { id } => format!("drain {id}"),
            Request::AddLearner { id, host } => format!("member add {id} {}", at(host)),
            Request::Promote { id, replaces: None, .. } => {
                format!("member promote {id} --patience 1s")
            }
            Request::Promote { id, host, replaces: Some(old) } => {
                format!("member replace {old} {id} {} --patience 1s", at(host))
            }
            Request::Remove { id } => format!("member remove {id}"),
            _ => {
                let reply =
                    self.runtime.block_on(over_http(&mut self.calls, &mut self.local, request));
                return reply.map_err(|error| match error.outcome() {
                    _ if matches!(error, client::Error::Refused { status: 507, .. }) => {
                        Error::NoSpace
                    }
                    Outcome::NotDone => Error::NotDone(error.to_string()),
                    Outcome::Unknown => Error::Unknown(error.to_string()),
                });
            }
        };
        let output = output_within(self.raftctl().args(words.split(' ')), RAFTCTL_TIMEOUT);
        output.unwrap_or_else(|it| Err(it.to_string())).map(|_| Reply::Done).map_err(Error::Unknown)
    }

    /// Takes a backup on a machine that loses power as soon as `raftctl` has succeeded. Then moves it into `directory`.
    fn backup(&self, directory: &Path) -> io::Result<Response> {
        let machine = tempfile::tempdir_in(directory)?;
        let (disk, mut command) = (Disk::create(machine.path(), false)?, self.raftctl());
        // raftctl has to create this directory, durably too.
        command.arg("backup").arg(machine.path().join(VOLUME).join("backups"));
        disk.attach(&mut command, &self.programs.preload);
        let written = match disk.run(&mut command, RAFTCTL_TIMEOUT)? {
            Ok(output) => PathBuf::from(output.trim()),
            Err(why) => return Ok(Err(Error::Unknown(why))),
        };
        let name = written.file_name().unwrap_or_default();
        let Ok(snapshot) = name.to_string_lossy().parse::<SnapshotName>() else {
            return Ok(Err(Error::WrongAnswer(format!("{} is no backup", written.display()))));
        };
        let (index, path) = (snapshot.last_included.index.0, directory.join(name));
        let lost = disk.cache.lose_power(&mut SmallRng::seed_from_u64(index))?;
        if lost.iter().any(|it| written.starts_with(machine.path().join(VOLUME).join(it))) {
            return Ok(Err(Error::NotDurable(format!(
                "raftctl has reported a backup, but a power loss takes back unsynced changes of {lost:?}"
            ))));
        }
        fs::rename(&written, &path)?;
        Ok(Ok(Reply::Backup(Backup { index, path })))
    }

    fn raftctl(&self) -> Command {
        let mut command = Command::new(&self.programs.raftctl);
        command.args(["--servers", &self.local.target().to_string()]);
        command.arg(format!("--timeout={}ms", REQUEST_TIMEOUT.as_millis()));
        if let Some(authorities) = &self.authorities {
            let own = authorities.with_file_name(CLIENT_PEM);
            command.arg("--ca").arg(authorities);
            command.arg("--client-cert").arg(&own).arg("--client-key").arg(&own);
        }
        command
    }
}

async fn over_http(
    calls: &mut Client,
    local: &mut Client,
    request: &Request,
) -> Result<Reply, client::Error> {
    calls.set_next_write(None);
    match request {
        Request::Call { key, operation, idempotency_key } => {
            calls.set_next_write(idempotency_key.map(|it| (it.session, it.serial)));
            call(calls, key, operation).await.map(Reply::Answer)
        }
        Request::ReadAfter { key, .. } => {
            call(calls, key, &Operation::Get).await.map(Reply::Answer)
        }
        Request::Padding(bytes) => {
            let conflict =
                calls.compare_and_set(b"padding", Expected::Version(1), vec![b'.'; *bytes]);
            conflict.await.map(|_| Reply::Done)
        }
        Request::OpenSession => calls.open_session().await.map(Reply::Session),
        Request::CompareStates => calls.compare_states().await.map(|_| Reply::Done),
        Request::Snapshot => local.snapshot().await.map(|_| Reply::Done),
        Request::Status => local.status().await.map(|it| status(&it)).map(Reply::Status),
        _ => unreachable!("raftd has no {request:?}"),
    }
}

/// Performs an operation of the linearizability checker's model at raftd.
///
/// # Errors
///
/// The client's.
pub async fn call(
    client: &mut Client,
    key: &str,
    operation: &Operation,
) -> Result<Answer, client::Error> {
    let key = key.as_bytes();
    let written = |Written { version, length }| Answer::Written { version, length };
    Ok(match operation {
        Operation::Get => client.get(key).await?.map_or(Answer::Missing, |found| Answer::Found {
            value: found.value.to_vec().into(),
            version: found.version,
        }),
        Operation::Put { value } => written(client.put(key, value.to_vec()).await?),
        Operation::Append { suffix } => written(client.append(key, suffix.to_vec()).await?),
        Operation::CompareAndSet { expected, value } => {
            let expected = expected.map_or(Expected::Absent, Expected::Version);
            match client.compare_and_set(key, expected, value.to_vec()).await? {
                Swapped::Written(answer) => written(answer),
                Swapped::Conflict { present } => Answer::Conflict { present },
            }
        }
        Operation::Delete => Answer::Deleted { existed: client.delete(key).await?.existed },
    })
}

fn status(status: &api::Status) -> Status {
    let api::Status { findings, comparison, versions, .. } = status;
    let members = status.members.iter().map(|it| {
        (it.id, Member { host: Host::of(&it.peer_address), is_voter: it.vote != Vote::Learns })
    });
    let equal = comparison
        .as_ref()
        .filter(|it| it.servers.iter().all(|it| it.digest.is_some() && !it.differs));
    Status {
        id: status.id,
        term: status.term,
        leader: status.leader,
        applied: status.applied_index,
        compacted: status.snapshot_index,
        members: members.collect(),
        alarms: findings.iter().map(|it| (it.server, it.kind)).collect(),
        equal_at: equal.map(|it| it.index),
        leader_task: None,
        hears_all: versions.values().flatten().count() == status.members.len(),
    }
}
