//! Decides whether a formula *may* be true in some combination of one state for each server, without trying them all.
//!
//! A server's state is chosen when a variable or a name first refers to it, and only within that quantifier. Two parts of a
//! formula can therefore choose different states for one server. So "no" is certain, and "yes" is only a suspicion.

use std::ops::Range;

use itertools::Itertools as _;
use raft_core::{Bytes, Entry, Payload};
use raft_explore::control::Control;
use raft_view::history::History;

use super::evaluation::State;
use super::footprint::Footprint;
use super::formula::{Domain, Formula, MAX_VARIABLES, Operand, Quantifier, Variable};
use crate::cluster::place;
use crate::cluster::viewed_server::ViewedServer;

/// A set of cluster states, none of which has two leaders of one term.
pub(crate) struct Choices<'a> {
    /// The states of each server. No list is empty.
    pub(crate) servers: &'a [Vec<&'a ViewedServer>],
    /// The server that has taken the last step, as it was before. Without one, `old` refers to the same state.
    pub(crate) before_step: Option<&'a ViewedServer>,
    /// Whether each state stands only for states with its role.
    pub(crate) sees_roles: bool,
    /// Servers with empty disks. They stand in for those that are not chosen yet, and widen no quantifier's range.
    pub(crate) booted: &'a [ViewedServer],
    /// The commands that have been proposed. The set also has each state in which they have exchanged their names.
    pub(crate) commands: &'a [Bytes],
    pub(crate) history: &'a History,
    /// After a stop, the answer is meaningless.
    pub(crate) control: &'a Control,
}

impl Choices<'_> {
    /// Returns whether a formula may be true. It must not refer to the history before a step.
    pub(super) fn may_satisfy(&self, formula: &Formula) -> bool {
        let Footprint { named, commands, .. } = Footprint::of([formula]);
        let places = named.into_iter().map(place).collect_vec();
        let commands = self.commands.iter().filter(|it| commands.contains(it)).collect_vec();
        let mut choosing = Choosing {
            choices: self,
            all: self.servers.iter().flatten().copied().chain(self.before_step).collect(),
            chosen: self.booted.iter().collect(),
            old: self.booted.iter().collect(),
            is_chosen: vec![false; self.booted.len()],
            variables: [0; MAX_VARIABLES],
            names: Vec::new(),
        };
        let namings = self.commands.iter().permutations(commands.len());
        namings.take_while(|_| self.control.stopped().is_none()).any(|names| {
            choosing.names = commands.iter().copied().zip(names).collect();
            choosing.with_named(&places, formula)
        })
    }
}

struct Choosing<'a> {
    choices: &'a Choices<'a>,
    /// The states of all servers.
    all: Vec<&'a ViewedServer>,
    chosen: Vec<&'a ViewedServer>,
    /// The same before the step.
    old: Vec<&'a ViewedServer>,
    is_chosen: Vec<bool>,
    variables: [usize; MAX_VARIABLES],
    /// For each proposed command that the formula names, the name that it has in the servers.
    names: Vec<(&'a Bytes, &'a Bytes)>,
}

