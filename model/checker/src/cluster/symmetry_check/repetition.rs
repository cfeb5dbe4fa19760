//! Repeats noted steps under the renamings.
//!
//! Most nodes treat some servers alike: swapping those gives the same node. Its inputs are completed under these swaps, and
//! its steps are checked under each swap. Every other renaming is one that keeps the order of those servers, after some
//! swaps. So only the renamings that keep their order remain to be checked.

use std::mem::discriminant;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use itertools::Itertools as _;
use raft_core::{Effect, Input, NodeId};
use raft_explore::control::Control;
use raft_view::protocol::Protocol;

use super::noted_steps::{Step, Table, Volatile};
use crate::cluster::rename::Renaming;

/// A step that depends on the names of the servers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Asymmetry {
    /// The server that takes it, and another that does not do the same in its place. They are equal if the ids of its
    /// peers make the difference.
    pub servers: [NodeId; 2],
    /// The input, or `None` for a restart.
    pub input: Option<Input>,
}

/// A renaming that exchanges two servers, and those servers in ascending order.
type Swap<'a> = (&'a Renaming, [NodeId; 2]);

pub(super) struct Repetition<'a> {
    pub(super) protocol: &'a (dyn Protocol + Send + Sync),
    pub(super) renamings: &'a [Renaming],
    pub(super) threads: usize,
    pub(super) control: &'a Control,
}

impl Repetition<'_> {
    /// Returns an asymmetry among the unchecked steps, unless it is stopped first.
    pub(super) fn check(&self, table: &mut Table) -> Option<Asymmetry> {
        let swaps = self.renamings.iter().filter_map(|it| Some((it, it.swapped()?))).collect_vec();
        let alike = self.complete_inputs(table, &swaps)?;
        table.unchecked.sort_unstable();
        let (table, next) = (&*table, AtomicUsize::new(0));
        let work = || {
            let mut renamings =
                std::iter::from_fn(|| self.renamings.get(next.fetch_add(1, Relaxed)));
            renamings.find_map(|it| self.check_under(it, table, (&swaps, &alike)))
        };
        std::thread::scope(|scope| {
            let spawn = |_| std::thread::Builder::new().spawn_scoped(scope, work).ok();
            let others =
                (1..self.threads.min(self.renamings.len())).filter_map(spawn).collect_vec();
            let joined = |it: std::thread::ScopedJoinHandle<'_, _>| {
                it.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
            };
            others.into_iter().fold(work(), |found, it| found.or(joined(it)))
        })
    }

    /// Returns for each node with unchecked steps the swaps that keep it, as bits, and adds its steps under them.
    fn complete_inputs(&self, table: &mut Table, swaps: &[Swap<'_>]) -> Option<Vec<Option<u32>>> {
        let (mut alike, mut done) = (vec![None; table.nodes.items.len()], 0);
        while let Some(&Step { before, input, .. }) = table.unchecked.get(done) {
            self.control.stopped().is_none().then_some(())?;
            let node = &table.nodes.items[before];
            let keeps = |(renaming, ids): &Swap<'_>| {
                !ids.contains(&node.0.id()) && volatile(renaming, node) == *node
            };
            let bits = *alike[before].get_or_insert_with(|| bits_of(swaps, keeps));
            if let Some(peer) = peer_of(&table.inputs.items[input]) {
                for (bit, (renaming, ids)) in swaps.iter().enumerate() {
                    if bits >> bit & 1 == 1 && ids.contains(&peer) {
                        table.add(
                            self.protocol,
                            before,
                            renaming.input(&table.inputs.items[input]),
                        );
                    }
                }
            }
            done += 1;
        }
        Some(alike)
    }

    fn check_under(
        &self,
        renaming: &Renaming,
        table: &Table,
        (swaps, alike): (&[Swap<'_>], &[Option<u32>]),
    ) -> Option<Asymmetry> {
        let itself = bits_of(swaps, |(it, _)| *it == renaming);
        let reordered = bits_of(swaps, |(_, [low, high])| renaming.id(*low) > renaming.id(*high));
        let renamed = vec![std::cell::OnceCell::new(); table.nodes.items.len()];
        let renamed = |node: usize| {
            renamed[node].get_or_init(|| Box::new(volatile(renaming, &table.nodes.items[node])))
        };
        let mut effects = Vec::new();
        for steps in table.unchecked.chunk_by(|a, b| a.before == b.before) {
            let (before, alike) = (steps[0].before, alike[steps[0].before].unwrap_or_default());
            if alike & reordered != 0 && alike & itself == 0 {
                continue;
            }
            self.control.stopped().is_none().then_some(())?;
            let mut scratch = None;
            for step in steps {
                let input = &table.inputs.items[step.input];
                let node = scratch.get_or_insert_with(|| Volatile::clone(renamed(before)));
                effects.clear();
                self.protocol.step(&mut node.0, &mut node.1, renaming.input(input), &mut effects);
                if *node != **renamed(step.after)
                    || !are_renamed(&effects, &table.effects.items[step.effects], renaming)
                {
                    let servers = [table.nodes.items[before].0.id(), renamed(before).0.id()];
                    return Some(Asymmetry { servers, input: Some(input.clone()) });
                }
                // Most steps leave the node as it is.
                scratch.take_if(|_| step.after != before);
            }
        }
        None
    }
}

fn bits_of(swaps: &[Swap<'_>], applies: impl Fn(&Swap<'_>) -> bool) -> u32 {
    swaps.iter().positions(applies).map(|bit| 1 << bit).sum()
}

fn volatile(renaming: &Renaming, (node, memory): &Volatile) -> Volatile {
    renaming.volatile(node, memory)
}

/// Returns the one id of an input that a renaming can change. All of them keep the sets of a membership change.
fn peer_of(input: &Input) -> Option<NodeId> {
    match input {
        Input::Receive { from: peer, .. } | Input::TransferLeadership { to: peer } => Some(*peer),
        _ => None,
    }
}

/// Returns whether effects are the renamed ones of another step. The order of messages does not matter.
pub(super) fn are_renamed(effects: &[Effect], originals: &[Effect], renaming: &Renaming) -> bool {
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
                && write.vote == written.vote.map(|it| renaming.vote(it))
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
