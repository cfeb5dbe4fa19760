//! Follows a recorded run, and translates each step into the states and messages that the obligations refer to.
//!
//! A solution may count its votes in local variables, and may store its leader in `votedFor`. So the observer counts
//! votes and acknowledgements itself, and reads from the solution's fields only what they show reliably.

use std::collections::BTreeMap;

use raft_core::{Entry, Index, LogPosition, NodeId, Payload, ReadRound, Term};
use raft_view::obligations::whole_log::up_to;
use raft_view::obligations::{Body, Cause, Offer, Outgoing, State};
use raft_view::{LogView, Progress, Role, View};

use crate::run::record::{Message, RunRecord, StepRecord};
use crate::run::script::{ScriptStep, StepKind};

/// An upper bound on the length of any log in a run. Indexes in requests are clamped to it, because a buggy request may
/// contain any index.
const LONGEST_LOG: u64 = 10_000;

pub(crate) type Server = State<'static>;

/// The state of the cluster, as reconstructed from the steps so far.
#[derive(Default)]
pub(crate) struct Observer {
    pub(crate) servers: Vec<Server>,
    /// The longest log prefix that any server has considered committed.
    pub(crate) committed: Vec<Entry>,
    /// The log of each leader, by its term.
    leaders: BTreeMap<(NodeId, Term), Vec<Entry>>,
    /// Whether the logs could not be reconstructed. In that case only elections can be checked.
    pub(crate) is_blind: bool,
}

/// A step, translated for the obligations.
pub(crate) struct Observed {
    pub(crate) before: Server,
    pub(crate) after: Server,
    pub(crate) cause: Cause<'static>,
    /// The server's reply, if it granted a vote or accepted entries.
    pub(crate) answer: Option<Outgoing<'static>>,
    /// The requests that the server sent, each with its recorded form.
    pub(crate) requests: Vec<(Outgoing<'static>, Message)>,
}

pub(crate) fn id(server: usize) -> NodeId {
    NodeId(server as u64 + 1)
}

pub(crate) fn natural(number: Option<i64>) -> u64 {
    number.unwrap_or(0).max(0).unsigned_abs()
}

/// Returns whether the solution represents terms and votes as the paper does. If not, the obligations could blame
/// correct code.
pub(crate) fn can_observe(played: &RunRecord) -> bool {
    let is_usual = |(step, record): (&ScriptStep, &StepRecord)| {
        let has_own_vote = record.voted_for.is_some_and(|it| it >= 0);
        let mut votes = record.sent.iter().filter(|it| it.is_vote());
        // An empty reply to a vote request means that the solution sends its votes as separate RPCs.
        !record.reply.as_ref().is_some_and(|it| it.is_vote() && it.text == "{}")
            && votes.all(|it| it.term.is_some() && (it.to != step.server || has_own_vote))
    };
    played.start.iter().all(|it| it.term >= 0) && played.recorded().all(is_usual)
}

fn entries(shown: &[raft_driver::Entry]) -> impl Iterator<Item = Entry> {
    shown.iter().map(|it| Entry {
        term: Term(it.term),
        payload: Payload::Command(it.command.as_deref().unwrap_or_default().into()),
    })
}

impl Observer {
    pub(crate) fn new(start: &[StepRecord]) -> Observer {
        let boot = |(server, record): (usize, &StepRecord)| {
            let (id, term) = (id(server), Term(natural(Some(record.term))));
            // Some solutions begin with an election.
            let campaigns = record.sent.iter().any(Message::is_vote);
            let role = if campaigns { Role::Candidate } else { Role::Follower };
            let mut view = View::new(id, role, term, LogView::default());
            view.voted_for = campaigns.then_some(id);
            State::new(view)
        };
        Observer { servers: start.iter().enumerate().map(boot).collect(), ..Observer::default() }
    }

