//! The simulated cluster: the servers under test, their network and their clocks. It makes no random choices.
//!
//! Invariants:
//! - Every step goes through [`Cluster::take`], which runs the safety oracle on it and records it in `events`.
//! - Replaying `events` on a new cluster reproduces the servers' states, so every run can be saved as a script.
//! - A cluster holds the servers' input histories, not their processes. Cloning it is a cheap fork of the run.

mod capabilities;
mod conventions;
mod network;
pub(crate) mod playback;
mod step;
mod violations;

use std::sync::Arc;

use itertools::Itertools as _;
use raft_core::{Entry, Index, Membership, NodeId, ReadId};
use raft_driver::{
    Action, DriverError, HostInput, HostOutput, Input, Output, PropertySet, Role, RunStep, View,
};
use raft_view::history::Fact;
use raft_view::properties::Property;

use crate::breach::{Breach, Check};
use crate::cluster::network::Network;
use crate::cluster::step::{Taken, is_restart, panic};
use crate::cluster::violations::Violations;
use crate::fuzz_target::{Packet, Path, ProtocolError, Response, Tally, Target, Topology, place};
use crate::safety_oracle::clients::Clients;
use crate::safety_oracle::ghost_state::{GhostState, log};
use crate::safety_oracle::time::{Clocks, Jump};
use crate::safety_oracle::{self, Observation};
use crate::script::{Event, MessageRef, Script, StepFault, Trigger};

pub use capabilities::Feature;
pub(crate) use capabilities::{Capabilities, FeatureSet, MemberRole, Optional};
pub(crate) use conventions::Conventions;
pub use network::Disorder;
pub(crate) use network::{Delivery, Envelope};

/// The latest observed state of a server.
#[derive(Clone)]
struct Server {
    path: Path,
    view: Arc<View>,
    host: Arc<HostOutput>,
    /// The kinds of background job that the server delays until it is told to finish them.
    held: Vec<Arc<str>>,
    /// Whether an I/O error was injected since the server's last restart.
    has_failed: bool,
}

#[derive(Clone)]
pub(crate) struct Cluster {
    conventions: Conventions,
    pub(crate) topology: Topology,
    servers: Vec<Server>,
    pub(crate) network: Network,
    pub(crate) ghost: GhostState,
    pub(crate) clocks: Option<Clocks>,
    pub(crate) events: Vec<Event>,
    /// The pending reads (neither served nor refused), as pairs of server id and read id.
    pub(crate) open_reads: Vec<(u64, u64)>,
    /// The number of steps. An event with a crash or an I/O error counts as two.
    pub(crate) steps: usize,
    pub(crate) violations: Violations,
    /// Whether the run has ended, as after a safety violation or a panic, or because the oracle lost track of the logs.
    pub(crate) is_over: bool,
    /// Every step, with the server's state after it. Recorded only for a run that will be reported.
    pub(crate) trace: Option<Vec<RunStep>>,
    /// The replies to clients, each with the index of its step in `trace`.
    pub(crate) replies: Vec<(usize, String)>,
}

#[derive(Clone)]
pub(crate) enum Stimulus {
    Local(Arc<Input>),
    /// The message with this index in the network arrives.
    Arrival(usize),
    /// The RPC whose request has this index in the network fails.
    Failure(usize),
    Host(HostInput),
}

impl From<HostInput> for Stimulus {
    fn from(input: HostInput) -> Stimulus {
        Stimulus::Host(input)
    }
}

impl From<Input> for Stimulus {
    fn from(input: Input) -> Stimulus {
        Stimulus::Local(Arc::new(input))
    }
}

