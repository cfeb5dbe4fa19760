//! Symmetry reduction for the layered search.
//!
//! A *block* is a set of interchangeable servers: no membership or query tells them apart. Often all servers form one
//! block. A *renaming* permutes the servers' ids within each block.
//!
//! The search stores each server state in one canonical form, which stands for all its renamings. So the same set of
//! states can serve for any server of a block, and a set never has to be renamed.

use std::sync::OnceLock;
use std::sync::atomic::AtomicBool;

use raft_core::{Index, NodeId, Pace, ReadRound, Role};
use rustc_hash::FxHashMap;

use super::ghost::{Ghost, Link, MAX_SERVERS, State, saturated};
use crate::cluster::rename::{ALL_APART, Alike, Renaming};
use crate::cluster::server::Server;
use crate::cluster::{id, place};

/// A block, identified by the lowest place among its servers.
pub(super) type Block = u8;

/// A permutation of the places: for each place, the place that its server moves to.
type Places = [usize; MAX_SERVERS];

/// The partition of the servers into blocks.
pub(super) struct Blocks {
    /// The number of servers.
    pub(super) size: usize,
    /// The block of each place.
    pub(super) of: [Block; MAX_SERVERS],
    /// The places, ordered by block.
    pub(super) places: Places,
    /// All renamings within the blocks. The first is the identity.
    pub(super) renamings: Vec<Renaming>,
    /// The position in `renamings` of each permutation.
    by_places: FxHashMap<Places, usize>,
}

/// Results about one state that are computed along with its first steps, and cached for its later steps.
#[derive(Default)]
pub(super) struct Memo {
    /// The result of `Blocks::alike` for the state.
    pub(super) alike: OnceLock<Alike>,
    /// Whether some step from this state has passed all checks, and changed neither the node nor the rest of the
    /// server. The checks that depend only on the state have then passed, and further steps that change nothing can
    /// skip them.
    pub(super) is_settled: AtomicBool,
}

fn identity() -> Places {
    std::array::from_fn(|place| place)
}

impl Blocks {
    pub(super) fn new(size: usize, renamings: Vec<Renaming>) -> Blocks {
        let moves = |it: &Renaming| identity().map(|from| place(it.id(id(from))));
        let by_places: FxHashMap<_, _> = renamings.iter().map(moves).zip(0..).collect();
        let first = |from: usize| by_places.keys().map(|it| it[from]).fold(from, usize::min);
        let of = identity().map(|from| saturated(first(from) as u64));
        let mut places = identity();
        places.sort_by_key(|place| of[*place]);
        Blocks { size, of, places, renamings, by_places }
    }

    pub(super) fn of_server(&self, server: NodeId) -> Block {
        self.of[place(server)]
    }

    fn renaming(&self, places: &Places) -> &Renaming {
        &self.renamings[self.by_places[places]]
    }

    /// Returns the canonical form of a state: the renaming in which the server has the first place of its block, and
    /// the peers of each block are sorted by what the state records about them.
    pub(super) fn canonical(&self, state: State) -> State {
        let State { server, ghost } = &state;
        let mut order = [Default::default(); MAX_SERVERS];
        for (at, key) in order[..self.size].iter_mut().enumerate() {
            *key = (self.of[at], id(at) != server.id, ghost[at], Relation::of(server, id(at)), at);
        }
        order[..self.size].sort_unstable();
        let (mut places, mut moved) = (identity(), Ghost::default());
        for ((_, _, link, _, from), to) in order[..self.size].iter().zip(self.places) {
            (places[*from], moved[to]) = (to, *link);
        }
        if places == identity() {
            return state;
        }
        State { server: self.renaming(&places).server(server), ghost: moved }
    }

    /// Returns the place of one peer from each class of interchangeable peers in `alike`.
    pub(super) fn distinct_peers(
        &self,
        server: &Server,
        alike: Alike,
    ) -> impl Iterator<Item = usize> + use<> {
        let own = place(server.id);
        (0..self.size).filter(move |at| *at != own && alike[*at] == *at)
    }

    /// Finds the peers that are interchangeable in a state, because swapping their ids leaves the state unchanged. The
    /// result maps each peer's place to the lowest place of its class.
    pub(super) fn alike(&self, server: &Server, ghost: &Ghost) -> Alike {
        let describe = |at: usize| -> (Block, Link, _) {
            (self.of[at], ghost[at], Relation::of(server, id(at)))
        };
        let are_alike = |a: usize, b: usize| {
            let mut swap = identity();
            swap.swap(a, b);
            describe(a) == describe(b) && self.renaming(&swap).server(server) == *server
        };
        let mut alike = ALL_APART;
        for peer in (0..self.size).filter(|it| id(*it) != server.id) {
            let mut earlier = self.distinct_peers(server, alike).take_while(|it| *it < peer);
            alike[peer] = earlier.find(|it| are_alike(*it, peer)).unwrap_or(peer);
        }
        alike
    }
}

/// What a server's state records about one peer, as a key for sorting the peers. It need not be complete: if a field is
/// missing here, two renamings of one state may both be stored, but no state is lost.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Relation {
    progress: Option<(Index, Index, bool, ReadRound)>,
    /// Where the server's state mentions the peer:
    ///
    /// - in its role: as the known leader, as a voter for this candidate, or as a follower that has answered;
    /// - as the target of a leadership transfer;
    /// - as the candidate that the server has voted for: in memory, on disk, and in the last vote that it has sent.
    is_named: (bool, bool, [bool; 3]),
    memory: Option<Index>,
}

impl Relation {
    fn of(server: &Server, peer: NodeId) -> Relation {
        let (mut progress, mut is_target) = (None, false);
        let in_role = match server.node().map(|it| &it.role) {
            None => false,
            Some(Role::Follower { leader, .. }) => *leader == Some(peer),
            Some(Role::PreCandidate { pre_votes: votes } | Role::Candidate { votes }) => {
                votes.contains(&peer)
            }
            Some(Role::Leader(leadership)) => {
                progress = leadership.followers.get(&peer);
                is_target = leadership.transfer == Some(peer);
                leadership.answered.contains(&peer)
            }
        };
        let votes = [
            server.node().and_then(|it| it.voted_for),
            server.disk.voted_for,
            server.released_vote.map(|(_, candidate)| candidate),
        ];
        Relation {
            progress: progress
                .map(|it| (it.match_index, *it.next_index, it.pace == Pace::Probe, it.acked_round)),
            is_named: (in_role, is_target, votes.map(|it| it == Some(peer))),
            memory: server.process.as_ref().and_then(|it| it.memory.get(&peer).copied()),
        }
    }
}
