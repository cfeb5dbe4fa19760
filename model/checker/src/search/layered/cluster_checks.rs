//! Checks the built-in properties that span several servers, such as Log Matching, in a cell.
//!
//! A cell can stand for millions of combinations of states, too many to check one by one. But each clause of a property
//! reads only a small part of a server, a *feature*, and a cell has few distinct features. So this module builds small
//! artificial clusters from the features, and calls the exact search's [`check_cluster`] on them.
//!
//! **Trusted:** each clause reads no more than one of the following:
//!
//! - one feature of one server, and the history;
//! - one feature each of two servers;
//! - the disks of all servers;
//! - the votes of all servers for the winner.
//!
//! `features` destructures a server's view exhaustively, so a new field does not compile until it is handled there.
//!
//! Two checks are not repeated in later terms: the comparison of two states that are both from earlier terms, and the
//! count of the votes for a leader of an earlier term. The comparison was made in the term of the newer state, and the
//! count in the leader's term. A server that moves on to a later term cannot make these clauses false.

use itertools::Itertools as _;
use raft_core::NodeId;
use raft_view::history::History;
use rustc_hash::{FxHashMap, FxHashSet};

use super::alarm::{Alarm, unless_broken};
use super::blocks::{Block, Blocks};
use super::ghost::{Ghost, Link, MAX_SERVERS};
use super::graph::Context;
use super::key::{Cell, Key};
use super::layer::Layer;
use super::prophecy::is_in_lost_term;
use super::sets::{Bits, Id, SetId, Sets};
use crate::cluster::interner::Interner;
use crate::cluster::rename::Renaming;
use crate::cluster::server::Server;
use crate::cluster::unfolded_server::{UnfoldedLog, UnfoldedServer};
use crate::cluster::{id, place};
use crate::node_properties::property_checks::check_cluster;

/// The part of a server that a feature holds. A `Single` feature is checked by itself, and a feature of another kind is
/// paired with the features of the same kind of another server.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
enum Kind {
    /// The logs in memory and on disk, the term that the server leads, and its commit index. `backs_winner` says
    /// whether its disk has a vote for this term's winner.
    Single { backs_winner: bool },
    /// The log, and the term that the server leads.
    Log,
    /// The log and the term on disk. For a leader, also its log in memory and its match index for one peer of the given
    /// block.
    Match(Block),
    /// The terms in memory and on disk, the vote on disk, and the votes that the server has counted. Only two servers
    /// are considered as candidates or voters: the server itself, and one peer of the given block.
    Votes(Block),
}

/// A part of a server's state, as a view whose other fields are blank. In the view, the server is renamed to n1. If the
/// feature is about a peer, that peer is renamed to n2. So features do not differ by ids alone.
#[derive(Clone, PartialEq, Eq, Hash)]
struct Feature {
    kind: Kind,
    /// The relevant fields of the server's link to the peer, which rule out impossible pairs of features. `None` for a
    /// state of an earlier term.
    link: Option<Link>,
    view: UnfoldedServer,
}

