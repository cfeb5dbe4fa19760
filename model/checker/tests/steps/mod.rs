//! `raft-steps` finds what is wrong, accepts what is harmless, and leaves no gap to the proof or to real clusters.

mod harmless;
mod lean;
mod mistakes;
mod no_gap;
mod random;

use raft_steps::{Case, Size};

/// Returns the same random cases every time.
fn cases(size: Size, seed: u64) -> impl Iterator<Item = Case> {
    let mut random = fastrand::Rng::with_seed(seed);
    std::iter::repeat_with(move || Case::draw(&size, &mut || random.u64(..))).flatten()
}

/// A size that has every case of the other tests.
fn huge() -> Size {
    let mut size = Size::everything(7, 16, 12, 16);
    size.limits = 1024;
    size
}
