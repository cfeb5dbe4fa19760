//! Evaluates the users' formulas in a cell. A formula may compare any two servers, so it sees every member of a group, and
//! every naming of a server's peers. Sorting a run can exchange its commands, so it also sees every naming of those.

use itertools::Itertools as _;
use raft_explore::Findings;
use rustc_hash::{FxHashMap, FxHashSet};

use super::alarm::{Alarm, unless_broken};
use super::blocks::id;
use super::key::{Cell, Key};
use super::layer::Layer;
use super::sets::{Id, SetId, Sets};
use crate::cluster::budget::value;
use crate::cluster::interner::Interner;
use crate::cluster::server::Server;
use crate::cluster::viewed_server::ViewedServer;
use crate::query::possibility::Choices;
use crate::query::projection::{Parts, Projection};
use crate::search::bounded_cluster::BoundedCluster;

pub(super) struct QueryChecks {
    parts: Parts,
    /// Each server as it boots.
    booted: Vec<ViewedServer>,
    /// The distinct projections of each place, and one server that has each.
    projections: Interner<(u64, Projection)>,
    servers: Vec<ViewedServer>,
    sets: Sets,
    /// By a projection and a place: the projections of its renamings to that place.
    renamed: FxHashMap<(Id, usize), SetId>,
    checked: FxHashSet<(Vec<SetId>, Id, u8)>,
    /// These two refer to the elements of the current term.
    of_elements: FxHashMap<Id, SetId>,
    of_sets: FxHashMap<(SetId, usize), SetId>,
    /// The witnesses of queries that some cell may have.
    pub(super) possible: u64,
}

impl QueryChecks {
    pub(super) fn new(system: &BoundedCluster, booted: &[Server]) -> QueryChecks {
        let parts = Parts::of(system.goals().formulas());
        let booted = booted.iter().cloned().map(ViewedServer::from).collect();
        let (projections, servers, sets, renamed, checked, of_elements, of_sets, possible) =
            Default::default();
        QueryChecks {
            parts,
            booted,
            projections,
            servers,
            sets,
            renamed,
            checked,
            of_elements,
            of_sets,
            possible,
        }
    }

    pub(super) fn begin_term(&mut self) {
        (self.of_elements, self.of_sets) = Default::default();
    }

    pub(super) fn check(&mut self, layer: &Layer<'_>, key: &Key, cell: &Cell) -> Result<(), Alarm> {
        let context = layer.closures.graph.context;
        if context.system.goals().is_empty() || key.follows_read() {
            return Ok(());
        }
        let sets =
            (0..self.booted.len()).map(|at| self.of_set(layer, cell.sets[at], at)).collect_vec();
        if !self.checked.insert((sets.clone(), key.history, key.used.proposals)) {
            return Ok(());
        }
        let servers =
            |set| self.sets.get(set).iter().map(|it| &self.servers[*it as usize]).collect();
        let choices = Choices {
            servers: &sets.into_iter().map(servers).collect_vec(),
            booted: &self.booted,
            commands: &(0..key.used.proposals).map(value).collect_vec(),
            history: &layer.values.histories[key.history],
            control: context.control,
        };
        let Findings { broken, witnessed } =
            context.system.goals().possible_findings(&choices, self.possible);
        self.possible |= witnessed;
        if context.control.stopped().is_some() {
            Err(Alarm::Stopped)
        } else {
            unless_broken(broken)
        }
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
                let projections = servers.map(|it| self.project(it.clone())).collect();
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
        let renamings = layer.closures.graph.context.sorter.blocks.renamings.iter();
        let renamings = renamings.filter(|it| it.id(server.id) == id(place));
        let needed = if self.parts.name_peers() { usize::MAX } else { 1 };
        let all = renamings.take(needed).map(|it| self.project(it.server(&server))).collect();
        let all = self.sets.of(all);
        self.renamed.insert((projection, place), all);
        all
    }
}
