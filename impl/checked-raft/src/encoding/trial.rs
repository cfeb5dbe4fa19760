//! The trial of a value before it is stored.

use std::mem::{self, Discriminant};

use serde::Serialize;
use serde::de::DeserializeOwned;

use super::error::{Error, Problem, Result};
use super::fingerprint::{fingerprint, locate};
use super::loss::check_normalised;
use super::reader::{check_short_tuple, read};
use super::stack::{Budget, on_large_stack, with_enough_stack};
use super::writer::{ANY, Written, write};

/// The depth beyond which a trial does not rely on the caller's stack.
pub(super) const SHALLOW: usize = 32;

/// Checks that bytes are read back as the value that they were written for, as far as serde shows it, or as
/// its normal form. In that case, it returns what has changed.
///
/// Serde does not show the variant of an untagged enum. That of the whole value is known from its discriminant.
pub(super) fn trial<T: Serialize + DeserializeOwned>(
    written: &Written,
    variant: Discriminant<T>,
) -> Result<Option<Error>> {
    let compare = || {
        let copy = read::<T>(&written.bytes, Budget::of_trial())?;
        let again = write(&copy.value, ANY, Budget::of_thread())?;
        let (before, after) = (&written.bytes[..], &again.bytes[..]);
        let is_other_variant = copy.is_untyped && mem::discriminant(&copy.value) != variant;
        drop(copy.value);
        // The copy of a hash map has another order.
        let is_equal = before == after || fingerprint(before)? == fingerprint(after)?;
        if is_other_variant || is_equal && written.types != again.types {
            return Err(locate(Problem::Changed.into(), before, after));
        }
        if !is_equal {
            check_normalised::<T>(written, &again, copy.doubt)?;
        }
        let change = (!is_equal).then(|| locate(Problem::Normalised.into(), before, after));
        drop(again);
        copy.short_tuples.values().try_for_each(|place| check_short_tuple::<T>(before, *place))?;
        Ok(change)
    };
    if written.depth > SHALLOW { on_large_stack(compare) } else { with_enough_stack(compare) }
}
