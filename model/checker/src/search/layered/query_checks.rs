//! Evaluates the formulas of the user's queries in a cell.
//!
//! A formula reads only some fields of a server. The values of these fields are the server's *projection*, and the
//! formula is evaluated on combinations of distinct projections instead of whole states.
//!
//! Unlike a built-in property, a formula may compare any servers in any way. So it is evaluated for every member of a
//! group, and for every renaming of a stored state. Sorting a run can change the order in which commands are proposed,
//! so the formula is also evaluated for every renaming of the commands.
//!
//! A formula with `old` is about a step. The state after any real step lies in some cell. So it suffices to evaluate
//! the formula, in each cell, for every step that has led to one of the cell's server states.

use itertools::Itertools as _;
use raft_explore::Findings;
use rustc_hash::{FxHashMap, FxHashSet};

use super::alarm::{Alarm, unless_broken};
use super::key::{Cell, Key};
use super::layer::Layer;
use super::prophecy::as_real;
use super::sets::{EMPTY, Id, SetId, Sets};
use crate::cluster::budget::value;
use crate::cluster::interner::Interner;
use crate::cluster::rename::Renaming;
use crate::cluster::server::Server;
use crate::cluster::viewed_server::ViewedServer;
use crate::cluster::{id, place};
use crate::query::possibility::Choices;
use crate::query::projection::{Parts, Projection};
use crate::search::bounded_cluster::BoundedCluster;

#[derive(Default)]
pub(super) struct QueryChecks {
    /// The fields of a server that the formulas read.
    parts: Parts,
    /// The initial state of each server.
    booted: Vec<ViewedServer>,
    /// The distinct projections, each with the id of its server.
    projections: Interner<(u64, Projection)>,
    /// For each projection, one server state that has it, on which the formulas can be evaluated.
    servers: Vec<ViewedServer>,
    sets: Sets,
    /// For a projection and a place: the projections that result from renaming the server to that place.
    renamed: FxHashMap<(Id, usize), SetId>,
    /// Maps the projection after a step to the projections that the server can have had before the step, if they
    /// differ.
    earlier: FxHashMap<Id, Vec<Id>>,
    /// The inputs for which the formulas have been evaluated. Each tuple has the set of projections for each place, the
    /// history, and the number of proposals.
    checked: FxHashSet<(Vec<SetId>, Id, u8)>,
    /// The projections of each element. Ids of elements are valid for one term, so each term clears this cache.
    of_elements: FxHashMap<Id, SetId>,
    /// The projections of a set of elements at a place. Each term clears this cache too.
    of_sets: FxHashMap<(SetId, usize), SetId>,
    /// The witnesses (the situations that queries look for) that some cell may contain, as bits.
    pub(super) possible: u64,
}

impl QueryChecks {
    pub(super) fn new(system: &BoundedCluster, booted: &[Server]) -> QueryChecks {
        let parts = Parts::of(system.goals().formulas());
        let booted = booted.iter().cloned().map(ViewedServer::from).collect();
        QueryChecks { parts, booted, ..QueryChecks::default() }
    }

    pub(super) fn begin_term(&mut self) {
        (self.of_elements, self.of_sets) = Default::default();
    }

    /// Evaluates the formulas in the states of a cell. A formula with `old` is evaluated for the stuttering step, in
    /// which nothing changes.
    pub(super) fn check(&mut self, layer: &Layer<'_>, key: &Key, cell: &Cell) -> Result<(), Alarm> {
        let Some(sets) = self.of_cell(layer, key, cell) else { return Ok(()) };
        if !self.checked.insert((sets.clone(), key.history, key.used.proposals)) {
            return Ok(());
        }
        self.evaluate(layer, key, &sets, None)
    }

    /// Evaluates the formulas about steps, once all steps of a term are known.
    pub(super) fn check_steps(&mut self, layer: &Layer<'_>) -> Result<(), Alarm> {
        if !layer.closures.graph.context.system().goals().has_action_property() {
            return Ok(());
        }
        self.add_steps(layer);
        let mut checked = FxHashSet::default();
        for (key, cell) in layer.keys.values().zip(&layer.cells) {
            let Some(sets) = self.of_cell(layer, key, cell) else { continue };
            if !checked.insert((sets.clone(), key.history, key.used.proposals)) {
                continue;
            }
            for after in sets.iter().flat_map(|it| self.sets.get(*it)).copied().collect_vec() {
                for before in self.earlier.get(&after).cloned().into_iter().flatten() {
                    self.evaluate(layer, key, &sets, Some([before, after]))?;
                }
            }
        }
        Ok(())
    }

