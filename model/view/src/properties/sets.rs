//! Sets of properties and of witnesses, each in one word.

use super::property::{Property, Witness};

macro_rules! set_of {
    ($(#[$about:meta])* $set:ident, $member:ident) => {
        $(#[$about])*
        #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
        pub struct $set(u32);

        impl $set {
            /// Adds a member.
            pub fn insert(&mut self, member: $member) {
                self.insert_if(member, true);
            }

            /// Adds a member if a condition holds.
            pub fn insert_if(&mut self, member: $member, condition: bool) {
                self.0 |= u32::from(condition) << member as u32;
            }

            /// Adds all members of another set.
            pub fn extend(&mut self, other: $set) {
                self.0 |= other.0;
            }

            /// Returns whether the set has this member.
            pub const fn contains(self, member: $member) -> bool {
                self.0 & (1 << member as u32) != 0
            }

            /// Returns its members.
            pub fn iter(self) -> impl Iterator<Item = $member> {
                $member::ALL.into_iter().filter(move |member| self.contains(*member))
            }

            /// Returns the sum of the bits of its members, as a search stores it.
            pub fn bits(self) -> u64 {
                self.0.into()
            }

            /// Returns the set that has these bits.
            pub fn from_bits(bits: u64) -> $set {
                $set(u32::try_from(bits).unwrap_or(u32::MAX))
            }
        }

        impl FromIterator<$member> for $set {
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
    pub const fn is_empty(self) -> bool {
        self.0 == 0
    }

    /// Returns the set of all properties.
    pub fn all() -> PropertySet {
        Property::ALL.into_iter().collect()
    }

    /// Returns the properties whose witnesses were reached. They had something to check.
    pub fn tested_by(witnesses: WitnessSet) -> PropertySet {
        let tested = |property: &Property| witnesses.contains(property.witness());
        Property::ALL.into_iter().filter(tested).collect()
    }

    /// Returns its members that are not in another set.
    pub fn without(self, other: PropertySet) -> PropertySet {
        PropertySet(self.0 & !other.0)
    }

    /// Returns its members whose violation ends a search.
    pub fn that_end_search(self) -> PropertySet {
        self.iter().filter(|property| property.ends_search()).collect()
    }
}
