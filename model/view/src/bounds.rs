//! The bounds for which a verdict is given, as numbers and in words.

use raft_support::quantity::counted_as;

/// The bound on crashes, snapshots or transfers that may happen any number of times; `"any"` in a file.
///
/// Such an action is not counted. The search still ends, because a server has finitely many states as long as terms
/// and entries are bounded.
pub const ANY: u8 = u8::MAX;

/// Something that clients, operators or disks do a bounded number of times.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Budget {
    /// Clients propose commands.
    Commands,
    /// Clients begin reads.
    Reads,
    /// Servers crash.
    Crashes,
    /// Servers take snapshots.
    Snapshots,
    /// An operator asks a leader to transfer leadership.
    Transfers,
    /// An operator asks a leader to replace the members.
    Changes,
}

impl Budget {
    /// Returns its words for one and for many.
    pub const fn words(self) -> (&'static str, &'static str) {
        match self {
            Budget::Commands => ("client command", "client commands"),
            Budget::Reads => ("read", "reads"),
            Budget::Crashes => ("crash", "crashes"),
            Budget::Snapshots => ("snapshot", "snapshots"),
            Budget::Transfers => ("leadership transfer", "leadership transfers"),
            Budget::Changes => ("membership change", "membership changes"),
        }
    }
}

/// Returns what a verdict is about: the network, what may happen any number of times, and then what is bounded.
///
/// `any network, any number of crashes; up to 2 terms and 1 client command`
pub fn claim(network: &str, terms: u64, budgets: &[(Budget, u8)]) -> String {
    let free = list(unbounded(budgets).map(str::to_owned));
    let free = if free.is_empty() { free } else { format!(", any number of {free}") };
    let limits = std::iter::once(counted_as(terms, "term", "terms")).chain(limits(budgets));
    format!("{network}{free}; up to {}", list(limits))
}

/// Returns each budget that allows something, in words: `1 crash`, `any number of snapshots`.
pub fn in_words(budgets: &[(Budget, u8)]) -> Vec<String> {
    limits(budgets).chain(unbounded(budgets).map(|many| format!("any number of {many}"))).collect()
}

fn unbounded(budgets: &[(Budget, u8)]) -> impl Iterator<Item = &'static str> {
    budgets.iter().filter(|(_, bound)| *bound == ANY).map(|(budget, _)| budget.words().1)
}

fn limits(budgets: &[(Budget, u8)]) -> impl Iterator<Item = String> {
    let limited = budgets.iter().filter(|(_, bound)| *bound != ANY && *bound > 0);
    limited.map(|(budget, bound)| counted_as((*bound).into(), budget.words().0, budget.words().1))
}

/// Joins parts as in `a, b and c`.
fn list(parts: impl Iterator<Item = String>) -> String {
    match parts.collect::<Vec<_>>().as_slice() {
        [] => String::new(),
        [one] => one.clone(),
        [first @ .., last] => format!("{} and {last}", first.join(", ")),
    }
}

/// Reads and writes a bound that may be [`ANY`].
#[expect(clippy::missing_errors_doc, reason = "they are those of `number`")]
pub mod number_or_any {
    use std::fmt;

    use serde::de::{Deserializer, Error, Unexpected, Visitor};
    use serde::ser::Serializer;

    use super::ANY;

    const WORD: &str = "any";

    /// Writes a number, or `any`.
    ///
    /// # Errors
    ///
    /// Those of the serializer.
    pub fn serialize<S: Serializer>(bound: &u8, serializer: S) -> Result<S::Ok, S::Error> {
        if *bound == ANY { serializer.serialize_str(WORD) } else { serializer.serialize_u8(*bound) }
    }

    /// Reads a number, or `any`.
    ///
    /// # Errors
    ///
    /// If it is neither, or too large.
    pub fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<u8, D::Error> {
        deserializer.deserialize_any(Bound { raises: None })
    }

    /// Reads the bound on an action that cannot be unbounded, because each such action raises a counter.
    ///
    /// # Errors
    ///
    /// If it is no number, or too large.
    pub fn number<'de, D: Deserializer<'de>>(deserializer: D) -> Result<u8, D::Error> {
        deserializer.deserialize_any(Bound { raises: Some("a counter") })
    }

    /// Reads the bound on terms, like [`number`].
    pub fn terms<'de, D: Deserializer<'de>>(deserializer: D) -> Result<u64, D::Error> {
        deserializer.deserialize_any(Bound { raises: Some("current_term") }).map(u64::from)
    }

    /// Reads the bound on an action that adds an entry, like [`number`].
    pub fn entries<'de, D: Deserializer<'de>>(deserializer: D) -> Result<u8, D::Error> {
        deserializer.deserialize_any(Bound { raises: Some("the log") })
    }

    /// Reads the bound on reads, like [`number`].
    pub fn reads<'de, D: Deserializer<'de>>(deserializer: D) -> Result<u8, D::Error> {
        deserializer.deserialize_any(Bound { raises: Some("read_round") })
    }

    struct Bound {
        /// The counter that each such action raises. Without one, the bound may be `any`.
        raises: Option<&'static str>,
    }

    impl Visitor<'_> for Bound {
        type Value = u8;

        fn expecting(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
            write!(out, "a number up to {}", ANY - 1)?;
            if self.raises.is_none() {
                write!(out, ", or \"{WORD}\"")?;
            }
            Ok(())
        }

        fn visit_u64<E: Error>(self, number: u64) -> Result<u8, E> {
            let bound = u8::try_from(number).ok().filter(|bound| *bound != ANY);
            bound.ok_or_else(|| E::invalid_value(Unexpected::Unsigned(number), &self))
        }

        fn visit_i64<E: Error>(self, number: i64) -> Result<u8, E> {
            match u64::try_from(number) {
                Ok(number) => self.visit_u64(number),
                Err(_) => Err(E::invalid_value(Unexpected::Signed(number), &self)),
            }
        }

        fn visit_str<E: Error>(self, word: &str) -> Result<u8, E> {
            match self.raises {
                _ if word != WORD => Err(E::invalid_value(Unexpected::Str(word), &self)),
                None => Ok(ANY),
                Some(counter) => Err(E::custom(format!(
                    "{counter} would grow without bound: use a number (only crashes, snapshots \
                     and transfers may be \"{WORD}\")"
                ))),
            }
        }
    }
}
