//! The storage as a stateright model: bounds, state, actions and properties.

use std::fmt;
use std::sync::{Arc, Mutex};

use itertools::Itertools as _;
use raft_core::{NodeId, PersistentState};
use raft_node_core::startup::check_identity;
use raft_node_core::storage::snapshot_store::SnapshotName;
use raft_node_core::threads::lock::Locked as _;
use stateright::{Model, Property};

use super::image::{HEALTHY, Image, is_of_log};
use super::server::{Promise, SNAPSHOT, Server, identity, start};
use super::step::{Call, Step};
use crate::harness::{Exemption, Explorable, Search};
use crate::shared::{Shared, fingerprint};

/// Returns a search for each configuration. The `larger` ones allow one more call.
#[rustfmt::skip]
pub fn searches(larger: bool) -> Vec<Search> {
    use Call::{Append, Compact, Idle, Install, Overwrite, Scrub, Start, Stop, Sync, Vote};
    const ALL: &[Call] = &[Vote, Append, Overwrite, Compact, Install, Idle, Sync, Scrub, Stop];
    const WRITTEN: &[Call] = &[Start, Vote, Vote];
    const CHANGING: &[Call] = &[Start, Vote, Vote, Compact];
    const REUSED: &[Call] = &[Start, Vote, Vote, Compact, Stop, Start, Vote, Compact];

    let configurations: [(_, &[Call], &[Call], [u8; 5]); 8] = [
        // name, opening, kinds of call, [calls, starts, power losses, failures, damages]
        ("first-start", &[], &[Append], [2, 3, 2, 2, 0]),
        ("power-losses", &[Start], &[Append, Overwrite], [2, 3, 3, 1, 0]),
        ("compaction", WRITTEN, ALL, [2, 1, 2, 1, 0]),
        ("change-of-files", CHANGING, &[Vote, Idle], [3, 1, 2, 1, 0]),
        ("reused-file", REUSED, &[Append, Compact, Idle], [2, 1, 2, 0, 0]),
        ("damage", WRITTEN, ALL, [2, 0, 1, 0, 1]),
        ("damage-strict", WRITTEN, ALL, [2, 0, 1, 0, 1]),
        ("damage-reused-file", REUSED, &[Vote, Scrub, Stop], [2, 0, 1, 0, 1]),
    ];
    let search = |(name, opening, kinds, [calls, starts, power_losses, failures, damages]): (_, _, _, [u8; 5])| {
        let bounds = Budget { calls: calls + u8::from(larger), starts, power_losses, failures, damages };
        let model = Storage { opening, kinds, bounds, is_strict: name == "damage-strict", latest: Mutex::default() };
        Search::new(name, model.to_string(), model)
    };
    configurations.map(search).into()
}

const HAS_ALL: &str = "a-start-has-all-or-refuses";

struct Storage {
    /// The calls with which every run begins, without faults.
    opening: &'static [Call],
    kinds: &'static [Call],
    bounds: Budget,
    is_strict: bool,
    /// The trial of the latest state, which all properties need.
    latest: Mutex<Option<(u64, Arc<Trial>)>>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct Budget {
    calls: u8,
    starts: u8,
    power_losses: u8,
    failures: u8,
    damages: u8,
}

/// The disk after a power loss, and what was promised before.
type Crashed = Shared<(Image, Promise)>;

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct State {
    crashed: Crashed,
    steps: Vec<Step>,
    left: Budget,
}

#[derive(Clone, Debug, PartialEq)]
enum Action {
    Step(Step),
    /// A power loss after this many disk operations of the last step, which keeps these of the unsynced changes.
    PowerLoss(usize, Vec<bool>, Crashed),
}

/// What a start would do in a state.
struct Trial {
    promise: Promise,
    found: Result<PersistentState, String>,
    deletes_data: bool,
    accepts_other_founders: bool,
}

impl Storage {
    fn replay(&self, crashed: &Crashed, steps: &[Step]) -> Server {
        let (image, promise) = &**crashed;
        let mut server =
            Server::new(image.to_disk().expect(HEALTHY), promise.clone(), self.is_strict);
        for step in steps {
            server.take(step);
        }
        server
    }

