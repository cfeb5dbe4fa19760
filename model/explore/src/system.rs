//! The systems that can be explored: servers that take inputs, change, and send messages.

use std::fmt::Debug;
use std::hash::{Hash, Hasher};

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

/// The most servers that a system may have.
pub const MAX_SERVERS: usize = 5;

/// Servers that exchange messages, and the properties of their runs.
///
/// A step depends only on one server and one input. Properties look at servers, at steps and at the
/// history; the types give them no access to the network. The argument for exploring any network
/// rests on both facts (see [`crate::any_network`]).
pub trait System: Send + Sync {
    /// The state of one server, including everything else that its steps depend on: its disk, its
    /// timers, its id.
    type Server: Clone + Debug + Eq + Hash + Send + Sync + Serialize + DeserializeOwned;
    /// A message, with its sender and its receiver.
    type Message: Clone + Debug + Eq + Hash + Send + Sync + Serialize + DeserializeOwned;
    /// An action that a server takes by itself, for example at a timeout.
    type Action: Copy + Debug + Eq + Hash + Send + Sync;
    /// The budgets that a run has used: a count for each bounded kind of action.
    type Used: Copy + Debug + Eq + Hash + Send + Sync + Serialize + DeserializeOwned;
    /// The past events that properties need and that the states of the servers do not show.
    type History: Clone + Debug + Eq + Hash + Send + Sync + Serialize + DeserializeOwned;
    /// An event of a step that the history records.
    type Fact: PartialEq + Send + Sync;

    /// Where every run begins.
    fn initial(&self) -> Initial<Self>;

    /// Returns the place of the server that receives a message. Places start at 0.
    fn receiver(&self, message: &Self::Message) -> usize;

    /// Returns the actions that a server can take within the bounds, each with the budgets after
    /// it.
    fn actions(&self, server: &Self::Server, used: Self::Used) -> Vec<(Self::Action, Self::Used)>;