impl Choosing<'_> {
    fn state(&self) -> State<'_> {
        let Choices { history, before_step, .. } = self.choices;
        let mut state = State::new(&self.chosen, history);
        if before_step.is_some() {
            state = state.after(&self.old, history);
        }
        state.variables = self.variables;
        state
    }

    fn with_named(&mut self, places: &[usize], formula: &Formula) -> bool {
        match places.split_first() {
            None => self.may_be(true, formula),
            Some((first, rest)) => self.in_some_state(*first, &|it| it.with_named(rest, formula)),
        }
    }

    /// Returns whether something holds for the chosen state of a server or, if there is none yet, for any of its states.
    fn in_some_state(&mut self, place: usize, holds: &dyn Fn(&mut Self) -> bool) -> bool {
        if std::mem::replace(&mut self.is_chosen[place], true) {
            return holds(self);
        }
        let Choices { servers, before_step, sees_roles, booted, control, .. } = self.choices;
        let before = before_step.filter(|it| it.server.id == booted[place].server.id);
        let found = servers[place].iter().take_while(|_| control.stopped().is_none()).any(|it| {
            (self.chosen[place], self.old[place]) = (it, before.unwrap_or(it));
            let leads = it.view.leads.filter(|_| *sees_roles);
            let leaders = self.chosen.iter().filter(|other| other.view.leads == leads);
            (leads.is_none() || leaders.count() == 1) && holds(self)
        });
        (self.chosen[place], self.old[place]) = (&booted[place], &booted[place]);
        self.is_chosen[place] = false;
        found
    }

    fn may_be(&mut self, value: bool, formula: &Formula) -> bool {
        match formula {
            Formula::Not(inner) => self.may_be(!value, inner),
            Formula::And(parts) if value => parts.iter().all(|it| self.may_be(true, it)),
            Formula::Or(parts) if !value => parts.iter().all(|it| self.may_be(false, it)),
            Formula::And(parts) | Formula::Or(parts) => {
                parts.iter().any(|it| self.may_be(value, it))
            }
            Formula::Implies(parts, _) if value => {
                self.may_be(false, &parts[0]) || self.may_be(true, &parts[1])
            }
            Formula::Implies(parts, _) => {
                self.may_be(true, &parts[0]) && self.may_be(false, &parts[1])
            }
            Formula::Quantified(quantifier, variable, body) => {
                self.quantified(value, *quantifier, variable, body)
            }
            Formula::Step(inner) => self.may_be(value, inner),
            Formula::Entries(place, are_equal, Operand::Literal(entry))
                if let Payload::Command(command) = &entry.payload
                    && let Some((_, name)) = self.names.iter().find(|it| it.0 == command) =>
            {
                let entry = Entry { payload: Payload::Command((*name).clone()), ..*entry };
                let renamed = Formula::Entries(place.clone(), *are_equal, Operand::Literal(entry));
                self.state().satisfies(&renamed) == value
            }
            Formula::Is(..)
            | Formula::Member(..)
            | Formula::VotedFor(..)
            | Formula::Same(..)
            | Formula::Numbers(..)
            | Formula::Filled(_)
            | Formula::OfKind(..)
            | Formula::Entries(..)
            | Formula::ReadServed
            | Formula::StaleReadServed => self.state().satisfies(formula) == value,
        }
    }

    fn quantified(
        &mut self,
        value: bool,
        quantifier: Quantifier,
        variable: &Variable,
        body: &Formula,
    ) -> bool {
        let one_suffices = quantifier == if value { Quantifier::Any } else { Quantifier::All };
        let mut values = self.range(variable.domain, one_suffices);
        let mut may = |it| {
            self.variables[variable.slot] = it;
            match variable.domain {
                Domain::Servers => self.in_some_state(it, &|this| this.may_be(value, body)),
                Domain::Indexes { .. } | Domain::Terms => self.may_be(value, body),
            }
        };
        match quantifier {
            Quantifier::All | Quantifier::Any if one_suffices => values.any(may),
            Quantifier::All | Quantifier::Any => values.all(may),
            // The best case for the wanted value: the most servers for which the body is true, or the fewest.
            Quantifier::Majority => {
                (values.len() < 2 * values.filter(|it| may(*it) == value).count()) == value
            }
            Quantifier::AtLeast(count) => {
                (count <= values.filter(|it| may(*it) == value).count()) == value
            }
            Quantifier::Quorum(of) => {
                let agreeing: u64 = values.filter(|it| may(*it) == value).map(|it| 1 << it).sum();
                self.state().is_quorum(of, |id| agreeing >> place(id) & 1 == 1) == value
            }
        }
    }

    /// The range of indexes and terms depends on all servers. Returns the widest possible one, or one that is not wider than any.
    fn range(&self, domain: Domain, is_widest: bool) -> Range<usize> {
        if is_widest && domain != Domain::Servers {
            State::new(&self.all, self.choices.history).domain(domain)
        } else {
            self.state().domain(domain)
        }
    }
}