    /// Returns the power losses during and after the last step.
    fn power_losses(&self, state: &State) -> Vec<Action> {
        let Some((last, earlier)) = state.steps.split_last() else { return Vec::new() };
        let mut server = self.replay(&state.crashed, earlier);
        let first = server.disk.operations();
        server.disk.record();
        server.take(last);
        let moments = server.disk.recorded().into_iter().chain([server.disk.moment()]).enumerate();
        let all = moments.flat_map(|(done, moment)| {
            let holds = server.timeline.iter().rfind(|(from, _)| *from <= first + done as u64);
            let promise = holds.map_or(&server.promise, |(_, promise)| promise);
            let images = Image::after_power_loss(&moment).into_iter();
            images.map(move |(kept, image)| (done, kept, Shared::new((image, promise.clone()))))
        });
        all.unique_by(|it| it.2.clone())
            .map(|(done, kept, it)| Action::PowerLoss(done, kept, it))
            .collect()
    }

    fn trial(&self, state: &State) -> Arc<Trial> {
        let (key, mut latest) = (fingerprint(state), self.latest.locked());
        latest.take_if(|(of, _)| *of != key);
        latest.get_or_insert_with(|| (key, Arc::new(self.try_start(state)))).1.clone()
    }

    /// Returns whether damage may look like a write that the power loss has torn.
    fn is_in_window(&self, state: &State) -> bool {
        let Promise { is_damaged, window, .. } = &self.trial(state).promise;
        state.left.power_losses < self.bounds.power_losses && *is_damaged && !window.is_empty()
    }

    fn try_start(&self, state: &State) -> Trial {
        let Server { disk, promise, .. } = self.replay(&state.crashed, &state.steps);
        let before = Image::of(&disk).expect(HEALTHY);
        let found = start(&disk, 0).map(|it| it.state).map_err(|error| error.to_string());
        let after = Image::of(&disk).expect(HEALTHY);
        // An intact snapshot may go only if the server starts, with a log that reaches as far.
        let is_needed = |name: &str, bytes: &[u8]| {
            let index = name
                .parse::<SnapshotName>()
                .ok()
                .filter(|_| bytes == SNAPSHOT)
                .map(|it| it.last_included.index);
            is_of_log(name) || index > found.as_ref().ok().map(|it| it.log.last_index())
        };
        let is_gone = |name, bytes: &[u8]| {
            after.0.get(name).is_none_or(|it: &Vec<u8>| it.len() < bytes.len())
        };
        let deletes_data =
            before.0.iter().any(|(name, bytes)| is_needed(name, bytes) && is_gone(name, bytes));
        let accepts_other_founders =
            found.is_ok() && check_identity(&disk.root(), &identity(NodeId(2))).is_ok();
        Trial { promise, found, deletes_data, accepts_other_founders }
    }
}

impl Trial {
    /// Returns the state that the start finds, unless that is the acknowledged one or the one in flight.
    fn unexpected(&self) -> Option<&PersistentState> {
        let Promise { acknowledged, in_flight, .. } = &self.promise;
        self.found.as_ref().ok().filter(|it| *it != acknowledged && Some(*it) != in_flight.as_ref())
    }
}

impl Model for Storage {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        let steps = self.opening.iter().copied().map(Step::Call).collect();
        vec![State { crashed: Shared::new(Default::default()), steps, left: self.bounds }]
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        let (left, server) = (state.left, self.replay(&state.crashed, &state.steps));
        let runs = server.running.is_some();
        // A running server finds damage by its next scrub. Snapshots are replaced by Raft, which is not in this model.
        let kinds = if server.promise.is_damaged { &[Call::Scrub] } else { self.kinds };
        let calls = kinds
            .iter()
            .filter(|_| runs && left.calls > 0)
            .chain((left.starts > 0).then_some(&Call::Start));
        for call in calls {
            actions.push(Action::Step(Step::Call(*call)));
            if left.failures > 0 {
                let mut trial = self.replay(&state.crashed, &state.steps);
                trial.disk.record();
                trial.take(&Step::Call(*call));
                actions.extend(
                    (0..trial.disk.recorded().len())
                        .map(|it| Action::Step(Step::Failing(*call, it))),
                );
            }
        }
        if left.damages > 0 {
            let damages = Image::of(&server.disk).expect(HEALTHY).damages(if runs {
                is_of_log
            } else {
                |_| true
            });
            actions.extend(damages.into_iter().map(|it| Action::Step(Step::Damage(it))));
        }
        if left.power_losses > 0
            && matches!(state.steps.last(), Some(Step::Call(_) | Step::Failing(..)))
        {
            actions.extend(self.power_losses(state));
        }
    }

