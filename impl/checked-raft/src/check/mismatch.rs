//! What a run has shown to be wrong, and the words for it.

use std::cell::{Cell, RefCell};
use std::fmt::Debug;
use std::panic::{self, AssertUnwindSafe};
use std::sync::Once;

use raft_testbed::failure::Failure;

use super::debug_text::{Difference, differences};

/// The number of differences that are listed.
const LISTED: usize = 6;

/// The kind of mistake that a run shows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Cause {
    /// Two copies differ after the same commands.
    NotDeterministic,
    /// The state depends on how many entries one call of `apply` gets.
    Batches,
    /// A server differs after it has restored a snapshot.
    Snapshot,
    /// A server differs after it has opened its disk again.
    Disk,
    /// The state fails, panics, or breaks the contract of its trait.
    Fails,
    /// A cluster goes wrong, and one server alone does not.
    Cluster,
}

impl Cause {
    /// Returns what is wrong, after the name of the state, and where to look.
    pub(super) fn words(self) -> (&'static str, &'static str) {
        match self {
            Cause::NotDeterministic => (
                "is not deterministic: two servers differ after the same commands",
                "Something else than the state and the command has a say: a clock, a random number, a static, or \
                 the order of a `HashMap` or a `HashSet`. Put times and random numbers into the command, and \
                 iterate over a `BTreeMap`. A `SnapshotView` has to write equal states as equal bytes.",
            ),
            Cause::Batches => (
                "depends on how many entries one call of `apply` gets",
                "Each server cuts the log into other batches. Each entry has to see those before it.",
            ),
            Cause::Snapshot => (
                "is not the same after a snapshot",
                "A snapshot has to hold all that a later command or query can notice, as it was when the \
                 snapshot began, and a restore has to replace all of it. Look for `#[serde(skip)]`, for what \
                 `write_to` or `restore` leaves out, and for a result that depends on the order of a hash map.",
            ),
            Cause::Disk => (
                "is not the same after a crash",
                "After a start, the state has to be the one at `applied`: the node gives it only later entries. \
                 If `applied` is ahead of the disk, commands are lost. If it is behind, they count twice. Store \
                 both in one atomic write.",
            ),
            Cause::Fails => (
                "fails",
                "Every server would do the same, also after a restart. A wrong command needs an answer that says \
                 so.",
            ),
            Cause::Cluster => (
                "goes wrong in a cluster",
                "If a query changes nothing and the state shares nothing with its copies, this is a mistake of \
                 checked-raft. Please report it with this run.",
            ),
        }
    }
}

/// Something that no correct state does.
#[derive(Clone, Debug)]
pub(super) struct Mismatch {
    pub(super) cause: Cause,
    /// What was seen, one line after the other.
    pub(super) lines: Vec<String>,
}

impl Mismatch {
    pub(super) fn new(cause: Cause, line: String) -> Mismatch {
        Mismatch { cause, lines: vec![line] }
    }

    /// Adds the differences of two states that have a description, under a heading.
    pub(super) fn with(
        mut self,
        heading: &str,
        expected: Option<&str>,
        found: Option<&str>,
    ) -> Self {
        let all = expected.zip(found).map_or_else(Vec::new, |(one, other)| differences(one, other));
        let line = |Difference { path, expected, found }: &Difference| {
            let [expected, found] = [expected, found].map(|it| it.as_deref().unwrap_or("missing"));
            let path = if path.is_empty() { "the state" } else { path.trim_start_matches('.') };
            format!("    `{path}` is {found}, and should be {expected}")
        };
        self.lines.extend((!all.is_empty()).then(|| format!("{heading}:")));
        self.lines.extend(all.iter().take(LISTED).map(line));
        self.lines
            .extend((all.len() > LISTED).then(|| format!("    and {} more", all.len() - LISTED)));
        self
    }
}

impl From<Failure> for Mismatch {
    fn from(failure: Failure) -> Mismatch {
        Mismatch::new(Cause::Fails, format!("The state machine has failed: {failure}."))
    }
}

/// Says how a result differs from that of the fresh copy, if it does.
pub(super) fn wrong_result(asked: &dyn Debug, expected: &str, found: &str) -> Option<String> {
    (!differences(expected, found).is_empty()).then(|| {
        format!("The server answers {asked:?} with {found}, and a fresh copy with {expected}.")
    })
}

thread_local! {
    static IS_CATCHING: Cell<bool> = const { Cell::new(false) };
    static CAUGHT: RefCell<String> = const { RefCell::new(String::new()) };
}

/// Does the work, with a mismatch in the place of a panic. The panic is not printed: shrinking causes hundreds.
pub(super) fn catching<T>(work: impl FnOnce() -> Result<T, Mismatch>) -> Result<T, Mismatch> {
    static HOOK: Once = Once::new();
    HOOK.call_once(|| {
        let former = panic::take_hook();
        panic::set_hook(Box::new(move |panic| {
            if IS_CATCHING.get() {
                CAUGHT.set(panic.to_string().replacen('\n', " ", 1));
            } else {
                former(panic);
            }
        }));
    });
    IS_CATCHING.set(true);
    let result = panic::catch_unwind(AssertUnwindSafe(work));
    IS_CATCHING.set(false);
    result.unwrap_or_else(|_| Err(Mismatch::new(Cause::Fails, format!("It has {}", CAUGHT.take()))))
}
