//! The steps of single servers in the current term, stored as a graph so that all cells can share them.
//!
//! A vertex is an *element*: either one server's state in the current term, or a [group](super::past::Group) of states
//! of an earlier term. The sets of a cell consist of elements. The groups have the lowest ids, and the states follow.
//!
//! An edge is a step, with a label that holds its outputs. There are three kinds of steps, which differ in the cells
//! where they are possible:
//!
//! - A *free* step is possible in every cell: an action that no bound counts, or the delivery of one of Raft's messages
//!   from an earlier term.
//! - A *counted* step is an action that counts towards a bound, so it depends on the cell's budgets.
//! - The delivery of a letter is possible in the cells that have that letter.
//!
//! Edges are computed on demand. The threads run the steps in parallel, and then one thread assigns ids to the results
//! in a fixed order. So the graph does not depend on the number of threads.

use raft_explore::System as _;
use raft_explore::control::Control;
use raft_explore::parallel;
use raft_view::history::Fact;

use super::alarm::{Alarm, Condition, require};
use super::blocks::Memo;
use super::ghost::{Ghost, State};
use super::label::{Exit, Label, Letter, Taken};
use super::outcomes::Method;
use super::past::Past;
use super::real_steps::{Answer, Found, Request, Stepper};
use super::sets::{Bits, Id, SetId, Sets};
use super::sorting::{Cause, Sorted, Sorter};
use crate::cluster::budget::Used;
use crate::cluster::interner::Interner;
use crate::cluster::server::Server;
use crate::search::bounded_cluster::BoundedCluster;

/// The number of states whose steps are computed in one parallel batch. Between two batches, the search checks whether
/// it has been stopped.
const BATCH: usize = 512;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Edge {
    pub(super) to: Id,
    pub(super) label: Id,
}

/// The outgoing edges of an element, as far as they have been computed.
#[derive(Default)]
struct Element {
    /// The free steps, or `None` until they are computed. For a group, these are the steps that its members postponed
    /// in their own term, and that enter the current term.
    free: Option<Vec<Edge>>,
    /// The counted steps, for each value of the budgets that has been explored.
    counted: Vec<(Used, Vec<Edge>)>,
    /// The letters whose delivery has been tried.
    tried: Bits,
    /// The deliveries that have an effect, each with the id of its letter.
    by_letter: Vec<(Id, Edge)>,
    memo: Memo,
}

/// A [`Label`] in which each part is replaced by its id.
#[derive(Clone, Copy)]
pub(super) struct Outputs {
    pub(super) sent: SetId,
    pub(super) facts: Id,
    pub(super) exit: Option<Id>,
}

/// The parts of the search that stay constant during a term.
#[derive(Clone, Copy)]
pub(super) struct Context<'a> {
    pub(super) method: Method<'a>,
    pub(super) control: &'a Control,
    pub(super) sorter: Sorter<'a>,
    pub(super) past: &'a Past,
}

impl<'a> Context<'a> {
    pub(super) fn system(&self) -> &'a BoundedCluster {
        self.method.prophecy.system
    }
}

pub(super) struct Graph<'a> {
    pub(super) context: Context<'a>,
    /// The number of groups. Groups have the lowest ids, so this is also the id of the first state.
    pub(super) groups: Id,
    states: Interner<State>,
    elements: Vec<Element>,
    labels: Interner<Label>,
    /// The outputs of each label, indexed by the label's id.
    pub(super) outputs: Vec<Outputs>,
    pub(super) letters: Interner<Letter>,
    pub(super) letter_sets: Sets,
    pub(super) facts: Interner<Vec<Fact>>,
    pub(super) exits: Interner<Exit>,
    /// The steps that take a server into a later term, each with the element that it starts from. They become edges
    /// when the search reaches that term.
    pub(super) postponed: Interner<(Id, Taken)>,
    /// The server before and after each step. They are recorded only if a query is about steps, that is, if it uses
    /// `old`.
    pub(super) steps: Interner<[Server; 2]>,
    /// The number of steps that were tried.
    pub(super) tried: u64,
}

/// The steps of an element that still have to be computed.
struct Wanted {
    element: Id,
    free: bool,
    counted: Option<Used>,
    letters: Vec<Id>,
}

