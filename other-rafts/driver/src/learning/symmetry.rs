//! The group of renamings of the servers, for symmetry reduction.

use itertools::Itertools as _;

use crate::bounds::Bounds;
use crate::interface::view::View;

/// A group of renamings. Each has a number; number 0 moves nothing.
pub(crate) struct Renamings {
    /// For each renaming, the new place of the server at each place.
    places: Vec<Vec<usize>>,
    /// `products[first][second]` does what both do, one after the other.
    products: Vec<Vec<usize>>,
}

/// Returns the place of a server in lists of all.
pub(crate) fn place(server: u64) -> usize {
    usize::try_from(server.wrapping_sub(1)).unwrap_or(usize::MAX)
}

impl Renamings {
    /// Returns the renamings that leave each set of members as it is; without symmetry, only the first.
    pub(crate) fn new(bounds: &Bounds, symmetry: bool) -> Renamings {
        let count = place(bounds.servers) + 1;
        let keeps = |places: &Vec<usize>| {
            let mut sets = bounds.members.iter().flat_map(|m| [&m.voters, &m.learners]);
            sets.all(|set| set.iter().all(|id| set.contains(&(places[place(*id)] as u64 + 1))))
        };
        let all = (0..count).permutations(count).filter(keeps);
        let places = all.take(if symmetry { usize::MAX } else { 1 }).collect_vec();
        let product = |first: &Vec<usize>, second: &Vec<usize>| {
            let both = first.iter().map(|place| second[*place]).collect_vec();
            places.binary_search(&both).expect("the renamings are a group, and sorted")
        };
        let row = |first| places.iter().map(|second| product(first, second)).collect();
        Renamings { products: places.iter().map(row).collect(), places }
    }

    pub(crate) fn all(&self) -> std::ops::Range<usize> {
        0..self.places.len()
    }

    /// Returns whether there is a renaming that moves something.
    pub(crate) fn is_used(&self) -> bool {
        self.places.len() > 1
    }

    pub(crate) fn places(&self) -> &[Vec<usize>] {
        &self.places
    }

    pub(crate) fn server(&self, by: usize, server: u64) -> u64 {
        self.places[by][place(server)] as u64 + 1
    }

    /// `orbit` is something under each renaming. Returns its member at `first` under each renaming.
    pub(crate) fn orbit_of(&self, orbit: &[u32], first: usize) -> Box<[u32]> {
        self.products[first].iter().map(|product| orbit[*product]).collect()
    }

    /// Returns whether a renaming turns one view into another, as far as the paper has names for its fields.
    pub(crate) fn turns(&self, by: usize, a: &View, b: &View) -> bool {
        let new = |server| self.server(by, server);
        (a.term, a.role, a.snapshot, a.commit, a.applied)
            == (b.term, b.role, b.snapshot, b.commit, b.applied)
            && (&a.log, &a.commands) == (&b.log, &b.commands)
            && (a.voted_for.map(new), a.leader.map(new)) == (b.voted_for, b.leader)
            && a.followers.iter().all(|(id, known)| b.followers.get(&new(*id)) == Some(known))
    }
}
