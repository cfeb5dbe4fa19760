//! The test service's port for clients: one line of JSON for each request and response.

use std::fmt::Display;
use std::fs::File;
use std::io::{self, BufRead as _, BufReader, BufWriter, Write as _};
use std::net::{TcpListener, TcpStream};
use std::sync::atomic::Ordering;
use std::thread;
use std::time::Duration;

use checked_raft::node::{Address, MemberChange};
use checked_raft::{CallError, Index, Name, NodeId, Service};
use raft_linearizability::Operation;
use raft_node_core::threads::lock::Locked as _;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until};

use super::command::{Command, Context, Receipt, Store, Version, found};
use crate::protocol::{
    Backup, Error, Event, Feed, Host, IdempotencyKey, Member, REQUEST_TIMEOUT, Reply, Request,
    Response, Status,
};

/// How long a subscription lasts before its client resumes it.
const SUBSCRIPTION: Duration = Duration::from_millis(200);

/// A subscriber that is behind gives up when its server has answered this many requests, and has delivered nothing.
const IDLE_TURNS: u32 = 40;

pub(super) fn serve<V: Version, S: Store<V>>(
    listener: TcpListener,
    service: Service<S>,
    context: Context,
) {
    thread::spawn(move || {
        for stream in listener.incoming() {
            let (service, context) = (service.clone(), context.clone());
            match stream {
                Ok(stream) => drop(thread::spawn(move || converse(&stream, &service, &context))),
                // No descriptor is free.
                Err(_) => thread::sleep(Duration::from_millis(20)),
            }
        }
    });
}

fn converse<V: Version, S: Store<V>>(
    mut stream: &TcpStream,
    service: &Service<S>,
    context: &Context,
) -> io::Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build()?;
    stream.set_nodelay(true)?;
    for line in BufReader::new(stream).lines() {
        let response = runtime.block_on(respond(service, context, serde_json::from_str(&line?)?));
        stream.write_all((serde_json::to_string(&response)? + "\n").as_bytes())?;
    }
    Ok(())
}

impl From<CallError> for Error {
    fn from(error: CallError) -> Error {
        match error {
            CallError::Unknown => unknown(error),
            CallError::AnswerLost => Error::AnswerLost,
            CallError::NotUpgraded { .. } => Error::NotUpgraded,
            CallError::NoSpace(_) => Error::NoSpace,
            CallError::LogFull => Error::LogFull,
            _ => Error::NotDone(error.to_string()),
        }
    }
}

fn unknown(error: impl Display) -> Error {
    Error::Unknown(error.to_string())
}

async fn respond<V: Version, S: Store<V>>(
    service: &Service<S>,
    context: &Context,
    request: Request,
) -> Response {
    let node = service.node();
    match request {
        Request::Call { key, operation: Operation::Get, .. } => {
            return Ok(Reply::Answer(found(service.query(key).await?.as_ref())));
        }
        Request::ReadAfter { key, index } => {
            return Ok(Reply::Answer(found(
                service.query_after(Index(index), key).await?.as_ref(),
            )));
        }
        Request::Call { key, operation, idempotency_key } => {
            return submit(service, idempotency_key, Command::Write { key, operation }).await;
        }
        Request::Padding(bytes) => {
            return submit(service, None, Command::Padding(".".repeat(bytes))).await;
        }
        Request::NewCommands => return submit_additions(service).await,
        Request::OpenSession => return Ok(Reply::Session(rand::random::<u32>().into())),
        Request::Subscribe { after } => return subscribe(service, after).await,
        Request::Backup { directory } => {
            let path = directory.join(format!("backup-{}", rand::random::<u32>()));
            let file = BufWriter::with_capacity(1 << 20, File::create(&path).map_err(unknown)?);
            let (index, file) = service.backup(file).await.map_err(unknown)?;
            // The library has to flush the writer. Dropping it whole would do that here.
            drop(file.into_parts());
            return Ok(Reply::Backup(Backup { index: index.0, path }));
        }
        Request::Status => {
            let leader_task = *context.leader_task.locked();
            return Ok(Reply::Status(Status { leader_task, ..status(service).await? }));
        }
        Request::Join => {
            service.join(REQUEST_TIMEOUT).await?;
            return status(service).await.map(Reply::Status);
        }
        Request::Snapshot => drop(service.snapshot().await?),
        Request::CompareStates if service.watch().now().role == checked_raft::Role::Leader => {
            node.compare_states();
        }
        Request::CompareStates => return Err(Error::NotDone("this is not the leader".to_owned())),
        Request::Transfer { to } => drop(node.transfer(Some(NodeId(to))).await.map_err(unknown)?),
        Request::Drain { .. } => node.drain(true).await,
        Request::AddLearner { id, host } => {
            let address = Address { peer: host.for_peers().to_string(), client: String::new() };
            node.change_member(MemberChange::Add { server: NodeId(id), address })
                .await
                .map_err(unknown)?;
        }
        Request::Promote { id, host, replaces } => {
            service.add_server(id, &host.for_peers().to_string(), REQUEST_TIMEOUT).await?;
            if let Some(old) = replaces {
                service.remove_server(old).await?;
            }
        }
        Request::Remove { id } => service.remove_server(id).await?,
        Request::Diverge => context.diverges.store(true, Ordering::Relaxed),
        Request::StreamedAppend { .. } | Request::WriteBesideTrickles => {
            unreachable!("only raftd speaks HTTP")
        }
    }
    Ok(Reply::Done)
}

