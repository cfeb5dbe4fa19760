//! Answers that are well-formed, and do not fit the requests of their run. A check that rests on them would pass unseen.

use raft_driver::DriverError;

use crate::path::Path;

/// A violation of the driver protocol.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Misuse {
    #[error("the job {0:?} waits, but the server holds no jobs")]
    JobNotHeld(String),
    #[error("read {0} is answered, but nobody has asked for it")]
    ReadNotAsked(u64),
    #[error("a proposal has an outcome, but the greeting does not offer `outcomes`")]
    OutcomesNotOffered,
    #[error("{0:?} has an outcome, but nobody has proposed it")]
    NotProposed(String),
    #[error("{0:?} has more outcomes than proposals")]
    EndedBefore(String),
}

impl Misuse {
    /// Returns the error of the answer at the end of a path.
    pub(crate) fn at(&self, path: &Path) -> DriverError {
        let advice = match self {
            Misuse::JobNotHeld(_) => {
                "without a `hold`, end each job within the input that began it"
            }
            Misuse::ReadNotAsked(_) => "answer with the `id` that `read` gave",
            Misuse::OutcomesNotOffered => {
                "set `outcomes` in `host` of the greeting, to have them checked"
            }
            Misuse::NotProposed(_) => "name a command by the text that `propose` gave",
            Misuse::EndedBefore(_) => {
                "report each proposal once, in the input in which its client is told"
            }
        };
        DriverError {
            problem: format!("the answer of the driver breaks the protocol: {self}"),
            request: Some(path.request(None).to_string()),
            advice: advice.to_owned(),
        }
    }
}