/// Returns all features of a server. `ghost` is `None` for a state of an earlier term.
fn features(blocks: &Blocks, server: &Server, ghost: Option<&Ghost>) -> Vec<Feature> {
    let UnfoldedServer {
        id: own,
        log,
        durable,
        disk_term,
        disk_vote,
        term,
        votes,
        leads,
        elected_in,
        matches,
        commit,
        // No property reads this field. Only a witness does, and the built-in witnesses are looked for in real runs,
        // not in cells.
        entries_applied: _,
    } = UnfoldedServer::of(server);
    let feature = |kind, link: Link, view| Feature { kind, link: ghost.map(|_| link), view };
    let (mut all, blank) = (Vec::new(), || UnfoldedServer::blank(id(0)));
    // The `Match` and `Votes` features compare a server's disk with a peer's state. A server in a lost term (see
    // `prophecy`) still has the disk that was checked in an earlier term, so it needs neither feature. The exception
    // is a server that has counted votes: those are in memory, and `Votes` holds them too.
    let has_disk = !is_in_lost_term(server) || !votes.is_empty();
    for peer in (0..blocks.size).filter(|it| id(*it) != own && has_disk) {
        let (block, link) = (blocks.of[peer], ghost.map_or_else(Link::default, |it| it[peer]));
        let Link { is_winner, acked, credited, .. } = link;
        let matches =
            matches.iter().filter(|it| it.0 == id(peer)).map(|it| (id(1), it.1)).collect();
        let log = if leads.is_some() { log.clone() } else { UnfoldedLog::default() };
        let view =
            UnfoldedServer { log, durable: durable.clone(), disk_term, leads, matches, ..blank() };
        all.push(feature(
            Kind::Match(block),
            Link { is_winner, acked, credited, ..Link::default() },
            view,
        ));

        let rename = |it: &NodeId| [own, id(peer)].iter().position(|name| name == it).map(id);
        let votes = votes.iter().filter_map(rename).sorted().collect();
        let disk_vote = disk_vote.as_ref().and_then(rename);
        let view = UnfoldedServer { disk_term, disk_vote, term, votes, ..blank() };
        all.push(feature(
            Kind::Votes(block),
            Link { acked: 0, credited: 0, confirmed: 0, waits: 0, ..link },
            view,
        ));
    }
    let view = UnfoldedServer { log: log.clone(), leads, ..blank() };
    all.push(feature(Kind::Log, Link::default(), view));
    let is_winner =
        |it: NodeId| ghost.and_then(|all| all.get(place(it))).is_some_and(|it| it.is_winner);
    let (kind, elected_in) =
        (Kind::Single { backs_winner: disk_vote.is_some_and(is_winner) }, ghost.and(elected_in));
    let view = UnfoldedServer { log, durable, leads, elected_in, commit, ..blank() };
    all.push(feature(kind, Link::default(), view));
    all
}

/// The checker for the cells of one term. It caches the features of each element and set, and remembers which
/// combinations it has checked.
#[derive(Default)]
pub(super) struct ClusterChecks {
    features: Interner<Feature>,
    sets: Sets,
    of_elements: FxHashMap<Id, SetId>,
    /// For each set of elements: its features of the kind `Single`, and its other features.
    of_sets: FxHashMap<SetId, (SetId, SetId)>,
    facing: FxHashMap<(SetId, Block, bool), SetId>,
    checked_singles: FxHashSet<([SetId; MAX_SERVERS], Id)>,
    checked_sets: FxHashSet<(SetId, SetId)>,
    checked_pairs: FxHashSet<(Id, Id)>,
}

impl ClusterChecks {
    pub(super) fn check(&mut self, layer: &Layer<'_>, key: &Key, cell: &Cell) -> Result<(), Alarm> {
        let context = layer.closures.graph.context;
        let Blocks { size, of: block, .. } = *context.sorter.blocks;
        let features = cell.sets.map(|it| self.of_set(layer, it));
        if self.checked_singles.insert((features.map(|it| it.0), key.history)) {
            let view = |it: &(SetId, _)| {
                self.sets.get(it.0).iter().map(|it| &self.features[*it]).collect()
            };
            let singles: Vec<Vec<&Feature>> = features[..size].iter().map(view).collect();
            check_singles(context, &singles, &layer.values.histories[key.history])?;
        }
        for [a, b] in (0..size).array_combinations() {
            let [left, right] = [(a, b), (b, a)].map(|(from, to)| {
                self.facing(features[from].1, block[to], key.slots[to].is_winner)
            });
            if self.checked_sets.insert((left, right)) {
                self.check_pairs(context, left, right)?;
            }
        }
        Ok(())
    }

    fn of_set(&mut self, layer: &Layer<'_>, set: SetId) -> (SetId, SetId) {
        let ClusterChecks { features: table, sets, of_elements, of_sets, .. } = self;
        let graph = &layer.closures.graph;
        *of_sets.entry(set).or_insert_with(|| {
            let (mut seen, mut seen_sets, mut all) = (Bits::default(), Bits::default(), Vec::new());
            for element in layer.closures.sets.get(set) {
                let own = *of_elements.entry(*element).or_insert_with(|| {
                    let ghost = graph.state(*element).map(|it| &it.ghost);
                    let of_server = |it| features(graph.context.sorter.blocks, it, ghost);
                    let all = graph.servers(*element).into_iter().flat_map(of_server);
                    sets.of(all.map(|it| table.add(it)).collect())
                });
                if seen_sets.insert(own) {
                    all.extend(sets.get(own).iter().filter(|it| seen.insert(**it)));
                }
            }
            let (singles, others) =
                all.into_iter().partition(|it| matches!(table[*it].kind, Kind::Single { .. }));
            (sets.of(singles), sets.of(others))
        })
    }

