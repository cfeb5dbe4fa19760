//! The ways to write a state, or a step, as a predicate that is true in it.

use fastrand::Rng;
use itertools::Itertools as _;

use super::facts::{self, Fact, PARTS, Part, Peer};
use super::runs::State;

/// How a predicate refers to servers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Naming {
    Ids,
    Exists,
    /// A negated `forall`.
    Forall,
    /// `at least` and `at most`.
    Counted,
    /// `anybody`, `majority` and `everybody`.
    Implicit,
}

const NAMINGS: [Naming; 5] =
    [Naming::Ids, Naming::Exists, Naming::Forall, Naming::Counted, Naming::Implicit];

const VARIABLES: [&str; 3] = ["s", "t", "u"];

#[derive(Clone, Debug)]
pub(super) struct Notation {
    naming: Naming,
    /// They are few, so that no other atom makes up for a part that a reduction overlooks.
    parts: Vec<Part>,
    /// Whether it also describes the state before the step.
    is_step: bool,
}

impl Notation {
    /// Returns each part with each naming, in a random order. Most have a second part, and some describe steps.
    pub(super) fn all(rng: &mut Rng) -> Vec<Notation> {
        let notation = |(part, naming)| {
            let second = rng.choice(PARTS).filter(|_| rng.u8(..4) > 0);
            let parts = std::iter::once(part).chain(second).dedup().collect();
            Notation { naming, parts, is_step: rng.u8(..4) == 0 }
        };
        let mut all = PARTS.into_iter().cartesian_product(NAMINGS).map(notation).collect_vec();
        rng.shuffle(&mut all);
        all
    }

    /// Returns the notation in which users copy a state from a counterexample.
    pub(super) fn of_whole_states() -> Notation {
        Notation { naming: Naming::Exists, parts: vec![Part::Whole], is_step: false }
    }

    /// Returns a notation for these parts of a state, with a random naming.
    pub(super) fn of_parts(parts: &[Part], rng: &mut Rng) -> Notation {
        Notation {
            naming: NAMINGS[rng.usize(..NAMINGS.len())],
            parts: parts.to_vec(),
            is_step: false,
        }
    }

    pub(super) fn write(&self, state: &State, rng: &mut Rng) -> String {
        let mut places = (0..state.now.servers.len()).collect_vec();
        rng.shuffle(&mut places);
        // Servers with the same term and log add little.
        let key = |at: &usize| {
            let server = &state.now.servers[*at];
            (server.current_term(), facts::log(server).clone(), server.is_leader())
        };
        let unusual = places.iter().copied().unique_by(key);
        let places = state.actor().into_iter().chain(unusual).chain(places.clone()).unique();
        let places = places.take(rng.usize(2..=VARIABLES.len())).collect_vec();
        let servers = match self.naming {
            Naming::Ids => self.with_ids(state, &places[..places.len().min(2)], rng),
            Naming::Exists | Naming::Forall => self.nested(state, &places, 0, rng),
            Naming::Counted => all(places.iter().map(|it| self.counted(state, *it, rng))),
            Naming::Implicit => all(places.iter().flat_map(|it| self.implicit(state, *it))),
        };
        let history = self.parts.iter().flat_map(|part| {
            let old = self.is_step.then(|| facts::of_history(*part, &state.before.history, "old "));
            facts::of_history(*part, &state.now.history, "")
                .into_iter()
                .chain(old.into_iter().flatten())
        });
        all(history.chain([servers]))
    }

    /// Returns the facts about a server, each with `old ` if it is about the state before the step.
    fn facts(&self, state: &State, at: usize, peer: Peer<'_>) -> Vec<(&'static str, Fact)> {
        let moments = [("", &state.now), ("old ", &state.before)];
        let moments = moments.into_iter().take(1 + usize::from(self.is_step));
        let facts = moments.cartesian_product(&self.parts).flat_map(|((old, moment), part)| {
            facts::of_server(*part, &moment.servers[at], peer).into_iter().map(move |it| (old, it))
        });
        // A vote in a whole state is an id, which would end symmetry reduction.
        let without_id = |(old, fact)| match fact {
            Fact::Claim(it) if self.naming != Naming::Ids => {
                let is_vote = |it: &&str| it.len() == 2 && it.starts_with('v');
                (old, Fact::Claim(it.split(' ').filter(|it| !is_vote(it)).join(" ")))
            }
            fact => (old, fact),
        };
        facts.map(without_id).collect()
    }

    fn describe(
        &self,
        state: &State,
        (at, name): (usize, &str),
        peer: Peer<'_>,
        rng: &mut Rng,
    ) -> String {
        let facts = self.facts(state, at, peer).into_iter();
        all(facts.map(|(old, fact)| spell(&format!("{old}{name}"), &fact, rng)))
    }