impl Cluster {
    pub(crate) fn start(
        target: &mut Target<'_>,
        topology: Topology,
        conventions: Conventions,
    ) -> Result<Cluster, DriverError> {
        let start = |id| {
            let path = Path::first_start(id, topology);
            let problem = match &*target.response(&path)? {
                Response::Done { view, sent, host, .. } if sent.is_empty() => {
                    let (view, host) = (Arc::clone(view), Arc::clone(host));
                    return Ok(Server { path, view, host, held: Vec::new(), has_failed: false });
                }
                Response::Done { .. } => "a server sends messages at its first start".to_owned(),
                Response::Panicked(text) => format!("a server panics at its first start: {text}"),
            };
            let advice = "start each server as an idle follower".to_owned();
            Err(DriverError { problem, request: None, advice, ..DriverError::default() })
        };
        let servers: Vec<_> = (1..=topology.servers).map(start).try_collect()?;
        let views = servers.iter().map(|server| Arc::clone(&server.view)).collect_vec();
        let mut ghost = safety_oracle::open(&views, topology.initial);
        ghost.clients = conventions.tells_outcomes.then(Clients::default);
        ghost.learners_campaign = conventions.learners_campaign;
        ghost.has_retries = conventions.has_retries;
        Ok(Cluster {
            conventions,
            topology,
            servers,
            network: Network { is_ordered: conventions.is_ordered, ..Network::default() },
            ghost,
            clocks: conventions.timing.map(Clocks::new),
            events: Vec::new(),
            open_reads: Vec::new(),
            steps: 0,
            violations: Violations::default(),
            is_over: false,
            trace: None,
            replies: Vec::new(),
        })
    }

    pub(crate) fn size(&self) -> u64 {
        self.topology.servers
    }

    pub(crate) fn ids(&self) -> std::ops::RangeInclusive<u64> {
        1..=self.size()
    }

    pub(crate) fn view(&self, server: u64) -> &Arc<View> {
        &self.servers[place(server)].view
    }

    pub(crate) fn host(&self, server: u64) -> &HostOutput {
        &self.servers[place(server)].host
    }

    pub(crate) fn held(&self, server: u64) -> &[Arc<str>] {
        &self.servers[place(server)].held
    }

    /// Returns the servers that have not stopped.
    pub(crate) fn up(&self) -> impl Iterator<Item = u64> + Clone {
        self.ids().filter(|id| self.view(*id).role != Role::Stopped)
    }

    pub(crate) fn leads(&self, server: u64) -> bool {
        self.view(server).role == Role::Leader
    }

    /// Returns the full log of a server, including the entries that its snapshot replaces.
    pub(crate) fn log(&self, server: u64) -> &[Entry] {
        log(&self.ghost.servers[place(server)])
    }

    /// Returns the latest configuration in the log of a server.
    pub(crate) fn members(&self, server: u64) -> &Membership {
        self.ghost.latest(self.log(server))
    }

    pub(crate) fn script(&self) -> Script {
        Script { topology: self.topology, events: self.events.clone() }
    }

    /// Returns the clock jump, if any, that has invalidated leases. Stale reads are then not reported.
    pub(crate) fn voids_lease(&self) -> Option<Jump> {
        self.clocks.as_ref()?.voids_lease()
    }

    pub(crate) fn count(&self, is_it: impl Fn(&Input) -> bool) -> usize {
        let triggers = self.events.iter().map(|event| &event.trigger);
        triggers.filter(|it| matches!(it, Trigger::Local(input) if is_it(input))).count()
    }

    /// Returns an unused read id, or `None` if a script has already used `u64::MAX`.
    pub(crate) fn next_read(&self) -> Option<u64> {
        self.events.iter().filter_map(Event::read).max().unwrap_or(0).checked_add(1)
    }

    /// Estimates the size of a clone, as the number of events, messages and committed entries.
    pub(crate) fn footprint(&self) -> usize {
        self.events.len() + self.network.envelopes.len() + self.ghost.history.common.decided.len()
    }

    /// Returns the network indexes of the requests for which a server awaits responses.
    pub(crate) fn calls(&self, server: u64) -> Vec<usize> {
        let envelope = |call: &raft_driver::Call| {
            self.network.between(server, call.to).rfind(|it| {
                matches!(&*self.network.packet(*it).arrival,
                    Input::Receive { message, answers: None, .. } if *message == call.message)
            })
        };
        self.view(server).calls.iter().filter_map(envelope).collect()
    }

