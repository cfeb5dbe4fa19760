//! Sets of properties and of witnesses, each in one word.
//!
//! The searches call these functions in every step, and this crate is not optimised. So they are `#[inline]`.

use serde::{Deserialize, Serialize, Serializer};

use crate::property::{Property, Witness};

macro_rules! set_of {
    ($(#[$about:meta])* $set:ident, $member:ident) => {
        $(#[$about])*
        #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
        pub struct $set(u32);

        impl $set {
            /// Adds a member.
            #[inline]
            pub fn insert(&mut self, member: $member) {
                self.insert_if(member, true);
            }

            /// Adds a member if a condition holds.
            #[inline]
            pub fn insert_if(&mut self, member: $member, condition: bool) {
                self.0 |= u32::from(condition) << member as u32;
            }

            /// Adds all members of another set.
            #[inline]
            pub fn extend(&mut self, other: $set) {
                self.0 |= other.0;
            }

            /// Returns whether the set has this member.
            #[inline]
            pub const fn contains(self, member: $member) -> bool {
                self.0 & (1 << member as u32) != 0
            }

            /// Returns its members.
            #[inline]
            pub fn iter(self) -> impl Iterator<Item = $member> {
                $member::ALL.into_iter().filter(move |member| self.contains(*member))
            }

            /// Returns the sum of the bits of its members, as a search stores it.
            #[inline]
            pub fn bits(self) -> u64 {
                self.0.into()
            }

            /// Returns the set that has these bits.
            #[inline]
            pub fn from_bits(bits: u64) -> $set {
                $set(u32::try_from(bits).unwrap_or(u32::MAX))
            }
        }

        impl Serialize for $set {
            fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
                to.collect_seq(self.iter())
            }
        }

        impl<'de> Deserialize<'de> for $set {
            fn deserialize<D: serde::Deserializer<'de>>(from: D) -> Result<$set, D::Error> {
                Vec::<$member>::deserialize(from).map($set::from_iter)
            }
        }

        impl FromIterator<$member> for $set {
            #[inline]
            fn from_iter<I: IntoIterator<Item = $member>>(members: I) -> $set {
                $set(members.into_iter().fold(0, |bits, member| bits | 1 << member as u32))
            }
        }
    };
}

set_of! {
    /// A set of properties.
    PropertySet, Property
}

set_of! {
    /// A set of witnesses.
    WitnessSet, Witness
}

impl PropertySet {
    /// Returns whether the set is empty.
    #[inline]
    pub const fn is_empty(self) -> bool {
        self.0 == 0
    }

    /// Returns the set of all properties.
    #[inline]
    pub fn all() -> PropertySet {
        Property::ALL.into_iter().collect()
    }

    /// Returns the properties whose witnesses were reached. They had something to check.
    #[inline]
    pub fn tested_by(witnesses: WitnessSet) -> PropertySet {
        let tested = |property: &Property| witnesses.contains(property.witness());
        Property::ALL.into_iter().filter(tested).collect()
    }

    /// Returns its members that are not in another set.
    #[inline]
    pub fn without(self, other: PropertySet) -> PropertySet {
        PropertySet(self.0 & !other.0)
    }

    /// Returns its members that are [auxiliary invariants](Property::is_auxiliary).
    #[inline]
    pub fn auxiliary(self) -> PropertySet {
        self.iter().filter(|property| property.is_auxiliary()).collect()
    }

    /// Returns its members whose violation ends a search.
    #[inline]
    pub fn that_end_search(self) -> PropertySet {
        self.iter().filter(|property| property.ends_search()).collect()
    }
}
