//! An iterative version of Tarjan's algorithm for strongly connected components, on a graph that is built on the fly.
//! It is independent of Raft. The [`Outcome`] of every node is memoized, so a later search stops at nodes that an
//! earlier search has finished.

use std::ops::{BitOr, BitOrAssign};

use rustc_hash::FxHashMap;

/// A set of flags that describes the parts of the graph that a node can reach without passing through the goal.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Outcome(pub(super) u8);

impl Outcome {
    /// Every fair run reaches the goal.
    pub(crate) const REACHED: Outcome = Outcome(0);
    /// A fair cycle is reachable, but its component has an exit.
    pub(crate) const LOOP: Outcome = Outcome(1);
    /// A node is reachable that cannot reach the goal, or that violates the property by itself. The search ends at the
    /// first such node, so the other flags may be incomplete.
    pub(crate) const STUCK: Outcome = Outcome(2);
    /// The result is undecided, because a reachable part of the graph is infinite, or has a cycle of deliveries that
    /// has an exit and may be unfair.
    pub(crate) const UNBOUNDED: Outcome = Outcome(4);
    /// The search gave up, because the graph is too large or because it was cancelled.
    pub(crate) const ABORTED: Outcome = Outcome(8);

    /// Returns whether any of `flags` is set.
    pub(crate) fn has(self, flags: Outcome) -> bool {
        self.0 & flags.0 != 0
    }

    pub(crate) fn is_undecided(self) -> bool {
        self.has(Outcome::UNBOUNDED | Outcome::ABORTED)
    }

    /// Returns whether this outcome violates the property. A fair cycle with an exit is a violation only if the
    /// property must hold in every fair run, and not just with probability 1.
    pub(crate) fn violates(self, demands_every_run: bool) -> bool {
        self.has(Outcome::STUCK) || demands_every_run && self.has(Outcome::LOOP)
    }
}

impl BitOr for Outcome {
    type Output = Outcome;

    fn bitor(self, other: Outcome) -> Outcome {
        Outcome(self.0 | other.0)
    }
}

