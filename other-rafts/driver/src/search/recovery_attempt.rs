//! One attempt of learned servers to recover, under the [fair schedule](crate::fair_schedule).

use std::collections::VecDeque;
use std::sync::Arc;

use raft_core::Membership;
use raft_view::properties::{Property, PropertySet};

use crate::fair_schedule::{FairSchedule, Majority, Prompt};
use crate::interface::output::Broken;
use crate::interface::view::View;
use crate::learning::automaton::{Automaton, Problem};
use crate::learning::event::{Cause, LAST_COMMAND, Local};
use crate::learning::symmetry::place;
use crate::learning::transitions::StateId;
use crate::search::membership::KnownMembers;

/// The most messages that arrive after one input. Some Rafts repeat a refused request at once, without end.
const MAX_ARRIVALS: usize = 100;

/// An attempt that fails.
pub(crate) struct Failure {
    pub(crate) property: Property,
    pub(crate) reason: String,
    /// Whether its last step breaks the property. Otherwise the servers are stuck.
    pub(crate) ends_in_violation: bool,
    /// Its steps, each with the state before it.
    pub(crate) steps: Vec<(StateId, Cause)>,
}

/// Returns whether one of these properties is checked by an [`attempt`] to recover.
pub(crate) fn needs_recovery(properties: PropertySet) -> bool {
    properties.contains(Property::CanRecover) || properties.contains(Property::TransferEnds)
}

/// Lets some servers recover alone. Returns how that fails, if it does.
pub(crate) fn attempt(
    automaton: &Automaton<'_, '_>,
    known: &KnownMembers,
    up: Vec<StateId>,
) -> Result<Option<Failure>, Problem> {
    let bounds = automaton.pool.bounds;
    let size = place(bounds.servers) + 1;
    let servers = up.iter().map(|state| automaton.table.state(*state).server).collect();
    let mut attempt = Attempt { automaton, known, servers, up, steps: Vec::new(), broken: None };
    let mut schedule = FairSchedule::new(&mut attempt, size);
    let leader = match schedule.recover()? {
        Ok(leader) => leader,
        Err(reason) => return Ok(Some(attempt.fail(Property::CanRecover, reason))),
    };
    let voters = if bounds.transfers == 0 { Vec::new() } else { schedule.members(leader, false) };
    if attempt.broken.is_some() {
        return Ok(Some(attempt.fail(Property::CanRecover, String::new())));
    }
    for target in voters.into_iter().filter(|target| *target != leader) {
        let mut attempt = attempt.clone();
        if let Some(reason) = FairSchedule::new(&mut attempt, size).transfer(leader, target)? {
            return Ok(Some(attempt.fail(Property::TransferEnds, reason)));
        }
    }
    Ok(None)
}

#[derive(Clone)]
struct Attempt<'a, 'p, 'd> {
    automaton: &'a Automaton<'p, 'd>,
    known: &'a KnownMembers,
    servers: Vec<u64>,
    up: Vec<StateId>,
    steps: Vec<(StateId, Cause)>,
    /// The first panic, or other violation that the driver has reported. No step follows it.
    broken: Option<Broken>,
}

impl Majority for Attempt<'_, '_, '_> {
    type Error = Problem;

    fn servers(&self) -> &[u64] {
        &self.servers
    }

    fn view(&self, place: usize) -> &Arc<View> {
        &self.automaton.table.state(self.up[place]).view
    }

    fn configurations(&self, place: usize, index: u64) -> Vec<Membership> {
        self.known.configurations(self.view(place), index, self.automaton.pool.bounds)
    }

    fn give(&mut self, place: usize, prompt: Prompt) -> Result<(), Problem> {
        let bounds = self.automaton.pool.bounds;
        let input = match prompt {
            Prompt::FailCalls => {
                let mut calls = self.automaton.table.state(self.up[place]).calls.iter();
                return calls.try_for_each(|call| self.take(place, Cause::Fail(*call)));
            }
            Prompt::EndTransfer if bounds.transfers == 0 => return Ok(()),
            Prompt::LeaderSilent | Prompt::CheckQuorum if !bounds.check_quorum => return Ok(()),
            Prompt::Restart => Local::Restart,
            Prompt::Heartbeat => Local::Heartbeat,
            Prompt::CheckQuorum => Local::CheckQuorum,
            Prompt::LeaderSilent => Local::LeaderSilent,
            Prompt::ElectionTimeout => Local::ElectionTimeout,
            Prompt::Propose => Local::Propose(LAST_COMMAND),
            Prompt::Transfer(to) => Local::Transfer(to),
            Prompt::EndTransfer => Local::EndTransfer,
        };
        self.take(place, Cause::Local(input))
    }
}

impl Attempt<'_, '_, '_> {
    fn fail(self, property: Property, reason: String) -> Failure {
        let ends_in_violation = self.broken.is_some();
        let (property, reason) =
            self.broken.map_or((property, reason), |it| (it.property, it.to_string()));
        Failure { property, reason, ends_in_violation, steps: self.steps }
    }

    /// Gives a server an input, and delivers all messages that follow from it.
    fn take(&mut self, place: usize, cause: Cause) -> Result<(), Problem> {
        let table = &self.automaton.table;
        let mut inputs = VecDeque::from([(place, cause)]);
        for _ in 0..=MAX_ARRIVALS {
            let Some((place, cause)) = inputs.pop_front().filter(|_| self.broken.is_none()) else {
                break;
            };
            if !table.reaches(self.up[place], cause) {
                continue;
            }
            let transition = self.automaton.step(self.up[place], cause.into())?;
            self.steps.push((self.up[place], cause));
            self.up[place] = transition.to;
            self.broken = transition.broken().cloned();
            for message in transition.messages() {
                let to = table.message(message).sent.to;
                let receiver = self.up.iter().position(|state| table.state(*state).server == to);
                inputs.extend(receiver.map(|place| (place, Cause::Receive(message))));
            }
        }
        Ok(())
    }
}