    /// Returns the features in `set` that can be paired with a particular peer, given that peer's block and whether it
    /// is the winner.
    fn facing(&mut self, set: SetId, block: Block, is_winner: bool) -> SetId {
        let ClusterChecks { features, sets, facing, .. } = self;
        *facing.entry((set, block, is_winner)).or_insert_with(|| {
            let faces = |id: &Id| match &features[*id] {
                Feature { kind: Kind::Match(to) | Kind::Votes(to), link, .. } => {
                    *to == block && link.is_none_or(|it| it.is_winner == is_winner)
                }
                _ => true,
            };
            sets.of(sets.get(set).iter().copied().filter(faces).collect())
        })
    }

    /// Checks each pair of features of the same kind from two servers, unless both are from earlier terms, or their
    /// links show that one server has relied on a message that the other has not sent.
    fn check_pairs(
        &mut self,
        context: Context<'_>,
        left: SetId,
        right: SetId,
    ) -> Result<(), Alarm> {
        let swap = &Renaming::all(2)[1];
        for (&a, &b) in self.sets.get(left).iter().cartesian_product(self.sets.get(right)) {
            let [one, other] = [a, b].map(|it| &self.features[it]);
            let [ours, theirs] = [one.link, other.link].map(Option::unwrap_or_default);
            let meet = std::mem::discriminant(&one.kind) == std::mem::discriminant(&other.kind)
                && one.link.or(other.link).is_some()
                && ours.is_backed_by(theirs)
                && theirs.is_backed_by(ours);
            if meet && self.checked_pairs.insert((a.min(b), a.max(b))) {
                check(context, &[&one.view, &other.view.renamed(swap)], &History::default())?;
            }
        }
        Ok(())
    }
}

fn check(
    context: Context<'_>,
    servers: &[&UnfoldedServer],
    history: &History,
) -> Result<(), Alarm> {
    unless_broken(context.system().reported(check_cluster(servers, history).0.bits()))
}

/// Checks the clauses that read one server, or the disks or votes of all servers. `singles` has the `Single` features
/// of each place.
///
/// First, each feature is checked in a cluster in which every disk has all decided entries, so that the clauses about
/// disks hold. Then each decided entry is checked in the cluster that is worst for it: from each server's features, a
/// disk that lacks the entry is chosen if there is one.
fn check_singles(
    context: Context<'_>,
    singles: &[Vec<&Feature>],
    history: &History,
) -> Result<(), Alarm> {
    let check =
        |servers: Vec<UnfoldedServer>| check(context, &servers.iter().collect_vec(), history);
    let with_disk = |at, durable: &UnfoldedLog| UnfoldedServer {
        durable: durable.clone(),
        ..UnfoldedServer::blank(id(at))
    };
    let decided = history.decided.iter().map(|it| it.entry.clone()).collect_vec().into();
    let backs =
        |at: usize| singles[at].iter().all(|it| it.kind == Kind::Single { backs_winner: true });
    let now = context.sorter.term;
    for (own, features) in
        singles.iter().enumerate().unique_by(|(at, it)| (context.sorter.blocks.of[*at], *it))
    {
        for Feature { view, .. } in features {
            let mut servers = (0..singles.len()).map(|at| with_disk(at, &decided)).collect_vec();
            servers[own] = UnfoldedServer {
                id: id(own),
                durable: UnfoldedLog::clone(&decided),
                term: now,
                ..view.clone()
            };
            for (at, server) in servers.iter_mut().enumerate().filter(|_| view.elected_in.is_some())
            {
                (server.disk_term, server.disk_vote) = (now, backs(at).then_some(id(own)));
            }
            check(servers)?;
        }
    }
    for (index, decided) in history.indexed() {
        let has = |it: &&&Feature| {
            let disk = it.view.durable.view();
            (disk.has(index, &decided.entry), disk.has_whole(index, &decided.entry))
        };
        let worst = |at: usize| {
            singles[at].iter().min_by_key(has).map(|it| with_disk(at, &it.view.durable))
        };
        check((0..singles.len()).filter_map(worst).collect())?;
    }
    Ok(())
}
