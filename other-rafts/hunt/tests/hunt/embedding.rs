//! Raft-core in a host that offers everything, with a switch for a bug of each kind.

use std::sync::Arc;

use itertools::Itertools as _;
use raft_driver::{
    HostInput, HostOutput, Input, Offers, Output, Raft, RaftCore, RaftCoreServer, Role, Server,
    Timing, View,
};

use crate::subjects::raft_core;

/// The shortest election timeout, which is also the time for which a follower votes for no other.
const TIMEOUT: u64 = 100;
const HEARTBEAT: u64 = 30;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Flaw {
    SendsBeforeWrite,
    IgnoresError,
    DoneWhenAppended,
    RefusedWhenDeposed,
    AppliesRetries,
    /// Not a flaw of raft-core, but of a driver that does not say so.
    LearnersCampaign,
    EndlessLease,
    /// The leader trusts its lease after it has transferred leadership, until any time passes.
    LeaseDuringTransfer,
    LearnersNeverCampaign,
    EqualTimeouts,
    AnyMessageResetsTimer,
    NoRepairWithoutCommand,
}

#[derive(Clone)]
pub(crate) struct Embedding {
    raft: RaftCore,
    flaw: Option<Flaw>,
}

impl Embedding {
    pub(crate) fn new(flaw: Option<Flaw>) -> Embedding {
        Embedding { raft: raft_core("stable-leader-3"), flaw }
    }
}

/// A server of raft-core with its view, which takes long to make.
struct Core {
    server: RaftCoreServer,
    view: View,
}

impl Core {
    fn new(server: RaftCoreServer) -> Arc<Core> {
        Arc::new(Core { view: server.view(), server })
    }

    fn after(&self, input: &Input, out: &mut Output) -> Arc<Core> {
        let mut server = self.server.clone();
        server.input(input, out);
        Core::new(server)
    }
}

pub(crate) struct Embedded {
    id: u64,
    flaw: Option<Flaw>,
    server: Arc<Core>,
    /// The server as it was when its last write ended.
    stored: Arc<Core>,
    holds: bool,
    /// The input that waits for the disk. Further ones are lost meanwhile.
    waiting: Option<Input>,
    fails_next: bool,
    is_stopped: bool,
    /// The term in which it has transferred leadership, if no time has passed since.
    transferred_in: Option<u64>,
    proposed: Vec<String>,
    /// The time since its timer was set, and the number of its timeouts.
    elapsed: u64,
    timeouts: u64,
    host: HostOutput,
}

impl Raft for Embedding {
    type Server = Embedded;

    fn start(&self, id: u64, servers: &[u64]) -> Embedded {
        Embedded::new(id, self.flaw, Core::new(self.raft.start(id, servers)))
    }

    fn offers(&self) -> Offers {
        let (mut offers, mut timing) = (Offers::default(), Timing::new(200));
        timing.drift = Some(10);
        (offers.jobs, offers.clock) = (vec!["write".to_owned()], Some(timing));
        (offers.errors, offers.joining, offers.outcomes, offers.retries) = (true, true, true, true);
        offers.learners_campaign = self.flaw != Some(Flaw::LearnersCampaign);
        offers
    }
}

impl Embedded {
    fn new(id: u64, flaw: Option<Flaw>, server: Arc<Core>) -> Embedded {
        Embedded {
            id,
            flaw,
            stored: server.clone(),
            server,
            holds: false,
            waiting: None,
            fails_next: false,
            is_stopped: false,
            transferred_in: None,
            proposed: Vec::new(),
            elapsed: 0,
            timeouts: 0,
            host: HostOutput::default(),
        }
    }

    fn has(&self, flaw: Flaw) -> bool {
        self.flaw == Some(flaw)
    }

    /// Returns whether a committed entry makes it a learner, and no later one a voter.
    fn is_learner(&self) -> bool {
        let view = &self.server.view;
        let changes = (view.snapshot.index + 1..).zip(&view.log).filter(|it| it.1.voters.is_some());
        changes
            .last()
            .is_some_and(|(index, it)| index <= view.commit && it.learners.contains(&self.id))
    }

    fn is_dirty(&self) -> bool {
        self.server.view.disk != self.stored.view.disk
    }

    fn timer(&self) -> u64 {
        let random = fastrand::Rng::with_seed(self.id << 32 | self.timeouts).u64(..TIMEOUT);
        let due = match self.server.view.role {
            Role::Leader => HEARTBEAT,
            _ if self.elapsed < TIMEOUT || self.has(Flaw::EqualTimeouts) => TIMEOUT,
            _ => TIMEOUT + 1 + random,
        };
        due.saturating_sub(self.elapsed).max(1)
    }

    fn fire(&mut self, out: &mut Output) {
        let input = match self.server.view.role {
            Role::Leader => Input::Heartbeat,
            _ if self.elapsed == TIMEOUT && !self.has(Flaw::EqualTimeouts) => Input::LeaderSilent,
            _ => Input::ElectionTimeout,
        };
        self.elapsed *= u64::from(input == Input::LeaderSilent);
        self.input(&input, out);
    }