    fn with_ids(&self, state: &State, places: &[usize], rng: &mut Rng) -> String {
        let id = |at: &usize| state.now.servers[*at].id;
        all(places.iter().zip(places.iter().rev()).map(|(own, other)| {
            let peer = (id(other), &*id(other).to_string());
            self.describe(state, (*own, &id(own).to_string()), peer, rng)
        }))
    }

    /// Binds a variable for each of the places from `depth` on. Each is described at once, which keeps the evaluation fast.
    fn nested(&self, state: &State, places: &[usize], depth: usize, rng: &mut Rng) -> String {
        let (name, previous) = (VARIABLES[depth], depth.saturating_sub(1));
        let id = |depth: usize| state.now.servers[places[depth]].id;
        let mut parts = VARIABLES[..depth].iter().map(|it| format!("{name} != {it}")).collect_vec();
        parts.push(self.describe(
            state,
            (places[depth], name),
            (id(previous), VARIABLES[previous]),
            rng,
        ));
        if depth == 1 {
            parts.push(self.describe(state, (places[0], VARIABLES[0]), (id(1), name), rng));
        }
        let rest = (depth + 1 < places.len()).then(|| self.nested(state, places, depth + 1, rng));
        let (own, rest) = (all(parts.into_iter()), all(rest.into_iter()));
        if self.naming == Naming::Exists {
            format!("exists server {name}: ({own}) and ({rest})")
        } else {
            format!("not (forall server {name}: ({own}) implies not ({rest}))")
        }
    }

    /// Returns how many servers have all of these facts, with themselves as the peer.
    fn count(&self, state: &State, wanted: &[(&str, Fact)]) -> usize {
        let facts = state
            .now
            .servers
            .iter()
            .enumerate()
            .map(|(at, it)| self.facts(state, at, (it.id, "s")));
        facts.filter(|own| wanted.iter().all(|it| own.contains(it))).count()
    }

    fn counted(&self, state: &State, at: usize, rng: &mut Rng) -> String {
        let peer = (state.now.servers[at].id, "s");
        let count = self.count(state, &self.facts(state, at, peer));
        let (others, text) =
            (state.now.servers.len() - count, self.describe(state, (at, "s"), peer, rng));
        if rng.bool() {
            format!("at least {count} servers s: {text}")
        } else {
            format!("at most {others} servers s: not ({text})")
        }
    }

    /// These words take one claim about the present, which names no variable.
    fn implicit(&self, state: &State, at: usize) -> Vec<String> {
        let (servers, peer) = (state.now.servers.len(), (state.now.servers[at].id, "s"));
        let statement = |(old, fact): (&str, Fact)| {
            let claim = match &fact {
                Fact::Claim(claim) => claim.clone(),
                Fact::Term(field, value) | Fact::Index(field, value) => {
                    format!("{field} = {value}")
                }
                Fact::Formula(_) => return None,
            };
            let word = match self.count(state, &[(old, fact)]) {
                count if count == servers => "everybody",
                count if 2 * count > servers => "majority",
                _ => "anybody",
            };
            (old.is_empty() && !claim.split(' ').contains(&"s")).then(|| format!("{word} {claim}"))
        };
        self.facts(state, at, peer).into_iter().filter_map(statement).collect()
    }
}

fn all(parts: impl Iterator<Item = String>) -> String {
    let parts = parts.map(|it| format!("({it})")).collect_vec();
    if parts.is_empty() { "0 = 0".to_owned() } else { parts.join(" and ") }
}

/// Writes a fact about a server, and a number in one of several ways.
fn spell(server: &str, fact: &Fact, rng: &mut Rng) -> String {
    let (field, value, variable) = match fact {
        Fact::Claim(claim) => return format!("{server} {claim}"),
        Fact::Formula(formula) => return formula.replace('$', server),
        Fact::Term(field, value) => (field, value, Some("term")),
        Fact::Index(field, value) => (field, value, (*value > 0).then_some("index")),
    };
    let number = format!("{server} {field}");
    // After `term at 1`, an offset would belong to the index.
    let takes_offset = !field.starts_with("term at");
    match (rng.u8(..5), variable) {
        (0, _) => format!("{number} >= {value} and {number} <= {value}"),
        (1, _) => format!("not ({number} < {value} or {value} < {number})"),
        (2, _) if takes_offset => format!("{number} + 1 > {value} and {number} - 1 < {value}"),
        (3, Some(domain)) => {
            format!("exists {domain} i, j: i = {value} and j = {number} and i = j")
        }
        _ => format!("{number} = {value}"),
    }
}
