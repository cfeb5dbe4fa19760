//! The symmetry group of a system, with lookup tables for composition and inversion.

use std::sync::OnceLock;

use itertools::Itertools as _;

use crate::system::MAX_SERVERS;

/// A permutation of the servers, identified by its index in [`System::renamings`](crate::System::renamings). Index 0 is
/// the identity.
pub(super) type Renaming = u8;

/// The number of bits needed to store a [`Renaming`].
pub(super) const RENAMING_BITS: u32 = 7;

const _: () = assert!(MAX_SERVERS <= 5, "5! renamings fit into 7 bits");

/// An upper bound on the number of ways to order the servers by signature, with ties allowed.
const PATTERNS: usize = MAX_SERVERS.pow(5);

pub(super) struct Group {
    places: Vec<Vec<usize>>,
    /// The composition table: `after[second][first]` is the renaming that applies `first` and then `second`.
    after: Vec<[Renaming; 1 << RENAMING_BITS]>,
    inverses: Vec<Renaming>,
    /// The cached results of [`Group::sorting`], indexed by the relative order of the servers' signatures.
    sorting: Vec<OnceLock<Vec<Renaming>>>,
}

impl Group {
    /// # Panics
    ///
    /// If the renamings do not form a group.
    pub(super) fn new(places: Vec<Vec<usize>>) -> Group {
        let numbers: std::collections::HashMap<_, _> = places.iter().cloned().zip(0..).collect();
        let compositions = |second: &Vec<usize>| {
            let mut all = [0; 1 << RENAMING_BITS];
            for (composed, first) in all.iter_mut().zip(&places) {
                *composed = numbers[&first.iter().map(|place| second[*place]).collect_vec()];
            }
            all
        };
        let after = places.iter().map(compositions).collect_vec();
        let inverse = |row: &[Renaming; 1 << RENAMING_BITS]| {
            (0..).zip(row).find(|it| *it.1 == 0).expect("a group").0
        };
        let (inverses, sorting) =
            (after.iter().map(inverse).collect(), vec![OnceLock::new(); PATTERNS]);
        Group { places, after, inverses, sorting }
    }

    pub(super) fn all(&self) -> impl Iterator<Item = Renaming> + use<> {
        (0..).take(self.places.len())
    }

    pub(super) fn server_count(&self) -> usize {
        self.places[0].len()
    }

    /// Returns a renaming as a permutation: element `i` is the new index of server `i`.
    #[inline]
    pub(super) fn places(&self, renaming: Renaming) -> &[usize] {
        &self.places[usize::from(renaming)]
    }

    /// Returns one row of the composition table: element `first` is the renaming that applies `first` and then
    /// `second`.
    #[inline]
    pub(super) fn followed_by(&self, second: Renaming) -> &[Renaming; 1 << RENAMING_BITS] {
        &self.after[usize::from(second)]
    }

    #[inline]
    pub(super) fn inverse(&self, renaming: Renaming) -> Renaming {
        self.inverses[usize::from(renaming)]
    }

    /// Returns the renamings that put the servers' signatures into the lexicographically smallest order. Only these
    /// renamings are candidates for producing the canonical key.
    pub(super) fn sorting(&self, signatures: &[u64]) -> &[Renaming] {
        let rank = |own: &u64| signatures.iter().filter(|other| *other < own).count();
        let pattern = signatures.iter().fold(0, |all, own| all * MAX_SERVERS + rank(own));
        self.sorting[pattern].get_or_init(|| {
            self.all().min_set_by_key(|renaming| {
                let mut moved = [0; MAX_SERVERS];
                self.places(*renaming)
                    .iter()
                    .zip(signatures)
                    .for_each(|(to, own)| moved[*to] = rank(own));
                moved
            })
        })
    }
}