    /// Returns whether the driver protocol and the fault model allow giving this stimulus to the server now.
    pub(crate) fn allows(&self, server: u64, stimulus: &Stimulus) -> bool {
        let view = self.view(server);
        let takes_requests = self.leads(server) || self.conventions.asks_any_server;
        let is_possible = match stimulus {
            Stimulus::Arrival(envelope) => {
                let is_repeated = self.network.envelopes[*envelope].delivery == Delivery::Arrived;
                self.network.packet(*envelope).reaches(view)
                    && !(is_repeated && self.conventions.never_repeats)
            }
            Stimulus::Failure(envelope) => self.calls(server).contains(envelope),
            Stimulus::Host(HostInput::Hold { kind }) => {
                !self.held(server).iter().any(|held| **held == **kind)
            }
            Stimulus::Host(HostInput::Finish { job }) => self.host(server).jobs.contains(job),
            Stimulus::Host(HostInput::Release) => !self.held(server).is_empty(),
            Stimulus::Host(HostInput::Wait { .. }) => self.clocks.is_some(),
            // An I/O error is injected as a `StepFault`, never as a step of its own.
            Stimulus::Host(_) => false,
            Stimulus::Local(input) => match **input {
                Input::Restart { writes } => {
                    return writes.is_none() && !self.is_over && !self.conventions.never_crashes;
                }
                Input::Snapshot => view.applied > view.snapshot.index,
                Input::Disconnect { peer } => self.conventions.is_ordered && peer != server,
                Input::Transfer { to } => takes_requests && to != server,
                Input::Propose { .. } | Input::Read { .. } | Input::ChangeMembers { .. } => {
                    takes_requests
                }
                Input::ElectionTimeout | Input::LeaderSilent => !self.leads(server),
                _ => self.leads(server),
            },
        };
        is_possible && view.role != Role::Stopped && !self.is_over
    }

    /// Executes an [allowed](Cluster::allows) step, and returns the server's fault-free response. `fault` sees that response
    /// and may choose a crash or an I/O error to inject. The choice is ignored if the step has no such write or operation.
    pub(crate) fn take(
        &mut self,
        target: &mut Target<'_>,
        server: u64,
        stimulus: Stimulus,
        fault: impl FnOnce(&Response) -> Option<StepFault>,
    ) -> Result<Arc<Response>, DriverError> {
        let is_idle = match &stimulus {
            Stimulus::Arrival(envelope) => self.network.envelopes[*envelope].is_of_pre_candidate,
            other => matches!(other, Stimulus::Host(HostInput::Wait { .. })),
        };
        let (input, packet, trigger) = self.begin(server, stimulus);
        let before = self.servers[place(server)].clone();
        let path = before.path.then(&input);
        let response = target.response(&path)?;
        let fault = fault(&response).filter(|it| self.is_applicable(it, &input, &response));
        self.events.push(Event { server, trigger, fault: fault.clone() });
        let taken = Taken { packet: packet.as_deref(), ..Taken::new(&input, &path) };
        match fault {
            None => self.enter_whole(&taken, &response, &mut target.tally)?,
            Some(StepFault::Crash(writes)) => {
                self.enter(&Taken { crash_after: Some(writes), ..taken }, &response);
                if !self.is_over {
                    let input = Arc::new(Input::Restart { writes: Some(writes) });
                    let path = path.then(&input);
                    let restart = target.response(&path)?;
                    self.enter_whole(&Taken::new(&input, &path), &restart, &mut target.tally)?;
                }
            }
            Some(StepFault::Error(operation)) => {
                let error = Arc::new(HostInput::Error { operation }.into());
                let path = before.path.then(&error).then(&input);
                let failure = target.response(&path)?;
                self.steps += 1;
                self.add_to_trace(&Taken::new(&error, &path), None, &[]);
                let taken = Taken { path: &path, intended: Some(&response), ..taken };
                self.enter_whole(&taken, &failure, &mut target.tally)?;
            }
        }
        self.judge_timer(server, &before.view, &response, is_idle);
        Ok(response)
    }