    fn next_state(&self, state: &State, action: Action) -> Option<State> {
        let mut next = state.clone();
        match action {
            Action::PowerLoss(_, _, crashed) => {
                next.left.power_losses -= 1;
                (next.crashed, next.steps) = (crashed, Vec::new());
            }
            Action::Step(step) => {
                next.left.failures -= u8::from(matches!(step, Step::Failing(..)));
                match step {
                    Step::Damage(_) => next.left.damages -= 1,
                    Step::Call(Call::Start) | Step::Failing(Call::Start, _) => {
                        next.left.starts -= 1;
                    }
                    Step::Call(_) | Step::Failing(..) => next.left.calls -= 1,
                }
                next.steps.push(step);
            }
        }
        Some(next)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        let (always, sometimes) = (Property::<Self>::always, Property::<Self>::sometimes);
        let mut properties = vec![
            always("discarded-records-stay-discarded", |model, state| {
                let trial = model.trial(state);
                trial.unexpected().is_none_or(|it| !trial.promise.discarded.contains(it))
            }),
            always(HAS_ALL, |model, state| {
                let trial = model.trial(state);
                let is_excused =
                    |it| model.is_in_window(state) && trial.promise.window.contains(it);
                trial.unexpected().is_none_or(is_excused)
            }),
            always("only-damage-prevents-a-start", |model, state| {
                let trial = model.trial(state);
                trial.found.is_ok() || trial.promise.is_damaged || !trial.promise.exists
            }),
            always("a-start-deletes-no-data", |model, state| !model.trial(state).deletes_data),
            always("other-founders-are-refused", |model, state| {
                !model.trial(state).accepts_other_founders
            }),
            sometimes("every bound is reached", |_, state| state.left == Budget::default()),
            sometimes("a transaction in flight is discarded", |model, state| {
                let trial = model.trial(state);
                trial.promise.in_flight.is_some()
                    && trial.found.as_ref() == Ok(&trial.promise.acknowledged)
            }),
        ];
        if self.bounds.damages > 0 {
            properties.push(sometimes("a start is refused", |model, state| {
                model.trial(state).found.is_err()
            }));
            properties.push(sometimes("damage is repaired", |model, state| {
                state.left.damages == 0 && !model.trial(state).promise.is_damaged
            }));
        }
        if self.bounds.damages > 0 && !self.is_strict {
            let loses = |model: &Storage, state: &State| model.trial(state).unexpected().is_some();
            properties.push(sometimes("a write within the stated window is lost", loses));
        }
        properties
    }
}

impl Explorable for Storage {
    fn explain(&self, _: &str, state: &State) -> (Vec<Action>, Vec<String>) {
        let show = |PersistentState { current_term, voted_for, log, .. }: &PersistentState| {
            let vote = if voted_for.is_some() { "a vote" } else { "no vote" };
            format!(
                "term {current_term}, {vote}, snapshot at {}, last index {}",
                log.base().index,
                log.last_index()
            )
        };
        let trial = self.trial(state);
        let result = [
            format!("before step 1: {:?}", self.opening),
            format!("acknowledged:  {}", show(&trial.promise.acknowledged)),
            format!("a start finds: {}", trial.found.as_ref().map_or_else(Clone::clone, show)),
        ];
        (Vec::new(), result.into())
    }

    fn exemptions(&self) -> Vec<Exemption<Self>> {
        let reason = "after a power loss and damage, a start may lack the transactions since the last \
            fsync of `acknowledged`";
        vec![Exemption { properties: &[HAS_ALL], reason, applies: Storage::is_in_window }]
    }
}

impl fmt::Display for Action {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Action::Step(step) => step.fmt(f),
            Action::PowerLoss(done, kept, _) => {
                let kept = kept.iter().map(|it| u8::from(*it)).join("");
                write!(
                    f,
                    "The power fails after {done} disk operations of that. Unsynced changes kept: [{kept}]."
                )
            }
        }
    }
}

impl fmt::Display for Storage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Budget { calls, starts, power_losses, failures, damages } = self.bounds;
        if !self.opening.is_empty() {
            write!(f, "after the calls {:?}, ", self.opening)?;
        }
        write!(f, "at most: {calls} x a call from {:?}", self.kinds)?;
        let faults = [
            (starts, "start"),
            (power_losses, "power loss"),
            (failures, "failed write or fsync"),
            (damages, "damage"),
        ];
        faults
            .iter()
            .filter(|it| it.0 > 0)
            .try_for_each(|(count, what)| write!(f, "; {count} x {what}"))
    }
}
