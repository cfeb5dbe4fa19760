//! Loops over the threads of a search.
//!
//! The searches are generic, and rayon's iterators generate much code for each closure that they are used with. Behind
//! these functions, they are compiled only once.

use std::sync::OnceLock;

use rayon::ThreadPool;
use rayon::prelude::*;

/// Returns whether something holds for all items. It may leave items out once it knows the answer.
pub(crate) fn all<T: Sync>(items: &[T], holds: impl Fn(&T) -> bool + Sync) -> bool {
    all_below(items.len(), &|place| holds(&items[place]))
}

/// Returns the result for each item, in the order of the items.
pub fn map<T: Sync, R: Send + Sync>(items: &[T], result: impl Fn(&T) -> R + Sync) -> Vec<R> {
    let results: Vec<OnceLock<R>> = items.iter().map(|_| OnceLock::new()).collect();
    all_below(items.len(), &|place| results[place].set(result(&items[place])).is_ok());
    results.into_iter().filter_map(OnceLock::into_inner).collect()
}

/// Starts the threads of a search.
///
/// # Panics
///
/// If no threads can be started.
pub fn pool(threads: usize) -> ThreadPool {
    rayon::ThreadPoolBuilder::new().num_threads(threads).build().expect("threads can be started")
}

/// Does some work, whose loops use the threads of a pool.
///
/// # Panics
///
/// If the work panics.
pub fn in_pool<R: Send>(pool: &ThreadPool, work: impl FnOnce() -> R + Send) -> R {
    let mut result = None;
    install(pool, Box::new(|| result = Some(work())));
    result.expect("the pool has done the work")
}

fn all_below(end: usize, holds: &(dyn Fn(usize) -> bool + Sync)) -> bool {
    (0..end).into_par_iter().all(holds)
}

fn install(pool: &ThreadPool, work: Box<dyn FnOnce() + Send + '_>) {
    pool.install(work);
}