    fn is_applicable(&self, fault: &StepFault, input: &Input, response: &Response) -> bool {
        let Response::Done { output, host, .. } = response else { return false };
        match fault {
            StepFault::Crash(writes) => {
                *writes < output.writes && !is_restart(input) && !self.conventions.never_crashes
            }
            StepFault::Error(operation) => host.fallible.contains(operation),
        }
    }

    /// Checks that a server's election is not overdue. `is_idle` means the step was a wait or a pre-candidate's message.
    fn judge_timer(&mut self, server: u64, before: &View, response: &Response, is_idle: bool) {
        let (Some(mut clocks), Response::Done { sent, .. }) = (self.clocks, response) else {
            return;
        };
        let Server { view, held, has_failed, .. } = &self.servers[place(server)];
        let signature = |it: &View| (it.role, it.term, it.voted_for, it.last_index(), it.commit);
        // Some Rafts campaign only if their disk works and all membership changes are applied, so require it only then.
        let (ghost, known) = (&self.ghost, Index(view.commit.min(view.applied)));
        let members = ghost.from(self.log(server), known).exactly_one();
        let is_bound = members.is_ok_and(|it| it.is_voter(NodeId(server)))
            && !ghost.members_are_hidden
            && (view.role, held.is_empty(), *has_failed) == (Role::Follower, true, false);
        let speaks_up = clocks.waited(server) > 0 && !sent.is_empty();
        let is_idle = is_idle && is_bound && !speaks_up && signature(before) == signature(view);
        let judged = clocks.timer_runs_out(server, is_idle && !self.is_over);
        self.clocks = Some(clocks);
        judged.unwrap_or_else(|breach| self.note(breach));
    }

    /// Updates the network for a stimulus. Returns the server's input, the packet if any, and the trigger to record.
    fn begin(
        &mut self,
        server: u64,
        stimulus: Stimulus,
    ) -> (Arc<Input>, Option<Arc<Packet>>, Trigger) {
        let local =
            |input: &Arc<Input>| (Arc::clone(input), None, Trigger::Local(Arc::clone(input)));
        let (input, packet, trigger) = match stimulus {
            Stimulus::Local(input) => local(&input),
            Stimulus::Host(input) => (Arc::new(input.clone().into()), None, Trigger::Host(input)),
            Stimulus::Arrival(envelope) if self.network.packet(envelope).is_reset() => {
                local(&self.network.packet(envelope).arrival)
            }
            Stimulus::Arrival(envelope) => {
                self.network.arrive(envelope);
                let packet = Arc::clone(self.network.packet(envelope));
                let trigger = Trigger::Arrival(self.mention(envelope, packet.from));
                (Arc::clone(&packet.arrival), Some(packet), trigger)
            }
            Stimulus::Failure(envelope) => {
                let packet = Arc::clone(self.network.packet(envelope));
                let message = packet.sent().map_or_default(|sent| sent.message);
                let trigger = Trigger::Failure(self.mention(envelope, packet.to));
                (Arc::new(Input::Fail { to: packet.to, message }), Some(packet), trigger)
            }
        };
        if let Input::Disconnect { peer } = *input {
            self.network.break_connection(server, peer);
        }
        self.record(server, &input, &trigger);
        (input, packet, trigger)
    }

    /// Records the effect of an input on the client history, the clocks and the delayed jobs.
    fn record(&mut self, server: u64, input: &Input, trigger: &Trigger) {
        match (input, &mut self.ghost.clients) {
            (Input::Read { id }, _) => {
                self.ghost.history.common.record(&Fact::ReadBegan(ReadId(*id)));
                self.open_reads.push((server, *id));
            }
            (Input::Propose { command }, Some(clients)) => clients.propose(command),
            _ => {}
        }
        if let Some(mut clocks) = self.clocks {
            match trigger {
                Trigger::Host(HostInput::Wait { ms }) => clocks.wait(server, *ms),
                _ => clocks.end_interval(self.steps + 1, input, self.up()),
            }
            self.clocks = Some(clocks);
        }
        let held = &mut self.servers[place(server)].held;
        match trigger {
            Trigger::Host(HostInput::Hold { kind }) => held.push(kind.as_str().into()),
            Trigger::Host(HostInput::Release) => held.clear(),
            _ => {}
        }
    }