    /// Translates a step, and updates the reconstructed state.
    pub(crate) fn observe(&mut self, step: &ScriptStep, record: &StepRecord) -> Observed {
        let (before, me, peer) =
            (self.servers[step.server].clone(), id(step.server), id(step.peer));
        // Entries cannot be placed in the log if their request has no recognized `prevLogIndex`.
        self.is_blind |= record
            .sent
            .iter()
            .any(|it| it.index.is_none() && it.entries.as_ref().is_some_and(|it| !it.is_empty()));
        let mut after = self.shown(&before, step, record);
        // The log is also unknown if it grows on a request whose entries were not recognized.
        let is_opaque = |it: &Message| it.entries.is_none() && !it.is_snapshot() && !it.is_vote();
        self.is_blind |= step.what == StepKind::Request
            && record.request.as_ref().is_some_and(is_opaque)
            && after.log().len() > before.log().len();
        let (term, caller) =
            (after.view.term, if step.what == StepKind::Request { peer } else { me });
        let request = record.request.as_ref().and_then(|it| self.request(caller, it));
        // If the reply has no recognized success field, assume success when it is received, so that its receiver is not
        // blamed.
        let success = record.reply.as_ref().and_then(|it| it.success);
        let agrees = success.map_or(step.what == StepKind::Reply, |it| it == 1);
        let reply = request.as_ref().filter(|_| agrees).map(|request| match &request.body {
            Body::Offer(offer) => Body::Ack(Index(offer.log.len() as u64), ReadRound(0)),
            _ => Body::Vote(caller),
        });
        let (mut cause, mut answer) = (Cause::Other, None);
        match (step.what, request) {
            (StepKind::Request, Some(Outgoing { term: of, body, .. })) => {
                if of == term && matches!(body, Body::Offer(_)) && !record.leads {
                    after.view.role = Role::Follower;
                }
                if of == term && reply == Some(Body::Vote(peer)) {
                    after.view.voted_for = Some(peer);
                }
                cause = Cause::Receive(peer, of, body);
                answer = reply.map(|body| Outgoing { term, body, waits: 0 });
            }
            (StepKind::Reply, Some(Outgoing { term: of, .. })) => {
                // Some solutions reply with the term that they had before the request.
                let is_current = record.reply.as_ref().is_some_and(|it| natural(it.term) <= of.0);
                if let Some(body) = reply.filter(|_| is_current && of == term) {
                    count(&mut after, peer, &body);
                    cause = Cause::Receive(peer, of, body);
                }
            }
            _ => {}
        }
        if record.leads {
            self.leaders.insert((me, term), after.log().to_vec());
        }
        if after.committed().starts_with(&self.committed) {
            self.committed = after.committed().to_vec();
        }
        self.servers[step.server] = after.clone();
        let sent = record.sent.iter().filter_map(|it| Some((self.request(me, it)?, it.clone())));
        // A candidate that has already won or lost may still retry a failed vote request.
        let is_over = after.view.role != Role::Candidate && after.view.voted_for == Some(me);
        // An election's winner may call itself leader only once its first heartbeat is answered.
        let has_won =
            after.view.role == Role::Candidate && after.votes.len() >= self.servers.len() / 2;
        let counts = |it: &(Outgoing<'_>, Message)| {
            it.0.term == term && !has_won && !(is_over && matches!(it.0.body, Body::RequestVote(_)))
        };
        Observed { before, after, cause, answer, requests: sent.filter(counts).collect() }
    }

