//! The reasons why the layered search ends without a proof.

/// The reason why the search has proved nothing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Alarm {
    /// These properties or invariants, as bits, are violated in a cell. No run need reach that violation.
    Broken(u64),
    /// A step breaks a condition of the search.
    Unsortable(Condition),
    /// A limit or a signal has ended the search.
    Stopped,
}

/// A condition under which every run can be sorted by term. Each is checked on every step, also if properties are skipped.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Condition {
    /// After a step, a server's term is on its disk or in a lost write, and in each message that it has sent.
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
    /// If a query asks about reads, none is stale. That would depend on the order of the steps.
    #[error("a query asks about reads, and one may be stale")]
    ReadsAreFresh,
    /// A node numbers its writes consecutively, and takes just those for durable that it has heard of.
    #[error("a server loses count of its writes")]
    NumbersWrites,
    /// A message waits only for a write that has been issued.
    #[error("a message waits for a write that is not issued yet")]
    WaitsForIssuedWrite,
    /// While its term is not going to be durable, a server only asks for pre-votes. So a crash undoes all that it did.
    #[error("a server acts in a term that is not on its disk")]
    LostTermIsSilent,
    /// Nor does it give a task to a state machine that can outlast a crash.
    #[error("a server applies or restores in a term that is not on its disk")]
    LostTermAppliesNothing,
    /// With a queued disk, a request for a pre-vote is among those that every state gets.
    #[error("a request for a pre-vote names a log beyond the bounds")]
    KnownPreVote,
    /// A `next_index` is above the match index and at most one beyond the log, and each guess is about another server.
    #[error("a leader's next index leaves its range")]
    GuessInRange,
    /// No guess is moved or copied to another follower or another field.
    #[error("a leader's guess about a follower is kept in another place")]
    GuessStaysInPlace,
}

/// Raises an alarm if any bit is set.
pub(super) fn unless_broken(broken: u64) -> Result<(), Alarm> {
    if broken == 0 { Ok(()) } else { Err(Alarm::Broken(broken)) }
}

pub(super) fn require(holds: bool, condition: Condition) -> Result<(), Alarm> {
    if holds { Ok(()) } else { Err(Alarm::Unsortable(condition)) }
}
