//! A cluster of real servers in a run. It is cheap to copy, so a run can go on from it in many ways.

pub(crate) mod capabilities;
pub(crate) mod conventions;
pub(crate) mod network;
pub(crate) mod playback;
pub(crate) mod step;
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
use crate::cluster::conventions::Conventions;
use crate::cluster::network::{Fate, Network};
use crate::cluster::step::{Taken, is_restart, panic};
use crate::cluster::violations::Violations;
use crate::safety_oracle::clients::Clients;
use crate::safety_oracle::ledger::{Ledger, log};
use crate::safety_oracle::time::{Clocks, Jump};
use crate::safety_oracle::{self, Shown};
use crate::script::{Event, Mention, Mishap, Script, Trigger};
use crate::target::Hosts;
use crate::target::packet::Packet;
use crate::target::path::{Path, Roster, place};
use crate::target::protocol::Misuse;
use crate::target::response::Reaction;
use crate::target::tally::Tally;

/// A server as the run has seen it last.
#[derive(Clone)]
struct Server {
    path: Path,
    view: Arc<View>,
    host: Arc<HostOutput>,
    /// The kinds of the jobs that it holds.
    held: Vec<Arc<str>>,
    /// Whether it has had an error since it started.
    has_failed: bool,
}

#[derive(Clone)]
pub(crate) struct Cluster {
    conventions: Conventions,
    pub(crate) roster: Roster,
    servers: Vec<Server>,
    pub(crate) network: Network,
    pub(crate) ledger: Ledger,
    pub(crate) clocks: Option<Clocks>,
    pub(crate) events: Vec<Event>,
    /// The reads that were neither served nor refused: the server that was asked, and the id.
    pub(crate) open_reads: Vec<(u64, u64)>,
    /// The number of steps. An event with a mishap in it is two.
    pub(crate) steps: usize,
    pub(crate) violations: Violations,
    /// Whether no step can follow: after damage or a panic, or where the judge cannot see.
    pub(crate) is_over: bool,
    /// All steps with their views, if they are wanted.
    pub(crate) story: Option<Vec<RunStep>>,
    /// What clients were told in the story, each with its step from 0 on.
    pub(crate) replies: Vec<(usize, String)>,
}

