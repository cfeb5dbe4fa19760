//! What a run has shown to be wrong.

use std::cell::{Cell, RefCell};
use std::panic::{self, AssertUnwindSafe};
use std::sync::Once;

use raft_testbed::failure::Failure;

use super::debug_text::{Difference, differences};
use super::diagnosis::Diagnosis;
use super::excerpt::{excerpt, excerpts};

/// The number of differences that are listed.
const LISTED: usize = 6;

/// Something that no correct state does.
#[derive(Clone, Debug)]
pub(super) struct Mismatch {
    pub(super) diagnosis: Diagnosis,
    /// What was seen, one line after the other.
    pub(super) lines: Vec<String>,
    /// The place of the step that has shown it, if that is known.
    pub(super) step: Option<usize>,
}

impl Mismatch {
    pub(super) fn new(diagnosis: Diagnosis, line: String) -> Mismatch {
        Mismatch { diagnosis, lines: vec![line], step: None }
    }

    pub(super) fn due_to(self, diagnosis: Diagnosis) -> Mismatch {
        Mismatch { diagnosis, ..self }
    }

    pub(super) fn at(self, step: usize) -> Mismatch {
        Mismatch { step: Some(step), ..self }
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
            let (path, [expected, found]) = (excerpt(path), excerpts(expected, found));
            format!("    `{path}` is {found}, but should be {expected}")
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
        Mismatch::new(Diagnosis::Fails, format!("The state machine has failed: {failure}."))
    }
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
    let was_catching = IS_CATCHING.replace(true);
    let result = panic::catch_unwind(AssertUnwindSafe(work));
    IS_CATCHING.set(was_catching);
    result.unwrap_or_else(|_| {
        Err(Mismatch::new(Diagnosis::Fails, format!("The state machine {}", CAUGHT.take())))
    })
}
