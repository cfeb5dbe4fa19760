//! A cluster of real servers in a run. It is cheap to copy, so a run can go on from it in many ways.

use std::sync::Arc;

use itertools::Itertools as _;
use raft_core::{Membership, NodeId, ReadId};
use raft_driver::{Action, DriverError, Input, Output, PropertySet, Role, RunStep, View};
use raft_view::history::Fact;
use raft_view::properties::Property;

use crate::check::{Breach, Check, Harm};
use crate::hosts::{Hosts, Path, Reaction, place};
use crate::judge::ledger::{Ledger, log};
use crate::judge::{self, Shown};
use crate::network::{Fate, Network, Packet};
use crate::script::{Event, Mention, Script, Trigger};

/// What all clusters of a hunt have in common.
#[derive(Clone, Copy, Debug, Default)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub(crate) struct Conventions {
    pub(crate) is_ordered: bool,
    pub(crate) never_crashes: bool,
    pub(crate) never_repeats: bool,
    /// Whether a change of the members may have an effect that no entry shows.
    pub(crate) hides_members: bool,
}

#[derive(Clone)]
pub(crate) struct Cluster {
    conventions: Conventions,
    servers: Vec<(Path, Arc<View>)>,
    pub(crate) network: Network,
    pub(crate) ledger: Ledger,
    pub(crate) events: Vec<Event>,
    /// The number of steps. An event with a crash in it is two.
    pub(crate) steps: usize,
    /// What the run has broken, in its order: each slip once, the first obligation, and what has ended the run.
    pub(crate) breaches: Vec<Arc<Breach>>,
    /// The other obligations that were broken in steps after the first one, each once.
    pub(crate) later_breaches: Vec<Arc<Breach>>,
    /// The check that the last step has broken, even if it is not the first.
    pub(crate) last_fault: Option<Check>,
    /// Whether no step can follow: after damage or a panic, or where the judge cannot see.
    pub(crate) is_over: bool,
    /// All steps with their views, if they are wanted.
    pub(crate) story: Option<Vec<RunStep>>,
}

/// What happens to a server.
#[derive(Clone)]
pub(crate) enum Stimulus {
    Local(Arc<Input>),
    /// This letter arrives.
    Arrival(usize),
    /// The call with this letter fails.
    Failure(usize),
}

impl From<Input> for Stimulus {
    fn from(input: Input) -> Stimulus {
        Stimulus::Local(Arc::new(input))
    }
}

impl Cluster {
    pub(crate) fn start(
        hosts: &mut Hosts<'_>,
        size: u64,
        conventions: Conventions,
    ) -> Result<Cluster, DriverError> {
        let start = |id| {
            let path = Path::first_start(id, size);
            let problem = match &*hosts.reaction(&path)? {
                Reaction::Done { view, sent, .. } if sent.is_empty() => {
                    return Ok((path, Arc::clone(view)));
                }
                Reaction::Done { .. } => "a server sends messages at its first start".to_owned(),
                Reaction::Panicked(text) => format!("a server panics at its first start: {text}"),
            };
            let advice = "let it start as a follower that waits".to_owned();
            Err(DriverError { problem, request: None, advice })
        };
        let servers: Vec<_> = (1..=size).map(start).try_collect()?;
        let views = servers.iter().map(|(_, view)| Arc::clone(view)).collect_vec();
        Ok(Cluster {
            conventions,
            servers,
            network: Network { is_ordered: conventions.is_ordered, ..Network::default() },
            ledger: judge::open(&views),
            events: Vec::new(),
            steps: 0,
            breaches: Vec::new(),
            later_breaches: Vec::new(),
            last_fault: None,
            is_over: false,
            story: None,
        })
    }

    pub(crate) fn size(&self) -> u64 {
        self.servers.len() as u64
    }

    pub(crate) fn ids(&self) -> std::ops::RangeInclusive<u64> {
        1..=self.size()
    }

    pub(crate) fn view(&self, server: u64) -> &Arc<View> {
        &self.servers[place(server)].1
    }

    pub(crate) fn leads(&self, server: u64) -> bool {
        self.view(server).role == Role::Leader
    }

    /// Returns the latest configuration in the log of a server.
    pub(crate) fn members(&self, server: u64) -> &Membership {
        self.ledger.latest(log(&self.ledger.servers[place(server)]))
    }

    pub(crate) fn script(&self) -> Script {
        Script { servers: self.size(), events: self.events.clone() }
    }

    /// Returns the first breach that is more than a slip.
    pub(crate) fn cause(&self) -> Option<&Arc<Breach>> {
        self.breaches.iter().find(|breach| breach.harm() != Harm::Slip)
    }

