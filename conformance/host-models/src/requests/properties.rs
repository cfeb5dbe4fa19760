//! What has to hold. `specs/host-models.md` states each property in words.

use itertools::Itertools as _;
use raft_core::{Bytes, Payload};
use raft_node_core::{CallError, MemberChangeError, Reply};

use super::action::{Action, NEWCOMER, Request, Step, call_of};
use super::machine::{INTACT, follows_from};
use super::raft::{KEY_LIFETIME, MAX_KEYS, Replica, TIMEOUT, applied, membership_after};
use super::server::Server;
use super::world::{Record, World};
use crate::shared::cached;

/// The ticks of one server, and the steps of all, after which a fair run counts as stuck.
const FAIR_TICKS: u64 = 12;
const FAIR_STEPS: usize = 300;

/// Returns whether `one` is a later command of the same client.
fn overtakes(one: Request, other: Request) -> bool {
    matches!((one, other), (Request::Keyed(a, later), Request::Keyed(b, own)) if a == b && own < later)
}

impl World {
    pub(super) fn records(&self) -> impl Iterator<Item = (u8, &Record)> {
        (0..).zip(self.calls.iter())
    }

    /// Returns the index and the call of each command that was applied.
    pub(super) fn journal(&self) -> &[(u8, u8)] {
        &self.committed.inner().commands
    }

    fn request(&self, call: u8) -> Request {
        self.calls[usize::from(call)].request
    }

    /// Returns the applications of a call's command, by any call with the same key.
    pub(super) fn applications(&self, call: u8) -> impl Iterator<Item = (u8, u8)> {
        let key = Some(self.request(call)).filter(|it| it.has_key());
        self.journal()
            .iter()
            .copied()
            .filter(move |(_, by)| *by == call || Some(self.request(*by)) == key)
    }

    /// Returns the number of other keys of the same kind as a call's that were applied between two indexes.
    fn other_keys(&self, call: u8, after: u8, before: u8) -> usize {
        let between = self.journal().iter().filter(|it| after < it.0 && it.0 < before);
        let other = |(_, by): &(u8, u8)| match (self.request(call), self.request(*by)) {
            (Request::Keyed(own, _), Request::Keyed(other, _))
            | (Request::Named(own), Request::Named(other)) => (other != own).then_some(other),
            _ => None,
        };
        between.filter_map(other).unique().count()
    }

    /// Returns whether a key that was applied at one index may be forgotten at another: a whole lifetime has passed, and it is
    /// not among the latest.
    fn may_be_forgotten(&self, call: u8, at: u8, by: u8) -> bool {
        let halves = self.ages.iter().filter(|it| (at.into()..by.into()).contains(&it.0));
        halves.count() >= 2 && self.other_keys(call, at, by) >= self.leader().capacity
    }

    pub(super) fn took_effect(&self, call: u8) -> bool {
        let members = membership_after(self.committed_entries());
        match self.request(call) {
            Request::Add | Request::Join => members.members().contains(&NEWCOMER),
            Request::Promote => members.is_voter(NEWCOMER),
            _ => self.journal().iter().any(|(_, by)| *by == call),
        }
    }

    pub(super) fn applies_at_most_once(&self) -> bool {
        self.journal().iter().all(|&(index, call)| {
            let mut earlier = self.applications(call).filter(|(at, _)| *at < index);
            earlier.all(|(at, by)| by != call && self.may_be_forgotten(call, at, index))
        })
    }

    pub(super) fn acknowledges_only_what_was_applied(&self) -> bool {
        self.records().all(|(call, record)| match (record.request, &record.result) {
            (Request::Command, Some(Ok(Reply::Answer(answer)))) => {
                self.applications(call).any(|(at, by)| answer.as_slice() == [at, by])
            }
            // Each call has another command, so only its own counts.
            (request, Some(Ok(Reply::IndexedAnswer(index, answer)))) if request.has_key() => {
                self.applications(call).any(|(at, by)| {
                    by == call && answer.as_slice() == [at, by] && index.0 == u64::from(at)
                })
            }
            (_, Some(Err(CallError::KeyReused { index, answer }))) => {
                self.applications(call).any(|(at, by)| {
                    let is_its_answer = answer.as_ref().is_none_or(|it| it.as_slice() == [at, by]);
                    by != call && index.0 == u64::from(at) && is_its_answer
                })
            }
            (Request::Promote, Some(Ok(Reply::Done))) => {
                self.took_effect(call) && record.saw_promotion
            }
            (_, Some(Err(CallError::AnswerLost)))
            | (Request::Add | Request::Join, Some(Ok(Reply::Done))) => self.took_effect(call),
            (Request::Read | Request::Snapshot, Some(Ok(Reply::Index(_))))
            | (_, None | Some(Err(_))) => true,
            _ => false,
        })
    }

    pub(super) fn refusals_have_no_effect(&self) -> bool {
        self.records().all(|(call, record)| match record.result {
            None | Some(Ok(_) | Err(CallError::Unknown | CallError::AnswerLost)) => true,
            Some(Err(_)) => !self.took_effect(call) || self.has_overtaken_duplicate(call),
        })
    }

