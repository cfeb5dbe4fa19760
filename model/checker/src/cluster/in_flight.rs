//! The messages in flight of a [`Cluster`](super::Cluster).

use std::cell::Cell;
use std::collections::{BTreeMap, btree_map};
use std::fmt;
use std::hash::{Hash, Hasher};
use std::ops::{Deref, DerefMut};

use raft_trace::Envelope;

type Copies = BTreeMap<Envelope, usize>;

thread_local! {
    static HAS_READ_UNKNOWN: Cell<bool> = const { Cell::new(false) };
}

/// A map from each message to its number of copies, which is at least 1.
///
/// A search over any network does not know which messages are in flight. It shows an [unknown](InFlight::unknown) map, and
/// notices if a property reads it: every way to the map is through [`Deref`].
#[derive(Clone, Default)]
pub struct InFlight {
    copies: Copies,
    is_unknown: bool,
}

impl InFlight {
    /// Returns an empty map that notes a read.
    #[doc(hidden)]
    pub fn unknown() -> InFlight {
        InFlight { copies: Copies::new(), is_unknown: true }
    }

    /// Returns whether this thread has read an unknown map since the last call.
    #[doc(hidden)]
    pub fn take_read_of_unknown() -> bool {
        HAS_READ_UNKNOWN.take()
    }
}

impl Deref for InFlight {
    type Target = Copies;

    #[inline]
    fn deref(&self) -> &Copies {
        if self.is_unknown {
            HAS_READ_UNKNOWN.set(true);
        }
        &self.copies
    }
}

impl DerefMut for InFlight {
    #[inline]
    fn deref_mut(&mut self) -> &mut Copies {
        let _: &Copies = self;
        &mut self.copies
    }
}

impl FromIterator<(Envelope, usize)> for InFlight {
    fn from_iter<I: IntoIterator<Item = (Envelope, usize)>>(copies: I) -> InFlight {
        InFlight { copies: copies.into_iter().collect(), is_unknown: false }
    }
}

impl<'a> IntoIterator for &'a InFlight {
    type Item = (&'a Envelope, &'a usize);
    type IntoIter = btree_map::Iter<'a, Envelope, usize>;

    fn into_iter(self) -> Self::IntoIter {
        self.iter()
    }
}

impl PartialEq for InFlight {
    fn eq(&self, other: &InFlight) -> bool {
        **self == **other
    }
}

impl Eq for InFlight {}

impl Hash for InFlight {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        Copies::hash(self, hasher);
    }
}

/// The message of a failed assertion may print a whole cluster. That is no read.
impl fmt::Debug for InFlight {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.copies.fmt(out)
    }
}
