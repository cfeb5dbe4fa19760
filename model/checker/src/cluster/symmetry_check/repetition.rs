//! Repeats the steps of one state under the renamings, and compares their results and the guesses that they read.
//!
//! Most steps treat some servers alike: swapping those gives the same node and input. Every renaming is some swaps of
//! neighbours among these, followed by a renaming that keeps their order. So only those two kinds are needed.
//!
//! The reads matter because a step stands for all values of the guesses that it has not read. A renamed step that reads
//! more could agree on the one value that is tried, and differ on another.

use std::mem::discriminant;
use std::sync::{Arc, Mutex, PoisonError};

use itertools::Itertools as _;
use raft_core::{Effect, Input};
use raft_view::protocol::{Protocol, are_equal};
use rustc_hash::FxHashMap;

use super::noted_steps::{Before, Volatile};
use crate::cluster::guesses::{self, Flaw, Guesses, Left, Reads, Values};
use crate::cluster::rename::{ALL_APART, Alike, PLACES, Renaming, peer_of, set_apart};
use crate::cluster::{id, place};

pub(super) struct Repetition<'a> {
    protocol: &'a (dyn Protocol + Send + Sync),
    servers: usize,
    /// All renamings. The first is the identity.
    group: &'a [Renaming],
    /// The renamings that exchange two places, by those places in ascending order.
    swaps: FxHashMap<[usize; 2], &'a Renaming>,
    /// For each way in which servers can be alike, the renamings that are needed.
    needed: Mutex<FxHashMap<Alike, Arc<[&'a Renaming]>>>,
}

/// A step of a state: its input, and the values of the guesses.
pub(super) type Step<'i> = (&'i Input, Values);

/// What a step has done, apart from the node that it leaves.
struct Done {
    effects: Vec<Effect>,
    reads: Reads,
    left: Left,
}

impl Done {
    fn is_renaming_of(&self, original: &Done, by: &Renaming) -> bool {
        (self.reads, self.left) == (original.reads, original.left)
            && are_renamed(&self.effects, &original.effects, by)
    }
}

fn are_same(one: &Volatile, other: &Volatile) -> bool {
    are_equal((&one.0, &one.1), (&other.0, &other.1))
}

