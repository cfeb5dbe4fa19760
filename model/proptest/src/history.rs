//! A user's history variable. Its type is erased, so that a [`Property`](crate::Property) has no type parameter.

use std::any::Any;
use std::collections::HashMap;
use std::hash::{Hash, Hasher};
use std::sync::{Arc, PoisonError, RwLock};

/// The maximum number of different values in a search.
const MAX_VALUES: u32 = 1_000_000;

/// The maximum number of new values in a row. A variable that counts steps would lead a depth-first search along one
/// endless run, and stateright needs memory in the square of that depth.
const MAX_CHANGES: u32 = 1_000;

/// A value of a history variable.
pub(crate) trait Value: Any + Send + Sync {
    fn copy(&self) -> Box<dyn Value>;
    fn equals(&self, other: &dyn Any) -> bool;
    fn hash_into(&self, hasher: &mut dyn Hasher);
}

impl<T: Clone + Eq + Hash + Send + Sync + 'static> Value for T {
    fn copy(&self) -> Box<dyn Value> {
        Box::new(self.clone())
    }

    fn equals(&self, other: &dyn Any) -> bool {
        other.downcast_ref() == Some(self)
    }

    fn hash_into(&self, mut hasher: &mut dyn Hasher) {
        self.hash(&mut hasher);
    }
}

impl PartialEq for dyn Value {
    fn eq(&self, other: &dyn Value) -> bool {
        self.equals(other)
    }
}

impl Eq for dyn Value {}

impl Hash for dyn Value {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.hash_into(hasher);
    }
}

/// Numbers the values that a search meets, because a searched state has room for one number. The initial value is 0.
pub(crate) struct Numbering(RwLock<Table>);

struct Table {
    /// Each value, with the number of changes by which it was first reached.
    values: Vec<(Arc<dyn Value>, u32)>,
    numbers: HashMap<Arc<dyn Value>, u32>,
}

/// The history variable has more values than a search can keep apart.
pub(crate) struct TooManyValues;

impl Numbering {
    pub(crate) fn new(initial: &Arc<dyn Value>) -> Numbering {
        let numbers = HashMap::from([(Arc::clone(initial), 0)]);
        Numbering(RwLock::new(Table { values: vec![(Arc::clone(initial), 0)], numbers }))
    }

    pub(crate) fn value(&self, number: u32) -> Arc<dyn Value> {
        Arc::clone(&self.0.read().unwrap_or_else(PoisonError::into_inner).values[number as usize].0)
    }

    /// Returns the number of a value into which a step has changed the one numbered `from`.
    pub(crate) fn number(&self, new: Box<dyn Value>, from: u32) -> Result<u32, TooManyValues> {
        if let Some(known) =
            self.0.read().unwrap_or_else(PoisonError::into_inner).numbers.get(&*new)
        {
            return Ok(*known);
        }
        let Table { values, numbers } =
            &mut *self.0.write().unwrap_or_else(PoisonError::into_inner);
        let (changes, next) =
            (values[from as usize].1, values.len().try_into().unwrap_or(u32::MAX));
        if changes >= MAX_CHANGES || next >= MAX_VALUES {
            return Err(TooManyValues);
        }
        // Another thread may have added it since the lookup above.
        Ok(*numbers.entry(Arc::from(new)).or_insert_with_key(|new| {
            values.push((Arc::clone(new), changes + 1));
            next
        }))
    }
}