/// Uses both forms of an idempotency key, and every method that submits a command.
async fn submit<V: Version, S: Store<V>>(
    service: &Service<S>,
    key: Option<IdempotencyKey>,
    command: Command<V>,
) -> Response {
    let key = key.map(|IdempotencyKey { session, serial }| match serial % 2 {
        0 => Name::from((session.to_string(), serial)),
        _ => Name::from(format!("{session}-{serial}")),
    });
    let name = command.name();
    let (index, receipt) = match key {
        _ if rand::random() => service.submit_indexed(key, command).await,
        Some(key) => service.submit_as(key, command).await.map(|it| (it.index, it)),
        None => service.submit(command).await.map(|it| (it.index, it)),
    }?;
    check_receipt(&receipt, &name, index)?;
    Ok(Reply::Answer(receipt.answer))
}

fn check_receipt(receipt: &Receipt, command: &str, index: Index) -> Result<(), Error> {
    if receipt.command == command && receipt.index == index {
        return Ok(());
    }
    let Receipt { command: other, index: at, .. } = receipt;
    Err(Error::WrongAnswer(format!(
        "`{command}` at index {index} got the answer to `{other}` at index {at}"
    )))
}

async fn submit_additions<V: Version, S: Store<V>>(service: &Service<S>) -> Response {
    let calls = V::additions().into_iter().map(Command::Versioned).map(|command| {
        let service = service.clone();
        let key =
            rand::random::<bool>().then(|| IdempotencyKey { session: rand::random(), serial: 1 });
        async move { (command.name(), submit(&service, key, command).await) }
    });
    let (mut accepted, mut rejected) = (Vec::new(), 0);
    for (name, result) in calls.collect::<JoinSet<_>>().join_all().await {
        match result {
            Err(Error::NotUpgraded) => rejected += 1,
            Err(Error::NotDone(_) | Error::NoSpace | Error::LogFull) => {}
            _ => accepted.push(name),
        }
    }
    Ok(Reply::Gated { accepted, rejected })
}

async fn subscribe<V: Version, S: Store<V>>(service: &Service<S>, after: u64) -> Response {
    let (mut subscription, mut events) = (service.subscribe_after(Index(after)), Vec::new());
    let (end, mut due) = (Instant::now() + SUBSCRIPTION, service.watch().now().applied.0);
    loop {
        let is_behind = subscription.position().0 < due;
        let over = async {
            // Turns of the node are counted instead of time, so that a paused server does not look stuck.
            for _ in (0..IDLE_TURNS).filter(|_| is_behind) {
                tokio::join!(service.node().status(), sleep(SUBSCRIPTION / IDLE_TURNS));
            }
            sleep_until(end).await;
        };
        let next = tokio::select! {
            biased;
            next = subscription.next() => next,
            () = over => break,
        };
        let Some(event) = next else {
            due = after;
            break;
        };
        events.push(match event {
            checked_raft::Event::Gap { through } => (through.0, Event::Gap),
            checked_raft::Event::Applied { index, command, answer } => {
                answer.map(|it| check_receipt(&it, &command.name(), index)).transpose()?;
                let event = match command {
                    Command::Write { key, operation: Operation::Append { suffix } } => {
                        Event::Append { key, token: String::from_utf8_lossy(&suffix).into_owned() }
                    }
                    _ => Event::OtherCommand,
                };
                (index.0, event)
            }
        });
    }
    Ok(Reply::Feed(Feed { after, events, due, compacted: status(service).await?.compacted }))
}

async fn status<V, S: Store<V>>(service: &Service<S>) -> Result<Status, Error> {
    let (node, id) = (service.node(), service.id());
    let compacted = node.status().await.ok_or(CallError::Stopped)?.snapshot_index.0;
    let alarms = service.alarms().await.iter().map(|(id, it)| (id.0, it.kind())).collect();
    let (overview, members) = (service.watch().now(), service.members());
    let member = |(id, address): (&u64, &String)| {
        (*id, Member { host: Host::of(address), is_voter: overview.members.is_voter(NodeId(*id)) })
    };
    let equal =
        node.comparison().filter(|all| all.digests.values().all(|it| Some(*it) == all.agreed));
    Ok(Status {
        id,
        term: overview.term.0,
        leader: overview.leader.map(|it| it.0),
        applied: overview.applied.0,
        compacted,
        members: members.iter().map(member).collect(),
        alarms,
        equal_at: equal.map(|it| it.index.0),
        leader_task: None,
        hears_all: members.keys().all(|it| *it == id || node.release_of(NodeId(*it)).is_some()),
    })
}