    /// Adds the steps of this term to `earlier`, under each renaming that the formulas can tell apart.
    fn add_steps(&mut self, layer: &Layer<'_>) {
        let steps = layer.closures.graph.steps.values().unique_by(|step| {
            step.each_ref().map(|it| (it.id, self.parts.project(&ViewedServer::from(it.clone()))))
        });
        for step in steps.collect_vec() {
            for at in 0..self.booted.len() {
                for renaming in self.renamings(layer, &step[0], at) {
                    let [before, after] =
                        step.each_ref().map(|it| self.project(renaming.server(it)));
                    let earlier = self.earlier.entry(after).or_default();
                    earlier
                        .extend((before != after && !earlier.contains(&before)).then_some(before));
                }
            }
        }
    }

    /// Evaluates the formulas on the combinations of one projection from each of `sets`. If `step` is given, it holds
    /// one server's projections before and after a step, and they replace that server's set.
    fn evaluate(
        &mut self,
        layer: &Layer<'_>,
        key: &Key,
        sets: &[SetId],
        step: Option<[Id; 2]>,
    ) -> Result<(), Alarm> {
        let (context, server) =
            (layer.closures.graph.context, |it: &Id| &self.servers[*it as usize]);
        let mut servers =
            sets.iter().map(|it| self.sets.get(*it).iter().map(server).collect_vec()).collect_vec();
        if let Some(after) = step.map(|it| server(&it[1])) {
            servers[place(after.server.id)] = vec![after];
        }
        let choices = Choices {
            servers: &servers,
            before_step: step.map(|it| server(&it[0])),
            sees_roles: self.parts.has_roles(),
            booted: &self.booted,
            commands: &(0..key.used.proposals).map(value).collect_vec(),
            history: &layer.values.histories[key.history],
            control: context.control,
        };
        let Findings { broken, witnessed } =
            context.system().goals().possible_findings(&choices, self.possible);
        self.possible |= witnessed;
        if context.control.stopped().is_some() {
            Err(Alarm::Stopped)
        } else {
            unless_broken(broken)
        }
    }

    /// Returns the set of projections for each place of a cell. Returns `None` if there are no formulas, if the cell is
    /// in a read branch (see `key`), or if some server has no state that corresponds to a state of the real model.
    fn of_cell(&mut self, layer: &Layer<'_>, key: &Key, cell: &Cell) -> Option<Vec<SetId>> {
        if layer.closures.graph.context.system().goals().is_empty() || key.follows_read() {
            return None;
        }
        let sets = (0..self.booted.len()).map(|at| self.of_set(layer, cell.sets[at], at));
        Some(sets.collect_vec()).filter(|it| !it.contains(&EMPTY))
    }

    fn project(&mut self, server: Server) -> Id {
        let server = ViewedServer::from(server);
        let id = self.projections.add((server.server.id.0, self.parts.project(&server)));
        if id as usize == self.servers.len() {
            self.servers.push(server);
        }
        id
    }

    fn of_set(&mut self, layer: &Layer<'_>, set: SetId, place: usize) -> SetId {
        if let Some(known) = self.of_sets.get(&(set, place)) {
            return *known;
        }
        let mut canonical = Vec::new();
        for &element in layer.closures.sets.get(set) {
            if !self.of_elements.contains_key(&element) {
                let servers = layer.closures.graph.servers(element).into_iter();
                let projections = servers.filter_map(as_real).map(|it| self.project(it)).collect();
                self.of_elements.insert(element, self.sets.of(projections));
            }
            canonical.extend_from_slice(self.sets.get(self.of_elements[&element]));
        }
        let mut all = Vec::new();
        for projection in canonical.into_iter().unique() {
            let renamed = self.renamed(layer, projection, place);
            all.extend_from_slice(self.sets.get(renamed));
        }
        let all = self.sets.of(all);
        self.of_sets.insert((set, place), all);
        all
    }

    fn renamed(&mut self, layer: &Layer<'_>, projection: Id, place: usize) -> SetId {
        if let Some(known) = self.renamed.get(&(projection, place)) {
            return *known;
        }
        let server = self.servers[projection as usize].server.clone();
        let renamings = self.renamings(layer, &server, place);
        let all = renamings.map(|it| self.project(it.server(&server))).collect();
        let all = self.sets.of(all);
        self.renamed.insert((projection, place), all);
        all
    }

    /// Returns the renamings that move a server to `place`. If no formula reads the ids of a server's peers, all these
    /// renamings give the same projection, so only the first is returned.
    fn renamings<'a>(
        &self,
        layer: &Layer<'a>,
        server: &Server,
        place: usize,
    ) -> impl Iterator<Item = &'a Renaming> + use<'a> {
        let (all, own) = (&layer.closures.graph.context.sorter.blocks.renamings, server.id);
        let needed = if self.parts.name_peers() { usize::MAX } else { 1 };
        all.iter().filter(move |it| it.id(own) == id(place)).take(needed)
    }
}