impl<'a> Graph<'a> {
    pub(super) fn new(context: Context<'a>) -> Graph<'a> {
        let groups = context.past.groups.len();
        Graph {
            context,
            groups: Id::try_from(groups).expect("groups have ids"),
            states: Interner::default(),
            elements: std::iter::repeat_with(Element::default).take(groups).collect(),
            labels: Interner::default(),
            outputs: Vec::new(),
            letters: Interner::default(),
            letter_sets: Sets::default(),
            facts: Interner::default(),
            exits: Interner::default(),
            postponed: Interner::default(),
            steps: Interner::default(),
            tried: 0,
        }
    }

    /// Returns the state that an element is, or `None` if the element is a group.
    pub(super) fn state(&self, element: Id) -> Option<&State> {
        Some(&self.states[element.checked_sub(self.groups)?])
    }

    pub(super) fn memo(&self, element: Id) -> &Memo {
        &self.elements[element as usize].memo
    }

    /// Returns the server states that an element stands for: its one state, or all members of its group.
    pub(super) fn servers(&self, element: Id) -> Vec<&Server> {
        match self.state(element) {
            Some(state) => vec![&state.server],
            None => self.context.past.members(element).collect(),
        }
    }

    pub(super) fn into_states(self) -> (impl Iterator<Item = State>, Interner<(Id, Taken)>) {
        (self.states.into_values(), self.postponed)
    }

    /// Returns the element of a state, and adds the state to the graph if it is new. The state must be a result of
    /// `Sorter::normal_form`.
    pub(super) fn add_state(&mut self, state: State) -> Id {
        let element = self.groups + self.states.add(state);
        if element as usize == self.elements.len() {
            self.elements.push(Element::default());
            self.context.system().watch_growth(&self.states[element - self.groups].server);
        }
        element
    }

    fn add_label(&mut self, label: Label) -> Id {
        let id = self.labels.add(label);
        if id as usize == self.outputs.len() {
            let Label { sent, facts, exit } = &self.labels[id];
            let sent = self.letter_sets.of(sent.iter().map(|it| self.letters.id(it)).collect());
            let exit = exit.as_ref().map(|it| self.exits.id(it));
            self.outputs.push(Outputs { sent, facts: self.facts.id(facts), exit });
        }
        id
    }

    /// Returns the edges of an element that has been [explored](Graph::explore) with this inbox and these budgets.
    pub(super) fn edges(
        &self,
        element: Id,
        inbox: &Bits,
        used: Used,
    ) -> impl Iterator<Item = Edge> {
        let Element { free, counted, by_letter, .. } = &self.elements[element as usize];
        let counted = counted.iter().filter(move |it| it.0 == used).flat_map(|it| &it.1);
        let received = by_letter.iter().filter(|it| inbox.contains(it.0)).map(|it| &it.1);
        free.iter().flatten().chain(counted).chain(received).copied()
    }

    /// Computes and stores the steps that `elements` can take with this inbox and these budgets, unless they are stored
    /// already.
    pub(super) fn explore(
        &mut self,
        elements: &[Id],
        inbox: &Bits,
        used: Used,
    ) -> Result<(), Alarm> {
        let mut wanted = Vec::new();
        for &element in elements {
            let (it, is_state) = (&mut self.elements[element as usize], element >= self.groups);
            let (free, letters) = (it.free.is_none(), it.tried.absorb(inbox));
            let counted = (is_state && it.counted.iter().all(|it| it.0 != used)).then_some(used);
            if free && !is_state {
                self.enter_term(element)?;
            }
            if (free && is_state) || counted.is_some() || !letters.is_empty() {
                wanted.push(Wanted { element, free: free && is_state, counted, letters });
            }
        }
        // A group can have thousands of members. Each member becomes a separate `Request`, so that the work can be
        // divided among the threads.
        let members = |it: &Wanted| match self.context.past.groups.get(it.element as usize) {
            Some(group) => group.members.iter().copied().map(Some).collect(),
            None => vec![None],
        };
        let all: Vec<_> =
            wanted.iter().flat_map(|it| members(it).into_iter().map(move |m| (it, m))).collect();
        for batch in all.chunks(BATCH) {
            let answers = self.answers(batch)?;
            batch.iter().zip(answers).for_each(|(request, answer)| self.store(*request, answer));
        }
        for it in &wanted {
            let edges = &mut self.elements[it.element as usize].by_letter;
            edges.sort();
            edges.dedup();
            edges.shrink_to_fit();
        }
        require(!self.context.system().is_endless(), Condition::Bounded)
    }

    /// Returns the server whose steps are to be computed, with its ghost variables and its `Memo`. The server is
    /// `member` if the element is a group, and otherwise the element's own state. A member has no ghost variables.
    fn origin(&self, element: Id, member: Option<Id>) -> (&Server, Option<&Ghost>, &Memo) {
        let past = self.context.past;
        if let Some(member) = member {
            return (&past.servers[member], None, &past.memos[member as usize]);
        }
        let State { server, ghost } = &self.states[element - self.groups];
        (server, Some(ghost), self.memo(element))
    }

    /// Computes the steps of a batch of requests, in parallel.
    fn answers(&self, batch: &[(&Wanted, Option<Id>)]) -> Result<Vec<Answer>, Alarm> {
        let Context { method, control, sorter, past } = self.context;
        if control.stopped().is_some() {
            return Err(Alarm::Stopped);
        }
        let Graph { states, labels, letters, .. } = self;
        let stepper = Stepper { method, sorter, past, states, labels, letters };
        let answer = |&(wanted, member): &(&Wanted, Option<Id>)| {
            let Wanted { element, free, counted, ref letters } = *wanted;
            let (server, ghost, memo) = self.origin(element, member);
            stepper.answer(&Request { server, ghost, memo, free, counted, letters })
        };
        parallel::map(batch, answer).into_iter().collect()
    }

    /// Assigns ids to the new states and labels of an answer, and adds its steps to the element's edges.
    fn store(&mut self, (wanted, member): (&Wanted, Option<Id>), answer: Answer) {
        let Wanted { element, free, counted, .. } = *wanted;
        for after in answer.successors {
            self.steps.add([self.origin(element, member).0.clone(), after]);
        }
        let mut edge = |(state, label): (Option<Found<State>>, Found<Label>)| Edge {
            to: match state {
                None => element,
                Some(Found::Known(state)) => self.groups + state,
                Some(Found::New(state)) => self.add_state(*state),
            },
            label: match label {
                Found::Known(label) => label,
                Found::New(label) => self.add_label(*label),
            },
        };
        let edges: Vec<Edge> = answer.moves.into_iter().map(&mut edge).collect();
        let distinct = |positions: &[usize]| {
            let mut chosen: Vec<Edge> = positions.iter().map(|it| edges[*it]).collect();
            chosen.sort_unstable();
            chosen.dedup();
            chosen.shrink_to_fit();
            chosen
        };
        let stored = &mut self.elements[element as usize];
        if free {
            stored.free = Some(distinct(&answer.free));
        }
        if let Some(used) = counted {
            stored.counted.push((used, distinct(&answer.counted)));
        }
        stored.by_letter.extend(answer.by_letter.iter().map(|(letter, it)| (*letter, edges[*it])));
        answer.postponed.into_iter().for_each(|it| _ = self.postponed.add((element, it)));
        self.tried += answer.tried;
        self.context.control.progress.add(0, answer.tried);
    }

    /// Turns a group's postponed steps into edges, if they enter the current term.
    fn enter_term(&mut self, group: Id) -> Result<(), Alarm> {
        let (Context { sorter, past, .. }, mut edges) = (self.context, Vec::new());
        let postponed = past.groups[group as usize].postponed.values();
        let enters = |it: &&Taken| it.after.iter().any(|it| it.current_term() == sorter.term);
        for taken in postponed.filter(enters) {
            let sorted = sorter.sort((None, &Ghost::default()), Cause::Free, taken.clone())?;
            if let Sorted::Now(Some(state), label) = sorted {
                edges.push(Edge { to: self.add_state(state), label: self.add_label(label) });
            }
        }
        self.elements[group as usize].free = Some(edges);
        Ok(())
    }
}
