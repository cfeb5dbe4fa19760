//! `raft-steps` finds what is wrong, accepts what is harmless, and leaves no gap to the proof or to real clusters.

mod harm;
mod harmless;
mod lean;
mod mistakes;
mod mixes;
mod moved;
mod no_gap;
mod progress;
mod random;

use raft_steps::{Case, Scale, Size, slices};

use crate::variants::{Answer, Changed};

/// Returns the size of a slice.
fn slice(name: &str, scale: Scale) -> Size {
    slices(scale).into_iter().find(|it| it.name == name).expect(name).size
}

/// Returns the same random cases every time.
fn cases(size: Size, seed: u64) -> impl Iterator<Item = Case> {
    let mut random = fastrand::Rng::with_seed(seed);
    std::iter::repeat_with(move || Case::draw(&size, &mut || random.u64(..))).flatten()
}

/// A size that has every case of the other tests.
fn huge() -> Size {
    let mut size = Size::everything(7, 16, 12, 16);
    // The largest limit is the window of the configurations with production's settings.
    size.limits = 8192;
    size
}