    /// Returns the number of events whose input is of some kind.
    pub(crate) fn count(&self, is_it: impl Fn(&Input) -> bool) -> usize {
        self.events
            .iter()
            .filter(|it| matches!(&it.trigger, Trigger::Local(input) if is_it(input)))
            .count()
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
        let is_possible = match stimulus {
            Stimulus::Arrival(letter) => {
                let is_repeated = self.network.letters[*letter].fate == Fate::Arrived;
                self.network.packet(*letter).reaches(view)
                    && !(is_repeated && self.conventions.never_repeats)
            }
            Stimulus::Failure(letter) => self.calls(server).contains(letter),
            Stimulus::Local(input) => match **input {
                Input::Restart { writes } => {
                    return writes.is_none() && !self.is_over && !self.conventions.never_crashes;
                }
                Input::Snapshot => view.applied > view.snapshot.index,
                Input::Fail { to, .. } => self.conventions.is_ordered && to != server,
                Input::Transfer { to } => self.leads(server) && to != server,
                Input::ElectionTimeout | Input::LeaderSilent => !self.leads(server),
                _ => self.leads(server),
            },
        };
        is_possible && view.role != Role::Stopped && !self.is_over
    }

    /// Takes a step that is [allowed](Cluster::allows). `crash` sees what the server would do, and says after how many
    /// writes it crashes instead. That counts only if the step has more.
    pub(crate) fn take(
        &mut self,
        hosts: &mut Hosts<'_>,
        server: u64,
        stimulus: Stimulus,
        crash: impl FnOnce(&Reaction) -> Option<u64>,
    ) -> Result<Arc<Reaction>, DriverError> {
        let (input, packet, trigger) = self.begin(server, stimulus);
        let path = self.servers[place(server)].0.then(&input);
        let reaction = hosts.reaction(&path)?;
        let is_within = |done: &u64| matches!(&*reaction, Reaction::Done { output, .. } if *done < output.writes);
        let may_crash = !is_restart(&input) && !self.conventions.never_crashes;
        let crash_after = crash(&reaction).filter(|done| may_crash && is_within(done));
        self.events.push(Event { server, trigger, crash_after });
        let taken =
            Taken { server, input: &input, packet: packet.as_deref(), path: &path, crash_after };
        self.enter(&taken, &reaction);
        if crash_after.is_some() && !self.is_over {
            let input = Arc::new(Input::Restart { writes: crash_after });
            let path = path.then(&input);
            let restart =
                Taken { server, input: &input, packet: None, path: &path, crash_after: None };
            self.enter(&restart, &*hosts.reaction(&path)?);
        }
        Ok(reaction)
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
        if let Input::Read { id } = *input {
            self.ledger.history.common.record(&Fact::ReadBegan(ReadId(id)));
        }
        (input, packet, trigger)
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

    /// Enters a step into the run: its messages into the network, and what it breaks into the breaches.
    fn enter(&mut self, taken: &Taken<'_>, reaction: &Reaction) {
        let Taken { server, input, crash_after, .. } = *taken;
        self.steps += 1;
        let (view, sent, output) = match reaction {
            Reaction::Done { view, sent, output } => (view, sent, output),
            Reaction::Panicked(text) => {
                self.tell(taken, None, &[]);
                return self.note(panic(server, text));
            }
        };
        let has_left =
            |packet: &&Arc<Packet>| crash_after.is_none_or(|done| packet.after_writes <= done);
        let (all, sent) = (sent, sent.iter().filter(has_left).collect_vec());
        if is_restart(input) {
            self.network.crash(server, self.size());
        }
        for packet in &sent {
            self.network.send(packet);
        }
        self.tell(taken, Some(view), &sent);
        self.ledger.members_are_hidden |= self.conventions.hides_members
            && matches!(**input, Input::ChangeMembers { .. })
            && (view != self.view(server)
                || !sent.is_empty()
                || (view.log.is_empty() && view.commit == 0));
        let shows_disk =
            view.term > 0 && (view.last_index() > 0 || self.view(server).last_index() == 0);
        if view.role != Role::Stopped || (!sent.is_empty() && shows_disk) {
            self.judge(taken, view, output, all);
        } else {
            // Nothing shows what the last messages of this server stand for.
            self.is_over |= !sent.is_empty();
        }
        self.servers[place(server)] = (taken.path.clone(), Arc::clone(view));
        if let Some(broken) = output.broken.as_ref().filter(|_| crash_after.is_none()) {
            let breach = match broken.check() {
                Some((name, text)) => Breach::new(Check::Own(name.to_owned()), text.to_owned()),
                None => Breach::new(broken.property, broken.text.clone()),
            };
            self.note_later(&breach);
            self.note(breach);
        }
    }

    /// Judges a step that would send these messages if no crash cut it off.
    fn judge(&mut self, taken: &Taken<'_>, view: &View, output: &Output, sent: &[Arc<Packet>]) {
        let Taken { server, input, packet, crash_after, .. } = *taken;
        let before = self.view(server);
        let is_new = (before.term, before.voted_for) != (view.term, view.voted_for);
        let is_granted = |request: &&Packet| {
            // Nothing says which of several messages to the candidate is the vote. So all of them have to leave.
            let answers = sent.iter().filter(|answer| request.may_be_answered_by(answer));
            let writes = answers.map(|answer| answer.after_writes).max();
            (request.term, Some(request.from), server) == (view.term, view.voted_for, request.to)
                && writes.is_some_and(|writes| crash_after.is_none_or(|done| writes <= done))
        };
        let vote = packet
            .filter(|it| is_new && is_granted(it))
            .and_then(|it| Some((NodeId(it.from), it.candidate?)));
        let (restarts, is_torn) =
            (is_restart(input), crash_after.is_some() || view.role == Role::Stopped);
        let is_in_order = !self.network.disorder.is_needed();
        let sender = packet.map(|it| it.from).filter(|from| *from != server);
        let shown = Shown { server, view, output, restarts, is_torn, sender, is_in_order, vote };
        let judgement = judge::judge(&mut self.ledger, &shown);
        self.last_fault = judgement.breaches.first().map(|breach| breach.check.clone());
        for breach in judgement.breaches.iter().chain(&judgement.further) {
            self.note_later(breach);
        }
        judgement.breaches.into_iter().for_each(|breach| self.note(breach));
        self.is_over |= judgement.is_blind;
    }

    /// Notes a broken obligation if an earlier step has broken another one. Either may be the cause of what follows.
    fn note_later(&mut self, breach: &Breach) {
        let is_other = |earlier: &Arc<Breach>| !earlier.is_like(breach);
        if breach.harm() == Harm::Danger
            && self.cause().is_some_and(is_other)
            && self.later_breaches.iter().all(is_other)
        {
            self.later_breaches.push(Arc::new(Breach { step: self.steps, ..breach.clone() }));
        }
    }

    /// Notes a breach, unless it follows from an earlier one and tells nothing new.
    fn note(&mut self, breach: Breach) {
        let is_new = match breach.harm() {
            Harm::Slip => {
                self.cause().is_none() && !self.breaches.iter().any(|it| it.is_like(&breach))
            }
            Harm::Danger => {
                // After a second, unrelated mistake, damage would be blamed on the first.
                self.is_over |= self.cause().is_some_and(|cause| !breach.may_follow(cause));
                self.cause().is_none()
            }
            _ => !std::mem::replace(&mut self.is_over, true),
        };
        if is_new {
            self.breaches.push(Arc::new(Breach { step: self.steps, ..breach }));
        }
    }

    /// Adds a step to the story, if one is told. A server that panics has no new view.
    fn tell(&mut self, taken: &Taken<'_>, view: Option<&Arc<View>>, sent: &[&Arc<Packet>]) {
        let Some(story) = &mut self.story else { return };
        let after = View::clone(view.unwrap_or(&self.servers[place(taken.server)].1));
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

/// An input that a server has taken.
struct Taken<'t> {
    server: u64,
    input: &'t Arc<Input>,
    packet: Option<&'t Packet>,
    /// The path that ends with it.
    path: &'t Path,
    crash_after: Option<u64>,
}

fn is_restart(input: &Input) -> bool {
    matches!(input, Input::Restart { .. })
}

/// Returns the breach of a panic. Its variety is the line of its text that says most, without the numbers of this run.
fn panic(server: u64, text: &str) -> Breach {
    let mut lines = text.lines().map(str::trim).filter(|line| !line.is_empty());
    let line = if text.starts_with("Traceback") { lines.next_back() } else { lines.next() };
    let words = line.unwrap_or_default().split_whitespace();
    let mut words = words.filter(|word| !word.contains(|letter: char| letter.is_ascii_digit()));
    let variety: String = words.join(" ").chars().take(60).collect();
    let variety = raft_support::printable::printable_line(variety.trim_end());
    Breach::new(Property::NobodyHalts, format!("n{server} panics: {text}")).by(&variety)
}
