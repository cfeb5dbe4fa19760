//! The place of a variant's state in a node or on a disk.

use std::any::type_name;
use std::hash::{Hash, Hasher};
use std::ops::{Deref, DerefMut};

use serde::{Deserialize, Serialize};

/// A value that behaves like a plain `T`, but leaves no mark on a hash while it has its default. So the baseline shows
/// whether a variant changes anything while it is off.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Slot<T>(pub T);

impl<T: Default + PartialEq> Slot<T> {
    /// Returns whether it has its default value.
    pub fn is_unused(&self) -> bool {
        self.0 == T::default()
    }

    /// Returns whether `T` has no field. Only then can a format without field names omit the value.
    pub const fn has_no_fields(&self) -> bool {
        size_of::<T>() == 0
    }
}

impl<T: Default + PartialEq + Hash> Hash for Slot<T> {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        if !self.is_unused() {
            // Without the name, a value could pass for that of the next slot.
            (type_name::<T>(), &self.0).hash(hasher);
        }
    }
}

impl<T> Deref for Slot<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.0
    }
}

impl<T> DerefMut for Slot<T> {
    fn deref_mut(&mut self) -> &mut T {
        &mut self.0
    }
}
