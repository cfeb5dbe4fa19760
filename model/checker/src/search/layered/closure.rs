//! The two operations on one server's set of elements.
//!
//! - The *closure* of a set adds every element that the server can reach by steps that keep the cell's key, given its
//!   *inbox*: the letters that it can receive. The steps that change the key are not followed, but collected as
//!   *departures*.
//! - A *filter* keeps only the elements that have sent the vote or the acknowledgement that another server has counted.
//!
//! Many cells have the same sets, so the results of both operations are cached.

use std::collections::BTreeMap;
use std::rc::Rc;

use itertools::Itertools as _;
use rustc_hash::FxHashMap;

use super::alarm::Alarm;
use super::blocks::Block;
use super::ghost::Link;
use super::graph::{Edge, Graph, Outputs};
use super::sets::{Bits, EMPTY, Id, SetId, Sets};
use crate::cluster::budget::Used;

/// The inputs that determine a closure. Closures are cached by these inputs.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct Start {
    pub(super) elements: SetId,
    pub(super) inbox: SetId,
    pub(super) used: Used,
    /// The block of the term's winner, if that is another server.
    pub(super) winner: Option<Block>,
}

/// Everything that one server can do from a `Start`: the elements that it reaches and the letters that it sends without
/// changing the key, and the steps by which it can change the key.
pub(super) struct Closure {
    pub(super) elements: SetId,
    pub(super) sent: SetId,
    /// The facts that are reported to the history without changing the key, as ids in `Graph::facts`.
    pub(super) facts: Vec<Id>,
    pub(super) departures: Vec<Departure>,
}

/// The steps from a closure's elements that have the same exit and the same facts, and so change the key in the same
/// way.
pub(super) struct Departure {
    pub(super) exit: Id,
    pub(super) facts: Id,
    /// The elements that these steps lead to.
    pub(super) elements: SetId,
    pub(super) sent: SetId,
}

/// The criterion of a filter: the messages that a candidate or leader has counted from the server whose set is
/// filtered.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct Reliance {
    /// The counted vote or acknowledgement. Here, `is_winner` says whether the counting server had won the term before
    /// this step.
    pub(super) link: Link,
    /// The block of the counting server.
    pub(super) block: Block,
    /// Whether the counting server wins the term with this step.
    pub(super) wins: bool,
}

/// The graph of steps and the sets of elements of one term, with a cache for each operation on them.
pub(super) struct Closures<'a> {
    pub(super) graph: Graph<'a>,
    pub(super) sets: Sets,
    known: FxHashMap<Start, Rc<Closure>>,
    filtered: FxHashMap<(SetId, Reliance), SetId>,
    with_winner: FxHashMap<(Id, usize), Id>,
    with_answers: FxHashMap<SetId, SetId>,
}

