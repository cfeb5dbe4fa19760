//! What the evidence says about a bug, and the advice that follows from it.

/// The kind of bug that a counterexample shows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Cause {
    /// Two instances diverge after the same commands.
    NotDeterministic,
    /// The state depends on how entries are batched into `apply` calls.
    Batches,
    /// A server diverges after restoring a snapshot.
    Snapshot,
    /// A server diverges after restarting from disk.
    Disk,
    /// The state returns an error, panics, or violates its trait's contract.
    Fails,
    /// The failure occurs in a cluster, but not on a single server.
    Cluster,
    /// A query changes later results, or observes a partially applied command.
    Query,
    /// A result or the state depends on the context of one server.
    Context,
}

/// Each variant is documented with the evidence that it needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Diagnosis {
    /// Two copies differ that both have applied the whole log.
    NotDeterministic,
    /// The run always fails with its pause, and never without.
    Clock,
    /// The run always fails, and never if each entry is applied by itself.
    Batches,
    /// The run always fails, and never without its earlier queries.
    QueryWrites,
    /// The run always fails, and never if all servers have the same context.
    Context,
    /// A reply during a call is that of no index.
    TornRead,
    /// A view differs from the state of its index.
    ViewChanges,
    /// `restore` fails.
    RestoreFails,
    /// Right after a restore, the state is not that of the snapshot's index.
    RestoreDiffers,
    /// A restored state compares as equal, and behaves differently.
    OutsideSnapshot,
    /// `open` fails after a crash.
    StartFails,
    /// Right after a start, the state is that of another index than `applied`.
    WrongApplied,
    /// Right after a start, the state is that of no index.
    StartDiffers,
    /// A reopened state compares as equal, and behaves differently.
    OutsideDisk,
    /// The fresh copy panics in `apply`.
    ApplyPanics,
    /// An answer is above the limit.
    LargeAnswer,
    /// Any other error or panic. Its message is all that is known.
    Fails,
    /// A run of a cluster goes wrong.
    Cluster,
}

impl Diagnosis {
    /// Returns whether two copies have differed, for a reason that experiments may narrow.
    pub(super) fn is_difference(self) -> bool {
        matches!(self.verdict().0, Cause::NotDeterministic | Cause::Snapshot | Cause::Disk)
            && !matches!(self, Self::ViewChanges | Self::RestoreFails | Self::StartFails)
    }

    /// Returns the cause, and the words for it after the name of the state.
    pub(super) fn verdict(self) -> (Cause, &'static str) {
        match self {
            Self::NotDeterministic | Self::Clock => (
                Cause::NotDeterministic,
                "is not deterministic: two servers differ after the same commands",
            ),
            Self::Batches => {
                (Cause::Batches, "depends on how many entries one call of `apply` gets")
            }
            Self::Context => (Cause::Context, "depends on the context of one server"),
            Self::QueryWrites => (Cause::Query, "is changed by a query"),
            Self::TornRead => (Cause::Query, "lets a query see an unfinished change"),
            Self::ViewChanges
            | Self::RestoreFails
            | Self::RestoreDiffers
            | Self::OutsideSnapshot => (Cause::Snapshot, "is not the same after a snapshot"),
            Self::StartFails | Self::WrongApplied | Self::StartDiffers | Self::OutsideDisk => {
                (Cause::Disk, "is not the same after a crash")
            }
            Self::LargeAnswer => (Cause::Fails, "gives an answer that is too large"),
            Self::ApplyPanics | Self::Fails => (Cause::Fails, "fails"),
            Self::Cluster => (Cause::Cluster, "fails in a cluster"),
        }
    }

    pub(super) fn advice(self) -> Option<&'static str> {
        Some(match self {
            Self::NotDeterministic => {
                "Both servers applied the whole log, so something besides the commands affects them. The run does \
                 not show what. Common sources are the order of a `HashMap` or a `HashSet`, a clock, a random \
                 number and a static."
            }
            Self::Clock => {
                "The run passes without the delay, so the state depends on a clock. Put the time into the command."
            }
            Self::Batches => {
                "The run passes if each entry is applied by itself. Each server batches the log \
                 differently, so each entry has to see those before it."
            }
            Self::QueryWrites => {
                "The run passes without the earlier queries. A query runs at one server and is not in the log, so \
                 nothing that it leaves behind may affect the state or a later result."
            }
            Self::Context => {
                "The run passes if all servers have the same context. A context is not replicated: put what a result \
                 depends on into the command or the state."
            }
            Self::TornRead => {
                "Queries run on different threads from the state machine. Give each query a read \
                 transaction of its own, or hold one lock for the whole change. This is a race, \
                 so the run may pass sometimes."
            }
            Self::ViewChanges => {
                "A snapshot is written while later commands are applied. What `frozen_view` or `snapshot` returns \
                 must share nothing that they change."
            }
            Self::RestoreDiffers => {
                "The state differs right after the restore. Each value has to be read back as it \
                 was when the snapshot began, and nothing of the previous state may remain."
            }
            Self::OutsideSnapshot => {
                "What the snapshot holds was restored, so the difference comes from something that it does not \
                 hold. Store that too, rebuild it from the rest, or let no result depend on it."
            }
            Self::WrongApplied => {
                "The node gives the state only the entries after `applied`. If `applied` is ahead \
                 of the disk, commands are lost. If it is behind, they are applied twice. Store \
                 both in one atomic write."
            }
            Self::StartDiffers => {
                "Right after the restart, the state matches none that the server had before. Part \
                 of it was not stored atomically with the rest, or `open` does not read it back."
            }
            Self::OutsideDisk => {
                "Right after the restart, everything that a snapshot holds was correct. So the \
                 difference comes from something else that the previous process had, and that \
                 `open` does not set up again."
            }
            Self::ApplyPanics => {
                "A panic in `apply` stops every server, also after a restart. Return an error as the answer."
            }
            Self::LargeAnswer => {
                "The command takes effect, and its caller gets `AnswerLost`. Read large results with a query."
            }
            Self::RestoreFails | Self::StartFails | Self::Fails | Self::Cluster => return None,
        })
    }
}