    /// Writes what has changed, and lets the messages go that have waited for that.
    fn write(&mut self, mut waiting: Output, out: &mut Output) {
        let is_dirty = self.is_dirty();
        self.host.fallible.extend(is_dirty.then(|| "write".to_owned()));
        if !(is_dirty && std::mem::take(&mut self.fails_next)) {
            self.stored = self.server.clone();
        } else if !self.has(Flaw::IgnoresError) {
            self.is_stopped = true;
            return;
        }
        out.sent.append(&mut waiting.sent);
        out.reads.append(&mut waiting.reads);
    }

    fn tell_clients(&mut self) {
        let (view, stored) = (&self.server.view, &self.stored.view);
        let (is_hasty, is_leader) = (self.has(Flaw::DoneWhenAppended), view.role == Role::Leader);
        let is_done = |command: &mut String| {
            stored.commands.contains(command)
                || (is_hasty && view.log.iter().any(|it| it.command.as_ref() == Some(command)))
        };
        self.host.done.extend(self.proposed.extract_if(.., is_done));
        let refuses = self.has(Flaw::RefusedWhenDeposed);
        let told = if refuses { &mut self.host.refused } else { &mut self.host.unknown };
        told.extend(self.proposed.extract_if(.., |_| !is_leader));
    }
}

impl Server for Embedded {
    fn input(&mut self, input: &Input, out: &mut Output) {
        let (former, mut own) = (Arc::clone(&self.server), Output::default());
        let before = &former.view;
        match input {
            Input::Restart { .. } => {
                *self = Embedded::new(self.id, self.flaw, self.stored.after(input, out));
                return;
            }
            _ if self.is_stopped => return,
            _ if self.holds && !self.has(Flaw::SendsBeforeWrite) => {
                self.waiting.get_or_insert_with(|| input.clone());
                return;
            }
            Input::Read { id } if self.has(Flaw::EndlessLease) && before.commit > 0 => {
                return out.answer_read(*id, before.applied);
            }
            Input::Read { id } if self.transferred_in == Some(before.term) => {
                return out.answer_read(*id, before.applied);
            }
            Input::Transfer { .. } if self.has(Flaw::LeaseDuringTransfer) => {
                self.transferred_in = (before.commit == before.last_index()).then_some(before.term);
            }
            Input::ElectionTimeout
                if self.has(Flaw::LearnersNeverCampaign) && self.is_learner() =>
            {
                self.elapsed = 0;
                return;
            }
            Input::Propose { command } => self.proposed.push(command.clone()),
            _ => {}
        }
        self.server = self.server.after(input, &mut own);
        let after = &self.server.view;
        let resets = match input {
            Input::Receive { from, message, .. } => {
                self.has(Flaw::AnyMessageResetsTimer)
                    || (after.leader == Some(*from) && !message.contains("re_vote"))
                    || (after.role, after.voted_for) != (before.role, before.voted_for)
            }
            other => matches!(other, Input::Heartbeat | Input::ElectionTimeout),
        };
        (self.elapsed, self.timeouts) =
            if resets { (0, self.timeouts + 1) } else { (self.elapsed, self.timeouts) };
        if self.has(Flaw::NoRepairWithoutCommand) && after.log.is_empty() {
            own.sent.retain(|it| !it.text.starts_with("snapshot"));
        }
        if self.holds {
            out.sent.append(&mut own.sent);
        } else {
            self.write(own, out);
        }
    }

    fn host_input(&mut self, input: &HostInput, out: &mut Output) {
        match input {
            HostInput::Hold { .. } => self.holds = true,
            HostInput::Finish { .. } | HostInput::Release => {
                self.holds = false;
                match self.waiting.take() {
                    Some(waiting) => self.input(&waiting, out),
                    None => self.write(Output::default(), out),
                }
                self.holds = *input != HostInput::Release;
            }
            HostInput::Wait { ms } => {
                let mut left = *ms;
                self.transferred_in = None;
                while left >= self.timer() && !self.is_stopped {
                    (left, self.elapsed) = (left - self.timer(), self.elapsed + self.timer());
                    self.fire(out);
                }
                self.elapsed += left;
            }
            _ => self.fails_next = true,
        }
    }

    fn host_output(&mut self) -> HostOutput {
        self.tell_clients();
        self.host.jobs.extend(
            (self.waiting.is_some() || (self.holds && self.is_dirty())).then(|| "write".to_owned()),
        );
        self.host.timer = Some(self.timer());
        std::mem::take(&mut self.host)
    }

    fn view(&self) -> View {
        let mut view = if self.is_stopped { &self.stored } else { &self.server }.view.clone();
        view.role = if self.is_stopped { Role::Stopped } else { view.role };
        if !self.has(Flaw::AppliesRetries) {
            view.commands = view.commands.into_iter().unique().collect();
        }
        view
    }
}
