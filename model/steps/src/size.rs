//! The size of states and inputs: how far the numbers go, and which parts vary.

/// A part of a state or a kind of input that takes all its values. A part that does not vary has its plainest value,
/// and a kind of input that does not vary is left out.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Varies {
    /// The server may be a follower.
    Follower,
    /// It may be a candidate, with any votes.
    Candidate,
    /// It may lead.
    Leader,
    /// A follower's vote, and the leader that it knows; otherwise it has neither.
    Votes,
    /// The commit index; otherwise it is that of the snapshot.
    Commit,
    /// The index of the snapshot; otherwise there is none.
    Snapshots,
    /// How far the state machine lags behind; otherwise it has all that is committed and durable.
    Lag,
    /// The match index of each follower; otherwise it is 0.
    Matches,
    /// The number of founders, from one on; otherwise all servers are founders.
    ClusterSize,
    /// The founders are any servers, and this one may join later.
    Founders,
    /// Configurations may be joint.
    Joint,
    /// Configurations may have learners.
    Learners,
    /// Each entry is a no-op or a command; otherwise the first of each term is a no-op.
    Payloads,
    /// Pre-vote and check quorum, with their states and messages; otherwise both are off.
    Stability,
    /// Transfers of the leadership.
    Transfers,
    /// Inputs: timers, clients, the disk, the state machine, and a restart.
    LocalInputs,
    /// Inputs: requests for votes and pre-votes, their answers, and TimeoutNow.
    ElectionInputs,
    /// Inputs: AppendEntries and InstallSnapshot.
    OfferInputs,
    /// Inputs: acknowledgements, and answers that the term is stale.
    AckInputs,
    /// Inputs: refusals of entries, with any hint.
    RefusalInputs,
    /// Inputs: an operator asks for any members.
    ChangeInputs,
    /// Configurations, and requests for them, may have a context.
    Contexts,
    /// A message may come from the server itself.
    OwnMessages,
    /// A read may have the id of one that waits.
    RepeatedReads,
}

/// The bounds of an enumeration. Every number goes from its least value up to its bound.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Size {
    /// The servers that a state or an input can name. The server itself is n1, and a message comes from n2.
    pub servers: u64,
    /// The entries of a whole log, the server's or a sender's.
    pub entries: u64,
    /// The lowest term of an entry or a message; usually 1.
    pub first_term: u64,
    /// The highest term of the server and of entries. A message may have one more.
    pub terms: u64,
    /// The writes in flight.
    pub writes: u64,
    /// The configurations in a log.
    pub changes: u64,
    /// The reads that wait, and the rounds.
    pub reads: u64,
    /// The followers, from n2 on, whose next index and pace vary. The others replicate after their match index.
    pub paces: u64,
    /// The limits of a batch, a window and the reads. With 0 they are those of production.
    pub limits: u64,
    pub(crate) varying: u32,
}

impl Size {
    /// Returns a size without writes in flight, changes or reads.
    pub fn new(servers: u64, entries: u64, terms: u64, varying: &[Varies]) -> Size {
        let varying = varying.iter().fold(0, |bits, part| bits | 1 << *part as u32);
        Size { paces: 0, limits: 0, varying, ..Size::everything(servers, entries, terms, 0) }
    }

    /// Returns a size in which everything varies, with up to `max` writes, changes and reads. It is far too large
    /// to be enumerated: cases are drawn from it.
    ///
    /// Only [contexts](Varies::Contexts) stay empty. The data of a snapshot does not hold them, so the server after
    /// a step could not be made from its node.
    pub fn everything(servers: u64, entries: u64, terms: u64, max: u64) -> Size {
        let (writes, changes, reads, paces, limits) = (max, max, max, servers, entries);
        Size {
            servers,
            entries,
            terms,
            writes,
            changes,
            reads,
            paces,
            limits,
            first_term: 1,
            varying: !(1 << Varies::Contexts as u32),
        }
    }

    /// Returns whether a part varies.
    pub fn varies(&self, part: Varies) -> bool {
        self.varying & 1 << part as u32 != 0
    }
}
