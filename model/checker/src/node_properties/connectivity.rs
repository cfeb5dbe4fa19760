//! Connectivity graphs, which model partial network partitions: they say which servers can send messages to which.

use std::collections::BTreeSet;
use std::fmt;

use itertools::Itertools;
use raft_core::quorum::{Decision, majority};
use raft_core::{NodeId, Variant};

/// The maximum number of servers in a graph, so that its adjacency matrix fits into a `u64`.
const MAX_SERVERS: u64 = 8;

/// A directed graph over the servers n1, n2 and so on, at most eight. A link from one server to another means that
/// messages in that direction are delivered.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Connectivity {
    servers: u64,
    links: u64,
}

/// Returns the bit of a link in the adjacency matrix, or 0 if either id is out of range.
fn bit(from: NodeId, to: NodeId) -> u64 {
    let is_server = |id: NodeId| (1..=MAX_SERVERS).contains(&id.0);
    if is_server(from) && is_server(to) { 1 << ((from.0 - 1) * MAX_SERVERS + to.0 - 1) } else { 0 }
}

impl Connectivity {
    /// Returns the graph in which messages pass between these pairs of servers, in both directions.
    pub fn between(servers: u64, pairs: &[(u64, u64)]) -> Connectivity {
        let both = |(a, b): &(u64, u64)| bit(NodeId(*a), NodeId(*b)) | bit(NodeId(*b), NodeId(*a));
        Connectivity { servers, links: pairs.iter().map(both).fold(0, |all, bits| all | bits) }
    }

    /// Returns the graph in which every server reaches every other one.
    pub fn complete(servers: u64) -> Connectivity {
        Connectivity::between(servers, &pairs(servers))
    }

    /// Returns the graph with one more link, in one direction.
    pub fn with_one_way(self, from: u64, to: u64) -> Connectivity {
        Connectivity { links: self.links | bit(NodeId(from), NodeId(to)), ..self }
    }

    /// Returns all undirected graphs, in which every link works in both directions.
    pub fn all(servers: u64) -> impl Iterator<Item = Connectivity> {
        let graphs = pairs(servers).into_iter().powerset();
        graphs.map(move |chosen| Connectivity::between(servers, &chosen))
    }

    /// Returns one undirected graph from each isomorphism class.
    pub fn up_to_renaming(servers: u64) -> Vec<Connectivity> {
        let mut seen = BTreeSet::new();
        let mut one_of_each: Vec<Connectivity> = Connectivity::all(servers).collect();
        one_of_each.retain(|graph| {
            let is_new = !seen.contains(graph);
            if is_new {
                let names = graph.ids().permutations(graph.ids().count());
                seen.extend(names.map(|names| graph.renamed(&names)));
            }
            is_new
        });
        one_of_each
    }

    /// Returns the graph with its servers permuted: n1 becomes `names[0]`, and so on.
    fn renamed(self, names: &[NodeId]) -> Connectivity {
        let links = self.ids().cartesian_product(self.ids());
        let kept = links.filter(|(from, to)| self.reaches(*from, *to));
        let name = |id: NodeId| names[usize::try_from(id.0 - 1).unwrap_or(0)];
        let links = kept.map(|(from, to)| bit(name(from), name(to))).fold(0, |all, bit| all | bit);
        Connectivity { links, ..self }
    }

    /// Returns whether messages from one server reach another one.
    pub fn reaches(self, from: NodeId, to: NodeId) -> bool {
        self.links & bit(from, to) != 0
    }

    /// Returns whether messages between two servers pass in both directions.
    fn linked(self, a: NodeId, b: NodeId) -> bool {
        self.reaches(a, b) && self.reaches(b, a)
    }

    /// Returns whether enough servers for every decision are mutually connected, that is, form a clique.
    pub fn has_connected_quorum(self, variant: &Variant) -> bool {
        let servers = self.ids().count();
        let quorums = [Decision::Election, Decision::Commit].map(|it| variant.quorum(it, servers));
        self.ids()
            .combinations(quorums.into_iter().fold(majority(servers), usize::max))
            .any(|members| members.iter().array_combinations().all(|[a, b]| self.linked(*a, *b)))
    }

    /// Returns whether some server forms a majority together with its direct neighbours.
    pub fn has_hub(self) -> bool {
        self.ids().any(|hub| {
            let neighbours = self.ids().filter(|other| self.linked(hub, *other)).count();
            neighbours + 1 >= majority(self.ids().count())
        })
    }

    /// Returns the servers that can influence the server `of`: itself, and every server with a path to it.
    pub fn component(self, of: NodeId) -> Vec<NodeId> {
        let mut found = vec![of];
        let mut next = 0;
        while let Some(to) = found.get(next).copied() {
            let more = self.ids().filter(|from| self.reaches(*from, to) && !found.contains(from));
            let more: Vec<NodeId> = more.collect();
            found.extend(more);
            next += 1;
        }
        found
    }

    /// Returns the servers.
    pub fn ids(self) -> impl Iterator<Item = NodeId> + Clone {
        (1..=self.servers).map(NodeId)
    }
}

/// Returns all pairs of servers.
fn pairs(servers: u64) -> Vec<(u64, u64)> {
    (1..=servers).array_combinations().map(|[a, b]| (a, b)).collect()
}

/// Formats the links as `n1-n2, n3>n1`, where `-` is a two-way link and `>` a one-way link.
impl fmt::Display for Connectivity {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let text = |(from, to): (NodeId, NodeId)| {
            let linked = self.linked(from, to);
            let sign = if linked { "-" } else { ">" };
            let is_listed = self.reaches(from, to) && (from < to || !linked);
            is_listed.then(|| format!("{from}{sign}{to}"))
        };
        let links = self.ids().cartesian_product(self.ids()).filter_map(text).join(", ");
        out.write_str(if links.is_empty() { "no links" } else { &links })
    }
}