    /// Returns the step of a server at an input; none if the server cannot take the input, for
    /// example while it is down.
    fn step(&self, server: &Self::Server, input: Input<'_, Self>) -> Option<ServerStep<Self>>;

    /// Records a fact in the history.
    fn record(&self, history: &mut Self::History, fact: &Self::Fact) -> Findings;

    /// Returns the findings in all servers together and the history.
    fn check(&self, servers: &[&Self::Server], history: &Self::History) -> Findings;

    /// Returns whether [`check`](System::check) can return other findings after one server has
    /// changed like this.
    fn affects_check(&self, before: &Self::Server, after: &Self::Server) -> bool {
        before != after
    }

    /// Returns the findings in two successive states: all servers and the history before a step, and after it. It is
    /// called only if [`checks_steps`](System::checks_steps) is true.
    ///
    /// A search may leave out steps that change neither a server nor the history, and the partial-order reduction
    /// leaves out others.
    fn check_step(
        &self,
        _before: (&[&Self::Server], &Self::History),
        _after: (&[&Self::Server], &Self::History),
    ) -> Findings {
        Findings::default()
    }

    /// Returns whether [`check_step`](System::check_step) can find anything.
    fn checks_steps(&self) -> bool {
        false
    }

    /// Returns the history after it has observed all servers, for history variables that no single server can update.
    /// It is called after each step if [`observes`](System::observes) is true. A second call must change nothing,
    /// because a search leaves out steps that change no server. The partial-order reduction does not support it.
    fn observe(&self, _servers: &[&Self::Server], history: &Self::History) -> Self::History {
        history.clone()
    }

    /// Returns whether [`observe`](System::observe) can change a history.
    fn observes(&self) -> bool {
        false
    }

    /// Returns further findings, which take long to compute. They are computed once for each state
    /// that is visited, and only if [`examines`](System::examines) is true.
    ///
    /// `in_flight` are the messages of a bounded network. A network without bounds may have lost
    /// every message, so over any network the list is empty.
    fn examine(
        &self,
        _servers: &[&Self::Server],
        _in_flight: &[&Self::Message],
        _history: &Self::History,
    ) -> Findings {
        Findings::default()
    }

    /// Returns whether [`examine`](System::examine) can find anything.
    fn examines(&self) -> bool {
        false
    }

    /// Returns whether [`examine`](System::examine) reads the messages in flight. If not, a search may skip it for
    /// servers and a history that it has examined before.
    fn examines_messages(&self) -> bool {
        true
    }

    /// Returns the properties whose violation ends a search, as bits.
    fn ends_search(&self) -> u64 {
        u64::MAX
    }

    /// Returns the name and the bit of each property that stateright should check under its own name. Each name costs
    /// time in every state, so only the first five are used. All other properties share one condition.
    fn named_properties(&self) -> Vec<(&'static str, u64)> {
        Vec::new()
    }

    /// Returns whether the system has turned out to have an infinite state space. Then a search over any network
    /// gives up.
    fn is_endless(&self) -> bool {
        false
    }

    /// Returns a number for the progress of the servers. States are expanded in ascending order of
    /// this number, which saves work if steps increase it. Nothing else depends on it.
    fn progress(&self, servers: &[&Self::Server], used: Self::Used) -> u64;

    /// Returns the symmetry group: the renamings of the servers under which the system behaves the same. Each
    /// renaming lists, for every place, the new place of the server. The first renaming moves nothing.
    fn renamings(&self) -> Vec<Vec<usize>>;

    /// Returns whether every step so far commutes with the renamings. If not, the result of a search with symmetry
    /// reduction is invalid, so the caller must ask after the search. The search itself asks only where the caller
    /// cannot: before it writes a checkpoint, on behalf of its other processes, and before stateright rebuilds a run.
    fn is_symmetric(&self) -> bool {
        true
    }

    /// Renames a server. `renaming` is the renaming's place in [`renamings`](System::renamings).
    fn rename_server(&self, renaming: usize, server: &Self::Server) -> Self::Server;

    /// Hashes a renamed server. A search does that under every renaming, so it is worth leaving out what is not hashed.
    fn hash_renamed(&self, renaming: usize, server: &Self::Server, hasher: &mut impl Hasher) {
        self.rename_server(renaming, server).hash(hasher);
    }

    /// Renames a message.
    fn rename_message(&self, renaming: usize, message: &Self::Message) -> Self::Message;

    /// Decides whether a message can still make a difference to its receiver, in this state or in
    /// any state that can follow it.
    fn relevance(
        &self,
        message: &Self::Message,
        receiver: &Self::Server,
    ) -> Relevance<Self::Message>;

    /// Decides whether the refusal of a message ([`Relevance::Refused`]) can still make a difference to the
    /// server that the refusal goes to, in this state or in any state that can follow it.
    fn learns_from_refusals(&self, _server: &Self::Server) -> bool {
        true
    }

    /// Returns whether the caller checks the claims of [`relevance`](System::relevance) after the search. Otherwise
    /// the search does, and gives every message to every server for that.
    fn checks_relevance_itself(&self) -> bool {
        false
    }

    /// Returns whether [`may_postpone`](System::may_postpone) is ever true.
    fn postpones(&self) -> bool {
        false
    }

    /// Allows the partial-order reduction for a change of a server: a search over any network may leave out the
    /// states directly after it, if no other server can notice it. The findings of the step itself are noted in any
    /// case.
    ///
    /// A system that allows this must guarantee three things:
    ///
    /// - Every violation that [`check`](System::check) finds with `after`, it also finds with `before`.
    /// - An action that uses no budget is possible whatever the budgets are.
    /// - A fact that leaves a history unchanged also leaves all later histories unchanged.
    fn may_postpone(&self, _before: &Self::Server, _after: &Self::Server) -> bool {
        false
    }

    /// Saves what its servers and messages refer to, before a checkpoint is written.
    ///
    /// # Errors
    ///
    /// If it cannot be saved. Then no checkpoint is written.
    fn save(&self) -> std::io::Result<()> {
        Ok(())
    }
}

/// Where every run begins.
pub struct Initial<S: System + ?Sized> {
    /// The servers.
    pub servers: Vec<S::Server>,
    /// The messages that have been sent.
    pub sent: Vec<S::Message>,
    /// The budgets that have been used.
    pub used: S::Used,
    /// The history.
    pub history: S::History,
    /// The findings of the steps before this state.
    pub findings: Findings,
}

/// An input of a server.
pub enum Input<'s, S: System + ?Sized> {
    /// A message arrives.
    Receive(&'s S::Message),
    /// The server takes an action by itself.
    Act(S::Action),
}

/// The result of a server's step at an input.
pub struct ServerStep<S: System + ?Sized> {
    /// The server after the step.
    pub server: S::Server,
    /// The messages that it sent.
    pub sent: Vec<S::Message>,
    /// The facts for the history to record.
    pub facts: Vec<S::Fact>,
    /// The findings of the step itself.
    pub findings: Findings,
}

#[doc(hidden)]
pub use ServerStep as Step;

/// A step of a run.
pub enum RunStep<S: System> {
    /// The server at a place acts by itself.
    Act(usize, S::Action),
    /// A message arrives.
    Receive(S::Message),
    /// The network loses a message.
    Lose(S::Message),
    /// The network repeats a message.
    Repeat(S::Message),
}

impl<S: System> Clone for RunStep<S> {
    fn clone(&self) -> Self {
        match self {
            RunStep::Act(place, action) => RunStep::Act(*place, *action),
            RunStep::Receive(message) => RunStep::Receive(message.clone()),
            RunStep::Lose(message) => RunStep::Lose(message.clone()),
            RunStep::Repeat(message) => RunStep::Repeat(message.clone()),
        }
    }
}

/// Whether a message can still make a difference.
#[derive(Clone, Copy, Debug)]
pub enum Relevance<M> {
    /// It can.
    Live,
    /// It cannot.
    Dead,
    /// It can, but it is equivalent to this other message, which its sender might have sent. The receiver reacts to
    /// both in the same way, now and in every later state.
    Like(M),
    /// The receiver refuses it without changing, now and in every later state. So only the refusals that it causes can
    /// make a difference, and they have the same effect as the refusals of this other message, which its sender might
    /// have sent.
    Refused(M),
}

/// Broken properties and situations that occurred, as bits. The system defines the meaning of each
/// bit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Findings {
    /// The broken properties.
    pub broken: u64,
    /// The situations that occurred.
    pub witnessed: u64,
}

impl Findings {
    /// Returns whether it includes all of the other findings.
    pub fn include(self, other: Findings) -> bool {
        other.broken & !self.broken == 0 && other.witnessed & !self.witnessed == 0
    }

    /// Adds other findings.
    pub fn extend(&mut self, other: Findings) {
        self.broken |= other.broken;
        self.witnessed |= other.witnessed;
    }
}
