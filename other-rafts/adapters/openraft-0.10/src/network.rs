//! The calls of a node, and its answers to those of others.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::time::Duration;

use futures_util::future::{Either, select};
use openraft::errors::{NetworkError, RPCError, ReplicationClosed, StreamingError};
use openraft::network::{Backoff, RPCOption};
use openraft::raft::{
    AppendEntriesRequest, AppendError, AppendResult, ConflictHint, SnapshotResponse,
    TransferLeaderRequest, TransferLeaderResponse, VoteRequest, VoteResponse,
};
use openraft::rt::WatchReceiver as _;
use openraft::{AsyncRuntime as _, EmptyNode, RaftNetworkFactory, RaftNetworkV2};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::sync::oneshot;

use crate::raftdriver::{Call, Host, Sent};
use crate::runtime::{Runtime, SOON};
use crate::state_machine::Raft;
use crate::state_machine::{Snapshot, State};
use crate::types::{Entry, LogId, Types, Vote, index, shown_entry};

#[derive(Serialize, Deserialize)]
pub(crate) enum Request {
    PreVote(VoteRequest<Types>),
    Vote(VoteRequest<Types>),
    Append(AppendEntriesRequest<Types>),
    Snapshot(Vote, State),
    Transfer(TransferLeaderRequest<Types>),
}

/// The wire format of [`AppendError`]. Openraft's own serializable form drops the conflict hint.
#[derive(Serialize, Deserialize)]
enum Rejection {
    Conflict { log_id: LogId, hint: Option<Vec<LogId>> },
    HigherVote(Vote),
}

impl From<AppendError<Types>> for Rejection {
    fn from(error: AppendError<Types>) -> Rejection {
        match error {
            AppendError::Conflict { log_id, hint } => {
                Rejection::Conflict { log_id, hint: hint.map(|hint| hint.log_ids) }
            }
            AppendError::HigherVote(vote) => Rejection::HigherVote(vote),
        }
    }
}

impl From<Rejection> for AppendError<Types> {
    fn from(rejection: Rejection) -> AppendError<Types> {
        match rejection {
            Rejection::Conflict { log_id, hint } => {
                AppendError::Conflict { log_id, hint: hint.map(ConflictHint::new) }
            }
            Rejection::HigherVote(vote) => AppendError::HigherVote(vote),
        }
    }
}

/// What a node says to a [`Request`].
pub(crate) struct Answer {
    pub(crate) reply: String,
    /// The reply in the notation of tables.
    pub(crate) text: String,
    pub(crate) granted: Option<Vote>,
}

/// How often the caller has started, and how many calls it has made since.
///
/// Openraft relies on its transport to tell whose reply a reply is. Without an id, a late one would confirm a read.
type CallId = (u64, u64);

#[derive(Clone)]
pub(crate) struct Network {
    host: Host,
    last_id: Rc<Cell<CallId>>,
    open: Rc<RefCell<Vec<OpenCall>>>,
}

struct OpenCall {
    call: Call,
    reply: oneshot::Sender<String>,
}

impl Network {
    pub(crate) fn open(host: Host) -> Network {
        let starts = host.load("starts").unwrap_or(0) + 1;
        host.store("starts", &starts);
        Network { host, last_id: Rc::new(Cell::new((starts, 0))), open: Rc::default() }
    }

    /// Returns the calls that openraft has not given up.
    pub(crate) fn calls(&self) -> Vec<Call> {
        let open = self.open.borrow();
        open.iter().filter(|it| !it.reply.is_closed()).map(|it| it.call.clone()).collect()
    }

    /// Ends a call with a reply, or else with an error.
    pub(crate) fn close(&self, request: &str, reply: Option<String>) {
        let mut open = self.open.borrow_mut();
        let call = open.extract_if(.., |it| it.call.message == request).next();
        if let (Some(call), Some(reply)) = (call, reply) {
            // The caller may have given up.
            let _ = call.reply.send(reply);
        }
    }
}

impl RaftNetworkFactory<Types> for Network {
    type Network = Client;

    async fn new_client(&mut self, to: u64, _: &EmptyNode) -> Client {
        Client { network: self.clone(), to }
    }
}

/// Calls one server.
pub(crate) struct Client {
    network: Network,
    to: u64,
}

type Reply<T> = Result<T, RPCError<Types>>;

impl Client {
    async fn call<T: DeserializeOwned>(&self, request: Request) -> Reply<T> {
        let Client { network, to } = self;
        network.last_id.update(|(starts, calls)| (starts, calls + 1));
        let (message, text) = (json(&(network.last_id.get(), &request)), request.words());
        network.host.send(Sent { to: *to, message: message.clone(), text, ..Sent::default() });
        let (reply, replied) = oneshot::channel();
        network.open.borrow_mut().push(OpenCall { call: Call { to: *to, message }, reply });
        let reply = replied.await.map_err(|error| NetworkError::new(&error))?;
        Ok(serde_json::from_str(&reply).expect("a reply is of its request's kind"))
    }
}