    /// Returns the server's state after a step as its fields show it. The caller adds the effects of the received
    /// message.
    fn shown(&mut self, before: &Server, step: &ScriptStep, record: &StepRecord) -> Server {
        let (mut after, term) = (before.clone(), Term(natural(Some(record.term))));
        let heard = [&record.request, &record.reply]
            .into_iter()
            .flatten()
            .take(if step.what == StepKind::Request { 1 } else { 2 });
        let is_own =
            step.what != StepKind::Crash && heard.map(|it| natural(it.term)).all(|it| it < term.0);
        if term != before.view.term || step.what == StepKind::Crash {
            let campaigns = term > before.view.term
                && (is_own
                    || record.sent.iter().any(|it| it.is_vote() && natural(it.term) == term.0));
            (after.view.term, after.votes, after.view.followers) = (term, Vec::new(), Vec::new());
            after.view.role = if campaigns { Role::Candidate } else { Role::Follower };
            if term != before.view.term {
                after.view.voted_for = campaigns.then_some(after.view.id);
            }
        }
        if record.leads || after.view.role == Role::Leader {
            after.view.role = if record.leads { Role::Leader } else { Role::Follower };
        }
        // A leader may commit and take a snapshot in one step.
        let is_known = self.committed.len() as u64 >= record.snapshot.index;
        let source = if is_known { &self.committed } else { before.log() };
        let replaced = up_to(source, Index(record.snapshot.index));
        if let Some(log) =
            record.log.as_ref().filter(|_| replaced.len() as u64 == record.snapshot.index)
        {
            let mut replaced = replaced.to_vec();
            if let Some(last) = replaced.last_mut().filter(|_| record.snapshot.term > 0) {
                last.term = Term(record.snapshot.term);
            }
            replaced.extend(entries(log));
            after.view.log = LogView::whole(replaced);
        } else {
            self.is_blind = true;
        }
        after.snapshot = Index(record.snapshot.index);
        after.view.commit = Index(natural(record.commit).max(record.snapshot.index));
        // A solution may commit up to a snapshot, or discard entries for it, before it stores the snapshot. Its log is
        // unknown in between.
        let offered =
            record.request.as_ref().filter(|it| it.is_snapshot() && step.what == StepKind::Request);
        let length = after.log().len();
        self.is_blind |= offered.is_some_and(|it| natural(it.index) > record.snapshot.index)
            && (after.view.commit.0 > length as u64 || length < before.log().len());
        after
    }

    /// Translates a request. Returns `None` if no obligation applies to it, as for a pre-vote.
    fn request(&self, sender: NodeId, it: &Message) -> Option<Outgoing<'static>> {
        let (term, index) =
            (Term(natural(Some(it.term?))), Index(natural(it.index).min(LONGEST_LOG)));
        let log_term = Term(if index == Index::ZERO { 0 } else { natural(it.log_term) });
        if it.is_vote() {
            let body = Body::RequestVote(LogPosition { index, term: log_term });
            return (!it.is_pre_vote()).then_some(Outgoing { term, body, waits: 0 });
        }
        let mut log =
            up_to(self.leaders.get(&(sender, term)).map_or(&[], Vec::as_slice), index).to_vec();
        let new = it.entries.as_deref().unwrap_or_default();
        // A heartbeat need not carry a valid log position, so use the position only with entries or a snapshot.
        if !new.is_empty() || it.is_snapshot() {
            let unknown = Entry { term: log_term, payload: Payload::Noop };
            log.extend((log.len() as u64..index.0).map(|_| unknown.clone()));
            log.last_mut()
                .filter(|_| it.log_term.is_some())
                .into_iter()
                .for_each(|it| it.term = log_term);
            log.extend(entries(new).filter(|entry| !it.is_snapshot() && entry.term > Term::ZERO));
        }
        let commit = if it.is_snapshot() { index } else { Index(natural(it.commit)) };
        Some(Outgoing {
            term,
            body: Body::Offer(Offer { log: log.into(), commit, round: ReadRound(0) }),
            waits: 0,
        })
    }
}

/// Counts a vote or an acknowledgement.
fn count(server: &mut Server, from: NodeId, reply: &Body<'_>) {
    let Body::Ack(index, _) = *reply else { return server.votes.push(from) };
    let index = server.view.progress(from).map_or(index, |known| known.match_index.max(index));
    server.view.followers.retain(|known| known.follower != from);
    server.view.followers.push(Progress::new(from, index, index));
}
