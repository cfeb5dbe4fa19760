//! Shrinking: makes a failing run shorter, by leaving out parts as long as it still fails.
//!
//! The search is that of delta debugging (Zeller and Hildebrandt, 2002): it leaves out halves, then quarters, and at
//! last single parts. It goes from the end to the beginning, because later steps depend on earlier ones.
//!
//! A caller whose run is a plain list uses [`shrink`]. A caller whose run changes in other ways when it is tried keeps
//! the run itself, and gives [`delta_debug`] or [`sweep`] a function that makes an [`Attempt`].

use std::convert::Infallible;
use std::ops::Range;

/// The result of trying a run without a range of its parts. If the run still fails, the caller keeps it and returns
/// its new length; otherwise `None`. An error ends the shrinking.
pub type Attempt<E> = Result<Option<usize>, E>;

/// Leaves out ever smaller ranges of a run with `length` parts, until no single part can be left out.
///
/// # Errors
///
/// The first error of `try_without`.
pub fn delta_debug<E>(
    mut length: usize,
    mut try_without: impl FnMut(Range<usize>) -> Attempt<E>,
) -> Result<(), E> {
    let mut size = length.div_ceil(2);
    while size > 0 {
        match sweep(length, size, size, &mut try_without)? {
            Some(shorter) => (length, size) = (shorter, size.min(shorter)),
            None => size /= 2,
        }
    }
    Ok(())
}

/// Goes through a run once, and tries it without ranges of `size` parts. Each range ends `stride` parts before the
/// last one. Returns the new length if any was left out.
///
/// # Errors
///
/// The first error of `try_without`.
pub fn sweep<E>(
    length: usize,
    size: usize,
    stride: usize,
    mut try_without: impl FnMut(Range<usize>) -> Attempt<E>,
) -> Attempt<E> {
    let (mut end, mut shorter) = (length, None);
    while end > 0 {
        shorter = try_without(end.saturating_sub(size)..end)?.or(shorter);
        end = end.saturating_sub(stride.max(1)).min(shorter.unwrap_or(length));
    }
    Ok(shorter)
}

/// Returns a part of a list that still `fails`, and from which no single item can be left out.
pub fn shrink<T: Clone>(mut items: Vec<T>, mut fails: impl FnMut(&[T]) -> bool) -> Vec<T> {
    let Ok(()) = delta_debug(items.len(), |range| without(&mut items, range, &mut fails));
    items
}

/// Tries a list without each of its items once, the last one first. Returns the items without which it no longer
/// `fails`. This is for short lists whose attempts are expensive.
pub fn shrink_once<T: Clone>(mut items: Vec<T>, mut fails: impl FnMut(&[T]) -> bool) -> Vec<T> {
    let Ok(_) = sweep(items.len(), 1, 1, |range| without(&mut items, range, &mut fails));
    items
}

#[expect(clippy::unnecessary_wraps, reason = "it is an attempt")]
fn without<T: Clone>(
    items: &mut Vec<T>,
    range: Range<usize>,
    fails: impl FnOnce(&[T]) -> bool,
) -> Attempt<Infallible> {
    let fewer = [&items[..range.start], &items[range.end..]].concat();
    Ok(fails(&fewer).then(|| {
        *items = fewer;
        items.len()
    }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_list_shrinks_to_its_causes_in_few_attempts() {
        let mut attempts = 0;
        let fails = |items: &[u32]| {
            attempts += 1;
            [0, 417, 999].iter().all(|cause| items.contains(cause))
        };
        assert_eq!(shrink((0..1000).collect(), fails), [0, 417, 999]);
        assert!(attempts < 150, "{attempts}");
    }

    #[test]
    fn an_item_is_tried_again_after_an_earlier_one_has_gone() {
        let fails = |items: &[u32]| matches!(items, [1, 2, 3, 4] | [1, 3, 4] | [1, 3]);
        assert_eq!(shrink_once(vec![1, 2, 3, 4], fails), [1, 3, 4]);
        assert_eq!(shrink(vec![1, 2, 3, 4], fails), [1, 3]);
    }

    #[test]
    fn a_sweep_goes_on_within_a_run_that_has_become_much_shorter() {
        let mut tried = Vec::new();
        let length = sweep(10, 4, 2, |range| {
            tried.push(range.clone());
            Ok::<_, ()>((range.end == 8).then_some(3))
        });
        assert_eq!((length, tried), (Ok(Some(3)), vec![6..10, 4..8, 0..3, 0..1]));
    }

    #[test]
    fn an_error_ends_the_shrinking() {
        assert_eq!(delta_debug(10, Err), Err(5..10));
    }
}