impl RaftNetworkV2<Types> for Client {
    type SnapshotData = Vec<String>;

    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<Types>,
        _: RPCOption,
    ) -> Reply<AppendResult<Types>> {
        let reply: Result<_, Rejection> = self.call(Request::Append(request)).await?;
        Ok(reply.map_err(AppendError::from))
    }

    async fn vote(
        &mut self,
        request: VoteRequest<Types>,
        _: RPCOption,
    ) -> Reply<VoteResponse<Types>> {
        self.call(Request::Vote(request)).await
    }

    async fn pre_vote(
        &mut self,
        request: VoteRequest<Types>,
        _: RPCOption,
    ) -> Reply<VoteResponse<Types>> {
        self.call(Request::PreVote(request)).await
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: Snapshot,
        cancel: impl Future<Output = ReplicationClosed> + 'static,
        _: RPCOption,
    ) -> Result<SnapshotResponse<Types>, StreamingError<Types>> {
        let state = State { meta: snapshot.meta, commands: snapshot.snapshot };
        let call = std::pin::pin!(self.call(Request::Snapshot(vote, state)));
        match select(std::pin::pin!(cancel), call).await {
            Either::Left((closed, _)) => Err(closed.into()),
            Either::Right((reply, _)) => Ok(reply?),
        }
    }

    async fn transfer_leader(
        &mut self,
        request: TransferLeaderRequest<Types>,
        _: RPCOption,
    ) -> Reply<TransferLeaderResponse<Types>> {
        self.call(Request::Transfer(request)).await
    }

    /// A pause would only delay a message, as the checker's network does anyway.
    fn backoff(&self) -> Option<Backoff> {
        Some(Backoff::new(std::iter::repeat(Duration::ZERO)))
    }
}

impl Request {
    pub(crate) fn parse(message: &str) -> Request {
        serde_json::from_str::<(CallId, Request)>(message).expect("a message is a request").1
    }

    /// Gives the request to a node, and returns its answer if it has one.
    pub(crate) async fn serve(self, raft: &Raft) -> Option<Answer> {
        let mut granted = None;
        let (reply, words) = match self {
            Request::PreVote(request) => {
                let term = request.vote.leader_id.term;
                let reply = raft.pre_vote(request).await.ok()?;
                let no = if reply.vote_granted { "" } else { "no " };
                (json(&reply), format!("{no}pre-vote to t{term}, now"))
            }
            Request::Vote(request) => {
                let reply = raft.vote(request).await.ok()?;
                granted = reply.vote_granted.then_some(reply.vote);
                (json(&reply), if reply.vote_granted { "vote" } else { "no vote" }.to_owned())
            }
            Request::Append(request) => {
                let reply = raft.append_entries(request).await.ok()?.map_err(Rejection::from);
                let words = match reply {
                    Ok(last) => format!("ack {}", index(last)),
                    Err(Rejection::Conflict { log_id, .. }) => format!("no {}", log_id.index),
                    Err(Rejection::HigherVote(_)) => "stale, now".to_owned(),
                };
                (json(&reply), words)
            }
            Request::Snapshot(vote, state) => {
                let has = format!("has snapshot {}", index(state.meta.last_log_id));
                let reply = raft.install_full_snapshot(vote, state.into()).await.ok()?;
                (json(&reply), if reply.vote == vote { has } else { "stale, now".to_owned() })
            }
            Request::Transfer(request) => {
                // A target that lacks entries waits for them, and would then acknowledge them and leave their term in
                // one step. No view shows that, so the request is dropped. It may just as well arrive later.
                let handled = Runtime::timeout(SOON, raft.handle_transfer_leader(request));
                let reply = handled.await.ok()?.ok()?;
                (json(&reply), if reply.is_ok() { "transfer" } else { "no transfer" }.to_owned())
            }
        };
        let text = format!("{words} t{}", raft.metrics().borrow_watched().current_term);
        Some(Answer { reply, text, granted })
    }

    /// Returns the request in the notation of tables.
    fn words(&self) -> String {
        let vote = |name: &str, it: &VoteRequest<Types>| {
            let transfer = if it.leadership_transfer_from.is_some() { " transfer" } else { "" };
            format!(
                "{name}? t{} log {}{transfer}",
                it.vote.leader_id.term,
                position(it.last_log_id)
            )
        };
        match self {
            Request::PreVote(request) => vote("pre-vote", request),
            Request::Vote(request) => vote("vote", request),
            Request::Append(it) => {
                let entries = it.entries.iter().filter(|entry| entry.log_id.index > 0);
                let entries = entries.map(entry_words).collect::<Vec<_>>().join(" ");
                let (term, commit) = (it.vote.leader_id.term, index(it.leader_commit));
                format!("append t{term} {}+[{entries}] c{commit}", position(it.prev_log_id))
            }
            Request::Snapshot(vote, state) => {
                format!("snapshot t{} {}", vote.leader_id.term, position(state.meta.last_log_id))
            }
            Request::Transfer(it) => {
                format!("timeout now t{} for n{}", it.from_leader().leader_id.term, it.to_node_id())
            }
        }
    }
}

fn position(id: Option<LogId>) -> String {
    match id {
        Some(id) if id.index > 0 => format!("{}@{}", id.index, id.leader_id.term),
        _ => "start".to_owned(),
    }
}

fn entry_words(entry: &Entry) -> String {
    let entry = shown_entry(entry);
    let list = |ids: &[u64]| ids.iter().map(u64::to_string).collect::<Vec<_>>().join(",");
    let members = entry.members.map(|it| {
        let (old, voters, learners) = (list(&it.old_voters), list(&it.voters), list(&it.learners));
        let to = if old.is_empty() { "" } else { ">" };
        let and = if learners.is_empty() { "" } else { "+" };
        format!("{{{old}{to}{voters}{and}{learners}}}")
    });
    format!("{}{}", entry.command.or(members).as_deref().unwrap_or("-"), entry.term)
}

fn json(value: &impl Serialize) -> String {
    serde_json::to_string(value).expect("openraft's types fit JSON")
}