impl BitOrAssign for Outcome {
    fn bitor_assign(&mut self, other: Outcome) {
        self.0 |= other.0;
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum EdgeKind {
    /// A delivery, a write or an apply. A cycle of only such edges is a livelock.
    Work,
    /// A timeout, a client's request, or bookkeeping.
    Time,
    /// Ends a period, when every election timer has fired, been reset or been inactive since the previous accepting
    /// edge. So a cycle that contains such an edge is fair, like an accepting cycle of a Büchi automaton.
    Accepting,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Edge {
    pub(super) to: u32,
    pub(super) kind: EdgeKind,
    /// The id of the action, or `None` for an edge that only updates the scheduler's own state.
    pub(super) action: Option<u32>,
}

/// A component with a fair cycle, or a single node that violates the property.
pub(super) struct Component {
    pub(super) nodes: Vec<u32>,
    pub(super) has_exit: bool,
}

/// The mark of an unvisited node. The mark of an *open* node, which is on Tarjan's stack, is its stack position plus 1.
const NEW: u32 = 0;
/// This bit is set in the mark of a node whose component is complete. The low bits of that mark hold the node's
/// [`Outcome`].
const CLOSED: u32 = 1 << 31;

/// A frame of the depth-first search: a node whose edges are being explored.
struct Frame {
    position: u32,
    /// Tarjan's lowlink: the lowest stack position of an open node that this node is known to reach.
    low: u32,
    first_edge: usize,
    next_edge: usize,
    first_inner_edge: usize,
    outcome: Outcome,
    has_exit: bool,
}

#[derive(Default)]
pub(super) struct Components {
    marks: Vec<u32>,
    /// The components that counterexamples are built from.
    pub(super) found: Vec<Component>,
    /// Tarjan's stack: the visited nodes whose component is not complete yet.
    open: Vec<u32>,
    frames: Vec<Frame>,
    /// The edges of the nodes in `frames`.
    edges: Vec<Edge>,
    /// The edges between open nodes, as (stack position of the source, stack position of the target, kind).
    inner_edges: Vec<(u32, u32, EdgeKind)>,
}

impl Components {
    /// Returns the outcome of the node `start`. The callback `expand` appends the outgoing edges of a node, or returns
    /// the node's outcome if it is terminal.
    pub(super) fn outcome(
        &mut self,
        start: u32,
        mut expand: impl FnMut(u32, &mut Vec<Edge>) -> Option<Outcome>,
    ) -> Outcome {
        let mut next = (self.mark(start) == NEW).then_some(start);
        loop {
            if let Some(node) = next.take() {
                let first_edge = self.edges.len();
                match expand(node, &mut self.edges) {
                    Some(Outcome::ABORTED) => return self.unwind(NEW, Outcome::ABORTED),
                    Some(leaf) => self.close_leaf(node, leaf),
                    None => self.enter(node, first_edge),
                }
            }
            let Some(frame) = self.frames.last_mut() else { return closed(self.mark(start)) };
            if frame.outcome.has(Outcome::STUCK) {
                // Every node on the stack can reach the current node, so all of them have the outcome `STUCK` too.
                return self.unwind(CLOSED | u32::from(Outcome::STUCK.0), Outcome::STUCK);
            }
            let Some(edge) = self.edges.get(frame.next_edge) else {
                self.leave();
                continue;
            };
            match self.marks.get(edge.to as usize).copied().unwrap_or(NEW) {
                // Do not advance `next_edge`: this edge is examined again after its target has been visited.
                NEW => next = Some(edge.to),
                mark if mark & CLOSED != 0 => {
                    frame.outcome |= closed(mark);
                    frame.has_exit = true;
                    frame.next_edge += 1;
                }
                mark => {
                    frame.low = frame.low.min(mark - 1);
                    self.inner_edges.push((frame.position, mark - 1, edge.kind));
                    frame.next_edge += 1;
                }
            }
        }
    }

    pub(super) fn is_visited(&self, node: u32) -> bool {
        self.mark(node) != NEW
    }

    fn mark(&self, node: u32) -> u32 {
        self.marks.get(node as usize).copied().unwrap_or(NEW)
    }

    fn set_mark(&mut self, node: u32, mark: u32) {
        if self.marks.len() <= node as usize {
            self.marks.resize(node as usize + 1, NEW);
        }
        self.marks[node as usize] = mark;
    }

    fn close_leaf(&mut self, node: u32, outcome: Outcome) {
        self.set_mark(node, CLOSED | u32::from(outcome.0));
        if outcome.has(Outcome::STUCK) {
            self.found.push(Component { nodes: vec![node], has_exit: false });
        }
    }

    fn enter(&mut self, node: u32, first_edge: usize) {
        assert!(self.edges.len() > first_edge, "time passes in every state");
        let position = u32::try_from(self.open.len()).expect("nodes are numbered with 32 bits");
        self.open.push(node);
        self.set_mark(node, position + 1);
        self.frames.push(Frame {
            position,
            low: position,
            first_edge,
            next_edge: first_edge,
            first_inner_edge: self.inner_edges.len(),
            outcome: Outcome::REACHED,
            has_exit: false,
        });
    }

    /// Pops the frame of a node whose edges have all been explored. If that node is the root of a component, completes
    /// the component.
    fn leave(&mut self) {
        let Some(frame) = self.frames.pop() else { return };
        self.edges.truncate(frame.first_edge);
        if frame.low < frame.position {
            let parent = self.frames.last_mut().expect("an earlier open node has a frame");
            parent.low = parent.low.min(frame.low);
            parent.outcome |= frame.outcome;
            parent.has_exit |= frame.has_exit;
            return;
        }
        let (nodes, edges) =
            (&self.open[frame.position as usize..], &self.inner_edges[frame.first_inner_edge..]);
        let own = if !frame.has_exit {
            Outcome::STUCK
        } else if edges.iter().any(|(_, _, kind)| *kind == EdgeKind::Accepting) {
            Outcome::LOOP
        } else if has_livelock(edges) {
            Outcome::UNBOUNDED
        } else {
            Outcome::REACHED
        };
        if own.violates(true) {
            self.found.push(Component { nodes: nodes.to_vec(), has_exit: frame.has_exit });
        }
        for node in self.open.drain(frame.position as usize..) {
            self.marks[node as usize] = CLOSED | u32::from((frame.outcome | own).0);
        }
        self.inner_edges.truncate(frame.first_inner_edge);
    }

    /// Ends the search early, and gives all open nodes the same mark.
    fn unwind(&mut self, mark: u32, outcome: Outcome) -> Outcome {
        for node in self.open.drain(..) {
            self.marks[node as usize] = mark;
        }
        self.frames.clear();
        self.edges.clear();
        self.inner_edges.clear();
        outcome
    }
}

fn closed(mark: u32) -> Outcome {
    debug_assert!(mark & CLOSED != 0);
    Outcome(mark.to_le_bytes()[0])
}

/// Returns whether the [`EdgeKind::Work`] edges contain a cycle, using Kahn's topological sort.
fn has_livelock(edges: &[(u32, u32, EdgeKind)]) -> bool {
    let mut nodes: FxHashMap<u32, (usize, Vec<u32>)> = FxHashMap::default();
    for (from, to, _) in edges.iter().filter(|(_, _, kind)| *kind == EdgeKind::Work) {
        nodes.entry(*from).or_default().1.push(*to);
        nodes.entry(*to).or_default().0 += 1;
    }
    let mut sources: Vec<u32> =
        nodes.iter().filter(|(_, (arriving, _))| *arriving == 0).map(|(it, _)| *it).collect();
    while let Some((_, successors)) = sources.pop().and_then(|it| nodes.remove(&it)) {
        for successor in successors {
            let (arriving, _) = nodes.entry(successor).or_default();
            *arriving -= 1;
            sources.extend((*arriving == 0).then_some(successor));
        }
    }
    !nodes.is_empty()
}