impl<'a> Closures<'a> {
    pub(super) fn new(graph: Graph<'a>) -> Closures<'a> {
        let (sets, known, filtered, with_winner, with_answers) = Default::default();
        Closures { graph, sets, known, filtered, with_winner, with_answers }
    }

    pub(super) fn close(&mut self, start: Start) -> Result<Rc<Closure>, Alarm> {
        if let Some(known) = self.known.get(&start) {
            return Ok(Rc::clone(known));
        }
        let inbox = Bits::of(self.graph.letter_sets.get(start.inbox));
        let mut open = self.sets.get(start.elements).to_vec();
        let (mut seen, mut seen_labels) = (Bits::of(&open), Bits::default());
        let (mut reached, mut labels, mut leaving) = (Vec::new(), Vec::new(), Vec::new());
        while !open.is_empty() {
            let mut level = Vec::new();
            for element in std::mem::take(&mut open) {
                match start.winner.and_then(|it| self.naming_winner(element, it)) {
                    Some(named) => open.extend(named.into_iter().filter(|it| seen.insert(*it))),
                    None => level.push(element),
                }
            }
            self.graph.explore(&level, &inbox, start.used)?;
            for element in &level {
                self.graph.edges(*element, &inbox, start.used).for_each(|edge| {
                    if self.graph.outputs[edge.label as usize].exit.is_some() {
                        return leaving.push(edge);
                    }
                    labels.extend(seen_labels.insert(edge.label).then_some(edge.label));
                    open.extend(seen.insert(edge.to).then_some(edge.to));
                });
            }
            reached.append(&mut level);
        }
        let outputs = labels.iter().map(|it| self.graph.outputs[*it as usize]).collect_vec();
        let closure = Rc::new(Closure {
            elements: self.sets.of(reached),
            sent: self.all_sent(outputs.iter().map(|it| it.sent)),
            facts: outputs.iter().map(|it| it.facts).sorted_unstable().dedup().collect(),
            departures: self.departures(leaving),
        });
        self.known.insert(start, Rc::clone(&closure));
        self.known.insert(Start { elements: closure.elements, ..start }, Rc::clone(&closure));
        Ok(closure)
    }

    fn all_sent(&mut self, sets: impl Iterator<Item = SetId>) -> SetId {
        let letters = sets.flat_map(|it| self.graph.letter_sets.get(it)).copied().collect();
        self.graph.letter_sets.of(letters)
    }

    fn departures(&mut self, edges: Vec<Edge>) -> Vec<Departure> {
        let mut by_exit = BTreeMap::<_, (Vec<Id>, Vec<SetId>)>::new();
        for Edge { to, label } in edges {
            let Outputs { sent, facts, exit } = self.graph.outputs[label as usize];
            let (elements, all_sent) =
                by_exit.entry((exit.unwrap_or_default(), facts)).or_default();
            elements.push(to);
            all_sent.push(sent);
        }
        let departure = |((exit, facts), (elements, sent)): (_, (_, Vec<SetId>))| Departure {
            exit,
            facts,
            elements: self.sets.of(elements),
            sent: self.all_sent(sent.into_iter().sorted_unstable().dedup()),
        };
        by_exit.into_iter().map(departure).collect()
    }

    /// Marks the term's winner in a state whose ghost variables do not say yet which peer has won. The key gives only
    /// the winner's block, so this returns a copy of the state for each distinguishable peer of that block. Returns
    /// `None` for a group, and for a state that has a winner marked.
    fn naming_winner(&mut self, element: Id, winner: Block) -> Option<Vec<Id>> {
        let state = self.graph.state(element).filter(|it| !it.knows_winner())?;
        let blocks = self.graph.context.sorter.blocks;
        let alike = self
            .graph
            .memo(element)
            .alike
            .get_or_init(|| blocks.alike(&state.server, &state.ghost));
        let peers =
            blocks.distinct_peers(&state.server, *alike).filter(|it| blocks.of[*it] == winner);
        Some(peers.map(|it| self.with_winner(element, it)).collect())
    }

    /// Returns the element that is like `element`, but has `peer` marked as the term's winner.
    fn with_winner(&mut self, element: Id, peer: usize) -> Id {
        let graph = &mut self.graph;
        *self.with_winner.entry((element, peer)).or_insert_with(|| {
            let mut state = graph.state(element).expect("only a state has links").clone();
            state.ghost[peer].is_winner = true;
            graph.add_state(graph.context.sorter.normal_form(state))
        })
    }

    /// Returns the elements of `set` that have sent the vote or acknowledgement that `reliance` describes, or the whole
    /// set if nothing was counted. A group never qualifies, because its states have not entered this term.
    pub(super) fn filter(&mut self, set: SetId, reliance: Reliance) -> SetId {
        let Reliance { link: need, block, wins } = reliance;
        if !need.counted && need.credited == 0 {
            return set;
        }
        if let Some(known) = self.filtered.get(&(set, reliance)) {
            return *known;
        }
        let (blocks, mut kept) = (self.graph.context.sorter.blocks, Vec::new());
        for element in self.sets.get(set).to_vec() {
            let Some(ghost) = self.graph.state(element).map(|it| it.ghost) else { continue };
            for (peer, link) in ghost.into_iter().enumerate().take(blocks.size) {
                let is_that_server = blocks.of[peer] == block && link.is_winner == need.is_winner;
                let has_sent =
                    need.is_backed_by(link) && (!need.counted || link.heard <= need.asked);
                if is_that_server && has_sent {
                    kept.push(if wins { self.with_winner(element, peer) } else { element });
                }
            }
        }
        let kept = self.sets.of(kept);
        self.filtered.insert((set, reliance), kept);
        kept
    }

    /// Returns `letters` together with the replies that servers of earlier terms give to the questions among them. A
    /// question is a request that a server may answer without entering the request's term (`Sorter::is_question`).
    ///
    /// All groups reply, not only the groups of one cell. In the unsorted run, a server may have replied and then taken
    /// more steps in its old term. The cell then holds the server's later state, but not necessarily the state that
    /// replied.
    pub(super) fn with_answers(&mut self, letters: SetId) -> Result<SetId, Alarm> {
        if let Some(known) = self.with_answers.get(&letters) {
            return Ok(*known);
        }
        let graph = &mut self.graph;
        let is_question = |it: &Id| graph.context.sorter.is_question(&graph.letters[*it].message);
        let questions =
            graph.letter_sets.get(letters).iter().copied().filter(is_question).collect_vec();
        let mut answers = EMPTY;
        if !questions.is_empty() {
            let (groups, inbox) = ((0..graph.groups).collect_vec(), Bits::of(&questions));
            graph.explore(&groups, &inbox, Used::default())?;
            let edges = |group| {
                graph.edges(group, &inbox, Used::default()).filter(move |it| it.to == group)
            };
            let sent =
                (0..graph.groups).flat_map(edges).map(|it| graph.outputs[it.label as usize].sent);
            let sent = sent.sorted_unstable().dedup();
            answers = self.all_sent(sent);
        }
        let all = self.graph.letter_sets.union(letters, answers);
        self.with_answers.insert(letters, all);
        Ok(all)
    }
}