impl<'a> Repetition<'a> {
    pub(super) fn new(
        protocol: &'a (dyn Protocol + Send + Sync),
        servers: usize,
        group: &'a [Renaming],
    ) -> Repetition<'a> {
        let swaps = group.iter().filter_map(|it| Some((it.swapped()?.map(place), it))).collect();
        Repetition { protocol, servers, group, swaps, needed: Mutex::default() }
    }

    /// Returns a step that does not commute with a renaming, and that renaming.
    pub(super) fn check<'i>(
        &self,
        before: &Before,
        inputs: impl Iterator<Item = &'i Input>,
    ) -> Option<(Step<'i>, &'a Renaming)> {
        let (alike, guesses) = (self.alike(&before.volatile), self.guesses(before));
        let inputs = inputs.sorted_by_key(|it| peer_of(it)).collect_vec();
        inputs.chunk_by(|a, b| peer_of(a) == peer_of(b)).find_map(|inputs| {
            let alike = peer_of(inputs[0]).map_or(alike, |peer| set_apart(alike, place(peer)));
            self.repeat(&before.volatile, guesses.as_ref(), inputs, &self.needed(alike))
        })
    }

    /// Returns whether a step, once it is renamed `by`, commutes with a further renaming.
    pub(super) fn commutes(
        &self,
        before: &Before,
        step: Step<'_>,
        [by, further]: [&Renaming; 2],
    ) -> bool {
        let guesses = self.guesses(before);
        let [(one, first), (other, second)] = [by, &by.then(further)].map(|by| {
            let mut node = by.volatile(&before.volatile);
            let done = self.take(&mut node, guesses.as_ref(), step, by, Vec::new());
            (node, done)
        });
        second.is_renaming_of(&first, further) && are_same(&further.volatile(&one), &other)
    }

    fn guesses(&self, before: &Before) -> Option<Guesses> {
        before.has_all_guesses.then(|| Guesses::of(&before.volatile.0, self.servers))
    }

    fn alike(&self, node: &Volatile) -> Alike {
        let mut alike = ALL_APART;
        for at in (0..self.servers).filter(|at| id(*at) != node.0.id()) {
            let keeps = |first: &usize| {
                let swap = self.swaps.get(&[*first, at]);
                swap.is_some_and(|it| are_same(&it.volatile(node), node))
            };
            let mut firsts = (0..at).filter(|it| alike[*it] == *it && id(*it) != node.0.id());
            alike[at] = firsts.find(keeps).unwrap_or(at);
        }
        alike
    }

    fn needed(&self, alike: Alike) -> Arc<[&'a Renaming]> {
        let mut all = self.needed.lock().unwrap_or_else(PoisonError::into_inner);
        Arc::clone(all.entry(alike).or_insert_with(|| {
            let neighbours = |at: usize| Some([(0..at).rfind(|it| alike[*it] == alike[at])?, at]);
            let pairs = (0..PLACES).filter_map(neighbours).collect_vec();
            let keeps_order =
                |by: &&Renaming| pairs.iter().all(|[a, b]| by.id(id(*a)) < by.id(id(*b)));
            let swaps = pairs.iter().map(|it| self.swaps[it]);
            swaps.chain(self.group[1..].iter().filter(keeps_order)).collect()
        }))
    }

    /// Takes a step of a node that is renamed `by`, with the guesses that the node has.
    fn step(
        &self,
        (node, memory): &mut Volatile,
        guesses: Option<&Guesses>,
        input: &Input,
        by: &Renaming,
        mut effects: Vec<Effect>,
    ) -> Done {
        effects.clear();
        let mut step = || self.protocol.step(node, memory, by.input(input), &mut effects);
        let Some(guesses) = guesses else {
            step();
            return Done { effects, reads: 0, left: Ok(Values::default()) };
        };
        let ((), reads) = guesses.watch(step);
        Done { effects, reads, left: guesses.left(node, reads, by) }
    }

    /// The same with the guesses of the step, which the node has forgotten again afterwards.
    fn take(
        &self,
        node: &mut Volatile,
        guesses: Option<&Guesses>,
        (input, values): Step<'_>,
        by: &Renaming,
        effects: Vec<Effect>,
    ) -> Done {
        guesses.inspect(|it| it.fill(&mut node.0, &values, by));
        let mut done = self.step(node, guesses, input, by, effects);
        if let Some(guesses) = guesses {
            guesses::forget(&mut node.0);
            if !node.0.is_leader() && guesses.has_strays(&node.0) {
                done.left = Err(Flaw::Moved);
            }
        }
        done
    }

    /// Returns each distinct node after the steps, with its steps. The first is the node before, which most steps leave.
    fn originals<'i>(
        &self,
        node: &Volatile,
        guesses: Option<&Guesses>,
        inputs: &[&'i Input],
    ) -> Vec<(Volatile, Vec<(Step<'i>, Done)>)> {
        let (mut results, mut open) = (vec![(node.clone(), Vec::new())], Vec::new());
        let mut spare = None;
        for input in inputs {
            open.push(Values::default());
            while let Some(values) = open.pop() {
                let (mut after, step) =
                    (spare.take().unwrap_or_else(|| node.clone()), (*input, values));
                let done = self.take(&mut after, guesses, step, &self.group[0], Vec::new());
                guesses.inspect(|it| it.add_others(values, done.reads, &ALL_APART, &mut open));
                match results.iter().position(|it| are_same(&it.0, &after)) {
                    Some(at) => {
                        results[at].1.push((step, done));
                        spare = (at == 0).then_some(after);
                    }
                    None => results.push((after, vec![(step, done)])),
                }
            }
        }
        results
    }

    fn repeat<'i>(
        &self,
        node: &Volatile,
        guesses: Option<&Guesses>,
        inputs: &[&'i Input],
        renamings: &[&'a Renaming],
    ) -> Option<(Step<'i>, &'a Renaming)> {
        let mut results = self.originals(node, guesses, inputs);
        let with_lowest_guesses = |node: &Volatile, by| {
            let mut node = node.clone();
            guesses.inspect(|it| it.fill(&mut node.0, &Values::default(), by));
            node
        };
        // A step that leaves even the guesses as they are can follow another one on the same node.
        let untouched = guesses.map_or(Ok(Values::default()), |it| {
            it.left(&with_lowest_guesses(node, &self.group[0]).0, 0, &self.group[0])
        });
        let is_idle = |((_, values), done): &mut (Step<'_>, Done)| {
            *values == Values::default() && done.left == untouched
        };
        let idle = results[0].1.extract_if(.., is_idle).collect_vec();
        let mut effects = Vec::new();
        for by in renamings {
            let before = by.volatile(node);
            let mut node = with_lowest_guesses(&before, by);
            for (step, original) in &idle {
                let done = self.step(&mut node, guesses, step.0, by, effects);
                if !done.is_renaming_of(original, by) || !are_same(&node, &before) {
                    return Some((*step, by));
                }
                effects = done.effects;
            }
            let mut spare = Some(node);
            for (at, (after, steps)) in results.iter().enumerate() {
                let changed = (at > 0).then(|| by.volatile(after));
                for (step, original) in steps {
                    let mut node = spare.take().unwrap_or_else(|| before.clone());
                    let done = self.take(&mut node, guesses, *step, by, effects);
                    let expected = changed.as_ref().unwrap_or(&before);
                    if !done.is_renaming_of(original, by) || !are_same(&node, expected) {
                        return Some((*step, by));
                    }
                    (effects, spare) = (done.effects, (at == 0).then_some(node));
                }
            }
        }
        None
    }
}

/// Returns whether effects are the renamed ones of another step. The order of messages does not matter.
fn are_renamed(effects: &[Effect], originals: &[Effect], renaming: &Renaming) -> bool {
    let is_send = |it: &&Effect| matches!(it, Effect::Send { .. });
    let agree = |(effect, original): (&Effect, &Effect)| is_renamed(effect, original, renaming);
    let is_sent_as_often = |send: &Effect| {
        effects.iter().filter(|it| agree((it, send))).count()
            == originals.iter().filter(|it| *it == send).count()
    };
    let others = || originals.iter().filter(|it| !is_send(it));
    let own = || effects.iter().filter(|it| !is_send(it));
    effects.len() == originals.len()
        && (effects.iter().zip(originals).all(agree)
            || own().count() == others().count()
                && own().zip(others()).all(agree)
                && originals.iter().filter(is_send).all(is_sent_as_often))
}

/// Compares two effects as far as the model reads them.
fn is_renamed(effect: &Effect, original: &Effect, renaming: &Renaming) -> bool {
    match (effect, original) {
        (
            Effect::Send { to, message, after },
            Effect::Send { to: peer, message: sent, after: mark },
        ) => *to == renaming.id(*peer) && after == mark && message == sent,
        (Effect::Persist { mark, write }, Effect::Persist { mark: number, write: written }) => {
            mark == number
                && write.log == written.log
                && write.vote == written.vote.clone().map(|it| renaming.vote(it))
        }
        (Effect::ReadRefused { id, .. }, Effect::ReadRefused { id: refused, .. }) => id == refused,
        (
            Effect::ProposalRefused { .. }
            | Effect::TransferRefused { .. }
            | Effect::MembershipRefused { .. }
            | Effect::Rejected(_)
            | Effect::Halt(_),
            _,
        ) => discriminant(effect) == discriminant(original),
        _ => effect == original,
    }
}
