//! An ordered map for keys that mostly come and go in their order, as the numbers of commands do. Each command passes
//! through a dozen maps, and in this one that takes no search and no allocation.

use std::collections::{BTreeMap, VecDeque};
use std::hash::{Hash, Hasher};

use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// The map. Its keys are numbers.
#[derive(Clone, Debug)]
pub struct QueueMap<V> {
    /// Sorted by key. A removal leaves a gap. At most half of the slots are gaps, and never the first or the last.
    slots: VecDeque<(u64, Option<V>)>,
    len: usize,
}

impl<V> Default for QueueMap<V> {
    fn default() -> Self {
        QueueMap { slots: VecDeque::new(), len: 0 }
    }
}

impl<V> QueueMap<V> {
    pub(crate) fn len(&self) -> usize {
        self.len
    }

    /// Returns the place of a key, or where it belongs.
    fn find(&self, key: u64) -> Result<usize, usize> {
        if self.slots.back().is_none_or(|(last, _)| *last < key) {
            return Err(self.slots.len());
        }
        let guess = key.checked_sub(self.slots[0].0).and_then(|it| usize::try_from(it).ok());
        match guess.filter(|place| self.slots.get(*place).is_some_and(|slot| slot.0 == key)) {
            Some(place) => Ok(place),
            None => self.slots.binary_search_by_key(&key, |slot| slot.0),
        }
    }

    pub(crate) fn get(&self, key: u64) -> Option<&V> {
        self.slots[self.find(key).ok()?].1.as_ref()
    }

    pub(crate) fn get_mut(&mut self, key: u64) -> Option<&mut V> {
        let place = self.find(key).ok()?;
        self.slots[place].1.as_mut()
    }

    pub(crate) fn insert(&mut self, key: u64, value: V) {
        self.len += 1;
        match self.find(key) {
            Ok(place) => self.len -= usize::from(self.slots[place].1.replace(value).is_some()),
            Err(place) if place == self.slots.len() => self.slots.push_back((key, Some(value))),
            Err(place) => self.slots.insert(place, (key, Some(value))),
        }
    }

    pub(crate) fn remove(&mut self, key: u64) -> Option<V> {
        let place = self.find(key).ok()?;
        let value = self.slots[place].1.take()?;
        self.len -= 1;
        while self.slots.pop_front_if(|slot| slot.1.is_none()).is_some() {}
        while self.slots.pop_back_if(|slot| slot.1.is_none()).is_some() {}
        if self.slots.len() > 2 * self.len {
            self.slots.retain(|slot| slot.1.is_some());
        }
        Some(value)
    }

    pub(crate) fn first(&self) -> Option<(u64, &V)> {
        self.slots.front().and_then(|(key, value)| Some((*key, value.as_ref()?)))
    }

    pub(crate) fn last_mut(&mut self) -> Option<&mut V> {
        self.slots.back_mut()?.1.as_mut()
    }

    pub(crate) fn pop_first_if(&mut self, is_due: impl FnOnce(u64, &V) -> bool) -> Option<V> {
        let (key, _) = self.first().filter(|(key, value)| is_due(*key, value))?;
        self.remove(key)
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (u64, &V)> {
        self.slots.iter().filter_map(|(key, value)| Some((*key, value.as_ref()?)))
    }

    pub(crate) fn values(&self) -> impl Iterator<Item = &V> {
        self.iter().map(|(_, value)| value)
    }
}

/// Leaves out the gaps, which depend on the order of removals.
impl<V: Hash> Hash for QueueMap<V> {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.len.hash(hasher);
        self.iter().for_each(|entry| entry.hash(hasher));
    }
}

/// Snapshots store it as any other map.
impl<V: Serialize> Serialize for QueueMap<V> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        use serde::ser::SerializeMap as _;
        let mut map = serializer.serialize_map(Some(self.len))?;
        self.iter().try_for_each(|(key, value)| map.serialize_entry(&key, value))?;
        map.end()
    }
}

impl<'de, V: Deserialize<'de>> Deserialize<'de> for QueueMap<V> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let map = BTreeMap::deserialize(deserializer)?;
        Ok(QueueMap {
            len: map.len(),
            slots: map.into_iter().map(|(key, it)| (key, Some(it))).collect(),
        })
    }
}

#[cfg(test)]
mod tests {
    use rand::rngs::SmallRng;
    use rand::{RngExt, SeedableRng};

    use super::*;

    #[test]
    fn it_behaves_and_is_stored_as_a_btree_map() {
        let (mut queue, mut tree) = (QueueMap::default(), BTreeMap::new());
        let mut random = SmallRng::seed_from_u64(1);
        for step in 0..10_000_u64 {
            let key = (step / 100 + random.random_range(0..12)).wrapping_sub(6);
            match random.random_range(0..9) {
                0..4 => {
                    queue.insert(key, step);
                    tree.insert(key, step);
                }
                4..8 => assert_eq!(queue.remove(key), tree.remove(&key)),
                _ => assert_eq!(queue.pop_first_if(|_, _| true), tree.pop_first().map(|it| it.1)),
            }
            assert_eq!(queue.get(key ^ 1), tree.get(&(key ^ 1)));
            assert_eq!(queue.last_mut(), tree.values_mut().next_back());
            assert_eq!(postcard::to_vec(&queue), postcard::to_vec(&tree));
            assert!(queue.slots.len() <= 2 * tree.len());
        }
    }
}