/// What happens to a server.
#[derive(Clone)]
pub(crate) enum Stimulus {
    Local(Arc<Input>),
    /// This letter arrives.
    Arrival(usize),
    /// The call with this letter fails.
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
        hosts: &mut Hosts<'_>,
        roster: Roster,
        conventions: Conventions,
    ) -> Result<Cluster, DriverError> {
        let start = |id| {
            let path = Path::first_start(id, roster);
            let problem = match &*hosts.reaction(&path)? {
                Reaction::Done { view, sent, host, .. } if sent.is_empty() => {
                    let (view, host) = (Arc::clone(view), Arc::clone(host));
                    return Ok(Server { path, view, host, held: Vec::new(), has_failed: false });
                }
                Reaction::Done { .. } => "a server sends messages at its first start".to_owned(),
                Reaction::Panicked(text) => format!("a server panics at its first start: {text}"),
            };
            let advice = "start each server as an idle follower".to_owned();
            Err(DriverError { problem, request: None, advice })
        };
        let servers: Vec<_> = (1..=roster.servers).map(start).try_collect()?;
        let views = servers.iter().map(|server| Arc::clone(&server.view)).collect_vec();
        let mut ledger = safety_oracle::open(&views, roster.founders);
        ledger.clients = conventions.tells_outcomes.then(Clients::default);
        ledger.learners_campaign = conventions.learners_campaign;
        ledger.has_retries = conventions.has_retries;
        Ok(Cluster {
            conventions,
            roster,
            servers,
            network: Network { is_ordered: conventions.is_ordered, ..Network::default() },
            ledger,
            clocks: conventions.timing.map(Clocks::new),
            events: Vec::new(),
            open_reads: Vec::new(),
            steps: 0,
            violations: Violations::default(),
            is_over: false,
            story: None,
            replies: Vec::new(),
        })
    }

    pub(crate) fn size(&self) -> u64 {
        self.roster.servers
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

    /// Returns the kinds of the jobs that a server holds.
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
        log(&self.ledger.servers[place(server)])
    }

    /// Returns the latest configuration in the log of a server.
    pub(crate) fn members(&self, server: u64) -> &Membership {
        self.ledger.latest(self.log(server))
    }

    pub(crate) fn script(&self) -> Script {
        Script { roster: self.roster, events: self.events.clone() }
    }

    /// Returns the reason why stale reads do not count any more, if there is one.
    pub(crate) fn voids_lease(&self) -> Option<Jump> {
        self.clocks.as_ref()?.voids_lease()
    }

    /// Returns the number of events whose input is of some kind.
    pub(crate) fn count(&self, is_it: impl Fn(&Input) -> bool) -> usize {
        self.events
            .iter()
            .filter(|it| matches!(&it.trigger, Trigger::Local(input) if is_it(input)))
            .count()
    }

    /// Returns the id for a new read, unless a script has used the last one.
    pub(crate) fn next_read(&self) -> Option<u64> {
        self.events.iter().filter_map(Event::read).max().unwrap_or(0).checked_add(1)
    }

    /// Returns the number of things that a copy of it holds.
    pub(crate) fn bulk(&self) -> usize {
        self.events.len() + self.network.letters.len() + self.ledger.history.common.decided.len()
    }

    /// Returns the letters with the requests of a server's open calls.
    pub(crate) fn calls(&self, server: u64) -> Vec<usize> {
        let letter = |call: &raft_driver::Call| {
            self.network.between(server, call.to).rfind(|it| {
                matches!(&*self.network.packet(*it).arrival,
                    Input::Receive { message, answers: None, .. } if *message == call.message)
            })
        };
        self.view(server).calls.iter().filter_map(letter).collect()
    }

    /// Returns whether the protocol allows a stimulus now.
    pub(crate) fn allows(&self, server: u64, stimulus: &Stimulus) -> bool {
        let view = self.view(server);
        let takes_requests = self.leads(server) || self.conventions.asks_any_server;
        let is_possible = match stimulus {
            Stimulus::Arrival(letter) => {
                let is_repeated = self.network.letters[*letter].fate == Fate::Arrived;
                self.network.packet(*letter).reaches(view)
                    && !(is_repeated && self.conventions.never_repeats)
            }
            Stimulus::Failure(letter) => self.calls(server).contains(letter),
            Stimulus::Host(HostInput::Hold { kind }) => {
                !self.held(server).iter().any(|held| **held == **kind)
            }
            Stimulus::Host(HostInput::Finish { job }) => self.host(server).jobs.contains(job),
            Stimulus::Host(HostInput::Release) => !self.held(server).is_empty(),
            Stimulus::Host(HostInput::Wait { .. }) => self.clocks.is_some(),
            // An error is the mishap of another step.
            Stimulus::Host(_) => false,
            Stimulus::Local(input) => match **input {
                Input::Restart { writes } => {
                    return writes.is_none() && !self.is_over && !self.conventions.never_crashes;
                }
                Input::Snapshot => view.applied > view.snapshot.index,
                Input::Fail { to, .. } => self.conventions.is_ordered && to != server,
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

    /// Takes a step that is [allowed](Cluster::allows). `mishap` sees what the server would do, which is returned, and says
    /// what goes wrong instead. That counts only if the step has such a write or such an operation.
    pub(crate) fn take(
        &mut self,
        hosts: &mut Hosts<'_>,
        server: u64,
        stimulus: Stimulus,
        mishap: impl FnOnce(&Reaction) -> Option<Mishap>,
    ) -> Result<Arc<Reaction>, DriverError> {
        let is_idle = match &stimulus {
            Stimulus::Arrival(letter) => self.network.letters[*letter].is_of_pre_candidate,
            other => matches!(other, Stimulus::Host(HostInput::Wait { .. })),
        };
        let (input, packet, trigger) = self.begin(server, stimulus);
        let before = self.servers[place(server)].clone();
        let path = before.path.then(&input);
        let reaction = hosts.reaction(&path)?;
        let mishap = mishap(&reaction).filter(|it| self.may_befall(it, &input, &reaction));
        self.events.push(Event { server, trigger, mishap: mishap.clone() });
        let taken = Taken { packet: packet.as_deref(), ..Taken::new(&input, &path) };
        match mishap {
            None => self.enter_whole(&taken, &reaction, &mut hosts.tally)?,
            Some(Mishap::Crash(writes)) => {
                self.enter(&Taken { crash_after: Some(writes), ..taken }, &reaction);
                if !self.is_over {
                    let input = Arc::new(Input::Restart { writes: Some(writes) });
                    let path = path.then(&input);
                    let restart = hosts.reaction(&path)?;
                    self.enter_whole(&Taken::new(&input, &path), &restart, &mut hosts.tally)?;
                }
            }
            Some(Mishap::Error(operation)) => {
                let error = Arc::new(HostInput::Error { operation }.into());
                let path = before.path.then(&error).then(&input);
                let failure = hosts.reaction(&path)?;
                self.steps += 1;
                self.tell(&Taken::new(&error, &path), None, &[]);
                let taken = Taken { path: &path, meant: Some(&reaction), ..taken };
                self.enter_whole(&taken, &failure, &mut hosts.tally)?;
            }
        }
        self.judge_timer(server, &before.view, &reaction, is_idle);
        Ok(reaction)
    }

    fn may_befall(&self, mishap: &Mishap, input: &Input, reaction: &Reaction) -> bool {
        let Reaction::Done { output, host, .. } = reaction else { return false };
        match mishap {
            Mishap::Crash(writes) => {
                *writes < output.writes && !is_restart(input) && !self.conventions.never_crashes
            }
            Mishap::Error(operation) => host.fallible.contains(operation),
        }
    }

    /// Judges the election timer of a server after a step. `is_idle` if it has only waited, or heard a pre-candidate.
    fn judge_timer(&mut self, server: u64, before: &View, reaction: &Reaction, is_idle: bool) {
        let (Some(mut clocks), Reaction::Done { sent, .. }) = (self.clocks, reaction) else {
            return;
        };
        let Server { view, held, has_failed, .. } = &self.servers[place(server)];
        let outline = |it: &View| (it.role, it.term, it.voted_for, it.last_index(), it.commit);
        // Some Rafts campaign only with a sound disk, and with all changes of the members applied.
        let (ledger, known) = (&self.ledger, Index(view.commit.min(view.applied)));
        let members = ledger.from(self.log(server), known).exactly_one();
        let is_bound = members.is_ok_and(|it| it.is_voter(NodeId(server)))
            && !ledger.members_are_hidden
            && (view.role, held.is_empty(), *has_failed) == (Role::Follower, true, false);
        let speaks_up = clocks.waited(server) > 0 && !sent.is_empty();
        let is_idle = is_idle && is_bound && !speaks_up && outline(before) == outline(view);
        let judged = clocks.timer_runs_out(server, is_idle && !self.is_over);
        self.clocks = Some(clocks);
        judged.unwrap_or_else(|breach| self.note(breach));
    }

    /// Does to the network what comes before the server acts. Returns the input, its message, and its name in a script.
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
            Stimulus::Arrival(letter) if self.network.packet(letter).is_break() => {
                local(&self.network.packet(letter).arrival)
            }
            Stimulus::Arrival(letter) => {
                self.network.arrive(letter);
                let packet = Arc::clone(self.network.packet(letter));
                let trigger = Trigger::Arrival(self.mention(letter, packet.from));
                (Arc::clone(&packet.arrival), Some(packet), trigger)
            }
            Stimulus::Failure(letter) => {
                let packet = Arc::clone(self.network.packet(letter));
                let message = packet.sent().map(|sent| sent.message).unwrap_or_default();
                let trigger = Trigger::Failure(self.mention(letter, packet.to));
                (Arc::new(Input::Fail { to: packet.to, message }), Some(packet), trigger)
            }
        };
        if let Some(peer) = input.breaks_connection_to() {
            self.network.break_connection(server, peer);
        }
        self.record(server, &input, &trigger);
        (input, packet, trigger)
    }

    /// Records what an input does to the clients, the clocks and the holds.
    fn record(&mut self, server: u64, input: &Input, trigger: &Trigger) {
        match (input, &mut self.ledger.clients) {
            (Input::Read { id }, _) => {
                self.ledger.history.common.record(&Fact::ReadBegan(ReadId(*id)));
                self.open_reads.push((server, *id));
            }
            (Input::Propose { command }, Some(clients)) => clients.propose(command),
            _ => {}
        }
        if let Some(mut clocks) = self.clocks {
            match trigger {
                Trigger::Host(HostInput::Wait { ms }) => clocks.wait(server, *ms),
                _ => clocks.end_passage(self.steps + 1, input, self.up()),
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

    fn mention(&self, letter: usize, peer: u64) -> Mention {
        let packet = self.network.packet(letter);
        // Only a run that is told is written as a text.
        let number = self.story.as_ref().and_then(|_| {
            let beside =
                self.network.between(packet.from, packet.to).map(|it| self.network.packet(it));
            let alike = beside
                .filter(|it| it.has_letters_of(&packet.words))
                .map(|it| &it.arrival)
                .unique()
                .collect_vec();
            alike.iter().position(|it| **it == packet.arrival).filter(|_| alike.len() > 1)
        });
        let (words, exactly) = (Arc::clone(&packet.words), Some(Arc::clone(&packet.arrival)));
        Mention { peer, words, number: number.map(|place| place + 1), exactly }
    }

    /// Enters a step that no crash cuts off, so that its replies reach the clients.
    fn enter_whole(
        &mut self,
        taken: &Taken<'_>,
        reaction: &Reaction,
        tally: &mut Tally,
    ) -> Result<(), DriverError> {
        self.enter(taken, reaction);
        let Reaction::Done { view, output, host, .. } = reaction else { return Ok(()) };
        if view.role == Role::Stopped {
            return Ok(());
        }
        self.match_requests(taken.server, output, host).map_err(|misuse| misuse.at(taken.path))?;
        let served = output.reads.iter().map(|read| &read.id);
        self.open_reads.retain(|(_, id)| !served.clone().chain(&output.refused_reads).contains(id));
        tally.count(output, host, self.voids_lease().is_none());
        if self.story.is_some() {
            self.replies.extend(reaction.replies().map(|text| (self.steps - 1, text)));
        }
        Ok(())
    }

    /// Checks that each job, read and outcome of an answer was asked for.
    fn match_requests(
        &mut self,
        server: u64,
        output: &Output,
        host: &HostOutput,
    ) -> Result<(), Misuse> {
        if let Some(job) = host.jobs.first().filter(|_| self.held(server).is_empty()) {
            return Err(Misuse::JobNotHeld(job.clone()));
        }
        let was_asked = |id| self.events.iter().any(|event| event.read() == Some(id));
        if let Some(read) = output.reads.iter().find(|read| !was_asked(read.id)) {
            return Err(Misuse::ReadNotAsked(read.id));
        }
        // A server cannot tell a forwarded request from the network's copy of it.
        let may_repeat = self.conventions.asks_any_server && self.network.disorder.repeats;
        for command in [&host.done, &host.refused, &host.unknown].into_iter().flatten() {
            let clients = self.ledger.clients.as_mut().ok_or(Misuse::OutcomesNotOffered)?;
            clients.end(command, may_repeat)?;
        }
        Ok(())
    }

    /// Enters a step into the run: its messages into the network, and what it breaks into the breaches.
    fn enter(&mut self, taken: &Taken<'_>, reaction: &Reaction) {
        let Taken { server, input, crash_after, meant, .. } = *taken;
        self.steps += 1;
        let (view, sent, output, host) = match reaction {
            Reaction::Done { view, sent, output, host } => (view, sent, output, host),
            Reaction::Panicked(text) => {
                self.tell(taken, None, &[]);
                // To panic is a way to stop at an error. No server is left to go on with.
                if meant.is_none() {
                    self.note(panic(server, text));
                }
                self.is_over = true;
                return;
            }
        };
        let has_left =
            |packet: &&Arc<Packet>| crash_after.is_none_or(|done| packet.after_writes <= done);
        let sent = sent.iter().filter(has_left).collect_vec();
        if is_restart(input) {
            self.network.crash(server, self.size());
        }
        let asks_for_pre_votes = view.role == Role::PreCandidate && !self.leads(server);
        for packet in &sent {
            self.network.send(packet, asks_for_pre_votes);
        }
        self.tell(taken, Some(view), &sent);
        self.ledger.members_are_hidden |= self.conventions.hides_members
            && matches!(**input, Input::ChangeMembers { .. })
            && (view != self.view(server)
                || !sent.is_empty()
                || (view.log.is_empty() && view.commit == 0));
        let shows_disk =
            view.term > 0 && (view.last_index() > 0 || self.view(server).last_index() == 0);
        if let Some(meant) = meant.filter(|_| view.role == Role::Stopped) {
            // A stop at an error is a crash in the middle of what the server meant to do.
            self.judge(taken, meant, &sent, true);
        } else if view.role != Role::Stopped || (!sent.is_empty() && shows_disk) {
            self.judge(taken, reaction, &sent, crash_after.is_some() || view.role == Role::Stopped);
        } else {
            // Nothing shows what the last messages of this server stand for.
            self.is_over |= !sent.is_empty();
            self.ledger.has_stopped[place(server)] = true;
        }
        let own = &mut self.servers[place(server)];
        (own.path, own.view, own.host) = (taken.path.clone(), Arc::clone(view), Arc::clone(host));
        own.has_failed = meant.is_some() || (own.has_failed && !is_restart(input));
        own.held.retain(|_| !is_restart(input));
        if let Some(broken) = output.broken.as_ref().filter(|_| crash_after.is_none()) {
            let breach = match broken.check() {
                Some((name, text)) => Breach::new(Check::Own(name.to_owned()), text.to_owned()),
                None => Breach::new(broken.property, broken.text.clone()),
            };
            self.violations.record_later(&breach, self.steps);
            self.note(breach);
        }
    }

    /// Judges a step from which these messages have left.
    fn judge(
        &mut self,
        taken: &Taken<'_>,
        reaction: &Reaction,
        left: &[&Arc<Packet>],
        is_torn: bool,
    ) {
        let Reaction::Done { view, output, host, .. } = reaction else { return };
        let Taken { server, input, packet, meant, .. } = *taken;
        let shown = Shown {
            server,
            view,
            output,
            host,
            restarts: is_restart(input),
            fails: meant.is_some(),
            is_mute: left.is_empty(),
            is_torn,
            sender: packet.map(|it| it.from).filter(|from| *from != server),
            is_in_order: !self.network.disorder.is_needed(),
            vote: taken.vote(self.view(server), reaction, left),
        };
        let mut judgement = safety_oracle::judge(&mut self.ledger, &shown);
        if self.voids_lease().is_some() {
            judgement.breaches.retain(|breach| breach.check != Property::Reads.into());
        }
        self.violations.of_last_step =
            judgement.breaches.first().map(|breach| breach.check.clone());
        for breach in judgement.breaches.iter().chain(&judgement.further) {
            self.violations.record_later(breach, self.steps);
        }
        judgement.breaches.into_iter().for_each(|breach| self.note(breach));
        self.is_over |= judgement.is_blind;
    }

    fn note(&mut self, breach: Breach) {
        self.is_over |= self.violations.record(Breach { step: self.steps, ..breach }, self.is_over);
    }

    /// Adds a step to the story, if one is told. A server that panics has no new view.
    fn tell(&mut self, taken: &Taken<'_>, view: Option<&Arc<View>>, sent: &[&Arc<Packet>]) {
        let Some(story) = &mut self.story else { return };
        let after = View::clone(view.unwrap_or(&self.servers[place(taken.server)].view));
        story.push(RunStep {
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
