//! The reasons why the layered search ends without a proof.

/// The reason why the search has proved nothing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Alarm {
    /// A cell violates these properties or invariants, given as bits. The violation may be unreachable in real runs.
    Broken(u64),
    /// A step breaks a condition that the soundness of the search depends on.
    Unsortable(Condition),
    /// A limit or a signal has ended the search.
    Stopped,
}

/// A condition that the soundness of the search depends on. Most conditions ensure that every run can be sorted by
/// term. The conditions are checked on every step, even if the user skips properties.
///
/// With a queued disk, a *lost write* is a write that will never reach the disk, and a server is in a *lost term* if
/// only a lost write holds its current term.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Condition {
    /// After a step, the server's term is on its disk or in a lost write, and each message that the step sends carries
    /// that term.
    #[error("a server's term differs from that on its disk, or in a message that it sends")]
    CarriesTerm,
    /// A message of a later term makes its receiver enter that term. The exceptions are a message that the receiver
    /// ignores, and a request for a vote or pre-vote that it answers without changing. A server's term never decreases.
    #[error("a server acts in an earlier term than it has seen")]
    AdoptsTerm,
    /// An action that raises a server's term uses no budget, such as the budget of crashes or proposals.
    #[error("an action that a bound counts raises a term")]
    RaisesTermFreely,
    /// At most one server wins the election of a term, and it does so only once.
    #[error("a term is won twice")]
    OneWinner,
    /// Only a leader's commit adds to the history's list of decided entries. Applying an entry never does.
    #[error("an entry is applied before a leader has committed it")]
    DecidesByCommit,
    /// No index is decided with two different entries, or before the preceding index. Otherwise the history would
    /// depend on the order of the steps, which sorting changes.
    #[error("two entries are decided at one index, or one is decided beyond a gap")]
    DecidesOnce,
    /// A read is served in the term in which it began.
    #[error("a read is served in a later term than it began in")]
    ServesInTerm,
    /// A server's terms, logs and counters stay within the bounds, so that it has finitely many states.
    #[error("a term, a log or a counter grows beyond the bounds")]
    Bounded,
    /// If a query asks about reads, no read is stale. The history cannot tell the query about a stale read, because
    /// staleness depends on the order of the steps, which sorting changes.
    #[error("a query asks about reads, and one may be stale")]
    ReadsAreFresh,
    /// A node numbers its writes consecutively, and considers a write durable exactly when the runtime has reported the
    /// write as durable.
    #[error("a server loses count of its writes")]
    NumbersWrites,
    /// A message waits only for a write that has been issued.
    #[error("a message waits for a write that is not issued yet")]
    WaitsForIssuedWrite,
    /// In a lost term, a server sends nothing but requests for pre-votes, and does not vote, lead or commit. So a crash
    /// undoes everything that it did in that term.
    #[error("a server acts in a term that is not on its disk")]
    LostTermIsSilent,
    /// In a lost term, a server gives no entry or snapshot to a state machine that can survive a crash.
    #[error("a server applies or restores in a term that is not on its disk")]
    LostTermAppliesNothing,
    /// With a queued disk, the search delivers a fixed list of all pre-vote requests within the bounds to every state.
    /// Each pre-vote request that a server sends is in that list.
    #[error("a request for a pre-vote names a log beyond the bounds")]
    KnownPreVote,
    /// A leader's `next_index` for a follower is above that follower's match index, and at most one beyond the end of
    /// the log. Each of the leader's guesses (see `outcomes`) is about another server of the cluster.
    #[error("a leader's next index leaves its range")]
    GuessInRange,
    /// No guess of a leader, such as a `next_index`, is moved or copied to another follower or another field, where the
    /// search would not try all its values.
    #[error("a leader's guess about a follower is kept in another place")]
    GuessStaysInPlace,
}

/// Raises an alarm if `broken`, a set of violated properties as bits, is not empty.
pub(super) fn unless_broken(broken: u64) -> Result<(), Alarm> {
    if broken == 0 { Ok(()) } else { Err(Alarm::Broken(broken)) }
}

pub(super) fn require(holds: bool, condition: Condition) -> Result<(), Alarm> {
    if holds { Ok(()) } else { Err(Alarm::Unsortable(condition)) }
}