    fn mention(&self, envelope: usize, peer: u64) -> MessageRef {
        let packet = self.network.packet(envelope);
        // `number` only tells apart messages with the same text in a printed script, so runs without a trace skip it.
        let number = self.trace.as_ref().and_then(|_| {
            let beside =
                self.network.between(packet.from, packet.to).map(|it| self.network.packet(it));
            let alike = beside.filter(|it| it.matches_ignoring_spaces(&packet.words));
            let alike = alike.map(|it| &it.arrival).unique().collect_vec();
            alike.iter().position(|it| **it == packet.arrival).filter(|_| alike.len() > 1)
        });
        let (words, exactly) = (Arc::clone(&packet.words), Some(Arc::clone(&packet.arrival)));
        MessageRef { peer, words, number: number.map(|place| place + 1), exactly }
    }

    /// Records a step that no crash interrupts, so its replies reach the clients.
    fn enter_whole(
        &mut self,
        taken: &Taken<'_>,
        response: &Response,
        tally: &mut Tally,
    ) -> Result<(), DriverError> {
        self.enter(taken, response);
        let Response::Done { view, output, host, .. } = response else { return Ok(()) };
        if view.role == Role::Stopped {
            return Ok(());
        }
        self.match_requests(taken.server, output, host).map_err(|misuse| misuse.at(taken.path))?;
        let served = output.reads.iter().map(|read| &read.id);
        self.open_reads.retain(|(_, id)| !served.clone().chain(&output.refused_reads).contains(id));
        tally.count(output, host, self.voids_lease().is_none());
        if self.trace.is_some() {
            self.replies.extend(response.replies().map(|text| (self.steps - 1, text)));
        }
        Ok(())
    }

    /// Rejects a response that delays a job, answers a read or reports a command's outcome when no input requested it.
    fn match_requests(
        &mut self,
        server: u64,
        output: &Output,
        host: &HostOutput,
    ) -> Result<(), ProtocolError> {
        if let Some(job) = host.jobs.first().filter(|_| self.held(server).is_empty()) {
            return Err(ProtocolError::JobNotHeld(job.clone()));
        }
        let was_asked = |id| self.events.iter().any(|event| event.read() == Some(id));
        if let Some(read) = output.reads.iter().find(|read| !was_asked(read.id)) {
            return Err(ProtocolError::ReadNotAsked(read.id));
        }
        // If the network duplicates a forwarded request, the server cannot tell, and may answer both copies.
        let may_repeat = self.conventions.asks_any_server && self.network.disorder.repeats;
        for command in [&host.done, &host.refused, &host.unknown].into_iter().flatten() {
            let clients = self.ghost.clients.as_mut().ok_or(ProtocolError::OutcomesNotOffered)?;
            clients.end(command, may_repeat)?;
        }
        Ok(())
    }

