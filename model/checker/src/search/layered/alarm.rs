//! The reasons why the layered search ends without a proof.

/// The reason why the search has proved nothing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Alarm {
    /// These properties or invariants, as bits, are violated in a cell. No run need reach that violation.
    Broken(u64),
    /// A step breaks a condition of the search.
    Unsortable(Condition),
    /// A step depends on the ids of the servers.
    Asymmetric,
    /// A limit or a signal has ended the search.
    Stopped,
}

/// A condition under which every run can be sorted by term. Each is checked on every step, also if properties are skipped.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Condition {
    /// After a step, a server's term is on its disk and in each message that it has sent.
    #[error("a server's term differs from that on its disk, or in a message that it sends")]
    CarriesTerm,
    /// A message of a later term makes its receiver enter that term, unless it is ignored or only answered. No term falls.
    #[error("a server acts in an earlier term than it has seen")]
    AdoptsTerm,
    /// An action that raises the term is not counted by a bound.
    #[error("an action that a bound counts raises a term")]
    RaisesTermFreely,
    /// A term has one winner.
    #[error("a term is won twice")]
    OneWinner,
    /// Only a commit extends the decided entries.
    #[error("an entry is applied before a leader has committed it")]
    DecidesByCommit,
    /// No index is decided twice, or before the one below it. Otherwise the history would depend on the order of the steps.
    #[error("two entries are decided at one index, or one is decided beyond a gap")]
    DecidesOnce,
    /// A read is served in the term in which it began.
    #[error("a read is served in a later term than it began in")]
    ServesInTerm,
    /// A server has finitely many states.
    #[error("a term, a log or a counter grows beyond the bounds")]
    Bounded,
}

/// Raises an alarm if any bit is set.
pub(super) fn unless_broken(broken: u64) -> Result<(), Alarm> {
    if broken == 0 { Ok(()) } else { Err(Alarm::Broken(broken)) }
}

pub(super) fn require(holds: bool, condition: Condition) -> Result<(), Alarm> {
    if holds { Ok(()) } else { Err(Alarm::Unsortable(condition)) }
}