    /// A router counts its own attempts, and cannot know of a copy that the network makes. If a command is committed before
    /// the client's next one and its copy after it, the call may report `Overtaken`.
    pub(super) fn has_overtaken_duplicate(&self, call: u8) -> bool {
        let record = &self.calls[usize::from(call)];
        let committed = self.committed_commands().filter_map(call_of);
        record.was_duplicated
            && record.result == Some(Err(CallError::Overtaken))
            && committed
                .skip_while(|it| *it != call)
                .skip_while(|it| !overtakes(self.request(*it), record.request))
                .contains(&call)
    }

    /// Returns whether the index in each reply to such a request is recent enough, and the server had reached it.
    pub(super) fn covers_what_preceded(&self, request: Request) -> bool {
        self.calls.iter().filter(|it| it.request == request).all(|it| match it.result {
            Some(Ok(Reply::Index(index))) => (it.required..=it.reached).contains(&index),
            _ => true,
        })
    }

    fn is_overtaken(&self, request: Request) -> bool {
        self.journal().iter().any(|(_, by)| overtakes(self.request(*by), request))
    }

    /// Returns whether an earlier command of the same client was applied, and is too young to be forgotten.
    fn has_place(&self, request: Request) -> bool {
        let is_kept = |&(at, by): &(u8, u8)| !self.may_be_forgotten(by, at, u8::MAX);
        self.journal().iter().any(|it| overtakes(request, self.request(it.1)) && is_kept(it))
    }

    /// Returns the number of different entries in which a call's command is committed.
    pub(super) fn envelopes(&self, call: u8) -> usize {
        self.committed_commands().filter(|it| call_of(it) == Some(call)).unique().count()
    }

    fn committed_commands(&self) -> impl Iterator<Item = &Bytes> {
        self.committed_entries().iter().filter_map(|it| match &it.payload {
            Payload::Command(entry) => Some(entry),
            _ => None,
        })
    }

    /// Without this, a router that always reports an unknown outcome would satisfy the other properties.
    pub(super) fn errors_have_a_cause(&self, has_crashed: bool) -> bool {
        let may_evict = self.journal().len() > self.leader().capacity;
        self.records().filter(|(_, it)| !it.was_cut_short).all(|(call, it)| match it.result {
            None | Some(Ok(_) | Err(CallError::KeyReused { answer: Some(_), .. })) => true,
            Some(Err(CallError::AnswerLost | CallError::KeyReused { .. })) => has_crashed,
            Some(Err(CallError::Overloaded)) => {
                self.other_keys(call, 0, u8::MAX) >= MAX_KEYS && !self.has_place(it.request)
            }
            Some(Err(CallError::Overtaken)) => self.is_overtaken(it.request),
            Some(Err(CallError::Unknown)) if it.request.is_command() => {
                may_evict || self.is_overtaken(it.request)
            }
            Some(Err(CallError::Unknown | CallError::Members(MemberChangeError::NotMember(_)))) => {
                it.request == Request::Promote
            }
            Some(Err(_)) => false,
        })
    }

    pub(super) fn tables_follow_from_the_log(&self) -> bool {
        self.servers.iter().all(|server| {
            let Replica { machine, log, capacity, .. } = &server.replica;
            cached(("follows", machine, log), || {
                follows_from(machine, *capacity, &log.entries[..applied(machine)]).expect(INTACT)
            })
        })
    }

    /// Returns whether two copies of one command are committed.
    pub(super) fn has_committed_a_copy(&self) -> bool {
        !self.committed_commands().all_unique()
    }

    /// Returns the next step of a run without faults, in which a timer fires only if nothing else can happen.
    fn fair_step(&self) -> Option<(Action, World)> {
        let ticks = |id: &_| self.server(*id).now.as_secs() % TIMEOUT.as_secs();
        let timer = self.running(Server::has_timer).min_by_key(ticks).and_then(|id| {
            let since_aged = self.server(id).now.as_secs() % (KEY_LIFETIME / 2).as_secs();
            let timeouts = since_aged / TIMEOUT.as_secs();
            if ticks(&id) < FAIR_TICKS * (timeouts + 1) {
                return Some(Action::At(id, Step::Tick));
            }
            // If its addition was lost, no later leader contacts the newcomer. It may ask the former one until its timeout.
            (id == NEWCOMER && timeouts == 0).then_some(Action::At(id, Step::Timeout))
        });
        self.progress()
            .into_iter()
            .chain(timer)
            .find_map(|it| self.after(&it).map(|next| (it, next)))
    }

    pub(super) fn fair_run(&self) -> (Vec<Action>, World) {
        let (mut actions, mut world) = (Vec::new(), self.clone());
        while actions.len() < FAIR_STEPS
            && let Some((action, next)) = world.fair_step()
        {
            actions.push(action);
            world = next;
        }
        (actions, world)
    }

    pub(super) fn completes_its_calls(&self) -> bool {
        // No late message arrives in a fair run, and without them more states share one.
        let mut world = self.clone();
        world.late.clear();
        world.completes_within(FAIR_STEPS)
    }

    fn completes_within(&self, steps: usize) -> bool {
        self.calls.iter().all(|it| it.result.is_some())
            || cached(("completes", self), || {
                steps > 0
                    && self.fair_step().is_some_and(|(_, next)| next.completes_within(steps - 1))
            })
    }
}