    /// Records a step: sends its messages, and runs the safety oracle.
    fn enter(&mut self, taken: &Taken<'_>, response: &Response) {
        let Taken { server, input, crash_after, intended, .. } = *taken;
        self.steps += 1;
        let (view, sent, output, host) = match response {
            Response::Done { view, sent, output, host } => (view, sent, output, host),
            Response::Panicked(text) => {
                self.add_to_trace(taken, None, &[]);
                // Panicking at an injected I/O error is legitimate, but the run cannot continue without the server.
                if intended.is_none() {
                    self.note(panic(server, text));
                }
                self.is_over = true;
                return;
            }
        };
        let was_sent =
            |packet: &&Arc<Packet>| crash_after.is_none_or(|done| packet.after_writes <= done);
        let sent = sent.iter().filter(was_sent).collect_vec();
        if is_restart(input) {
            self.network.crash(server, self.size());
        }
        let asks_for_pre_votes = view.role == Role::PreCandidate && !self.leads(server);
        for packet in &sent {
            self.network.send(packet, asks_for_pre_votes);
        }
        self.add_to_trace(taken, Some(view), &sent);
        self.ghost.members_are_hidden |= self.conventions.hides_members
            && matches!(**input, Input::ChangeMembers { .. })
            && (view != self.view(server)
                || !sent.is_empty()
                || (view.log.is_empty() && view.commit == 0));
        let shows_disk =
            view.term > 0 && (view.last_index() > 0 || self.view(server).last_index() == 0);
        if let Some(intended) = intended.filter(|_| view.role == Role::Stopped) {
            // Stopping at an I/O error is equivalent to a crash in the middle of the intended step.
            self.judge(taken, intended, &sent, true);
        } else if view.role != Role::Stopped || (!sent.is_empty() && shows_disk) {
            self.judge(taken, response, &sent, crash_after.is_some() || view.role == Role::Stopped);
        } else {
            // The stopped server reports no state, so the oracle cannot check the votes or acknowledgements it just sent.
            self.is_over |= !sent.is_empty();
            self.ghost.has_stopped[place(server)] = true;
        }
        let own = &mut self.servers[place(server)];
        (own.path, own.view, own.host) = (taken.path.clone(), Arc::clone(view), Arc::clone(host));
        own.has_failed = intended.is_some() || (own.has_failed && !is_restart(input));
        own.held.retain(|_| !is_restart(input));
        if let Some(broken) = output.broken.as_ref().filter(|_| crash_after.is_none()) {
            let breach = match &broken.check {
                Some(name) => Breach::new(Check::Own(name.clone()), broken.text.clone()),
                None => Breach::new(broken.property, broken.text.clone()),
            };
            self.violations.record_later(&breach, self.steps);
            self.note(breach);
        }
    }

    /// Runs the safety oracle on a step. `emitted` holds the messages that were sent before any crash.
    fn judge(
        &mut self,
        taken: &Taken<'_>,
        response: &Response,
        emitted: &[&Arc<Packet>],
        is_torn: bool,
    ) {
        let Response::Done { view, output, host, .. } = response else { return };
        let Taken { server, input, packet, intended, .. } = *taken;
        let shown = Observation {
            server,
            view,
            output,
            host,
            restarts: is_restart(input),
            fails: intended.is_some(),
            is_mute: emitted.is_empty(),
            is_torn,
            sender: packet.map(|it| it.from).filter(|from| *from != server),
            is_in_order: !self.network.disorder.is_needed(),
            vote: taken.vote(self.view(server), response, emitted),
        };
        let mut verdict = safety_oracle::judge(&mut self.ghost, &shown);
        if self.voids_lease().is_some() {
            verdict.breaches.retain(|breach| breach.check != Property::Reads.into());
        }
        self.violations.of_last_step = verdict.breaches.first().map(|breach| breach.check.clone());
        for breach in verdict.breaches.iter().chain(&verdict.further) {
            self.violations.record_later(breach, self.steps);
        }
        verdict.breaches.into_iter().for_each(|breach| self.note(breach));
        self.is_over |= verdict.is_blind;
    }

    fn note(&mut self, breach: Breach) {
        self.is_over |= self.violations.record(Breach { step: self.steps, ..breach }, self.is_over);
    }

    /// Appends a step to the trace, if one is recorded. `view` is `None` after a panic.
    fn add_to_trace(&mut self, taken: &Taken<'_>, view: Option<&Arc<View>>, sent: &[&Arc<Packet>]) {
        let Some(trace) = &mut self.trace else { return };
        let after = View::clone(view.unwrap_or(&self.servers[place(taken.server)].view));
        trace.push(RunStep {
            action: Action { server: taken.server, input: Input::clone(taken.input) },
            message: taken.packet.and_then(Packet::sent),
            sent: sent.iter().filter_map(|packet| packet.sent()).collect(),
            restarted: after.clone(),
            after,
            broken: PropertySet::default(),
            detail: None,
        });
    }
}
