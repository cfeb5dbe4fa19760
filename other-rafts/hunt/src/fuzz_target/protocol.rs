//! Responses that are well-formed but match no request. Ignoring them would let checks pass vacuously.

use raft_driver::DriverError;

use crate::fuzz_target::path::Path;

/// A violation of the driver protocol.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ProtocolError {
    #[error("the job {0:?} is pending, but the server was not told to hold jobs")]
    JobNotHeld(String),
    #[error("read {0} is answered, but was never requested")]
    ReadNotAsked(u64),
    #[error("a proposal has an outcome, but the handshake does not offer `outcomes`")]
    OutcomesNotOffered,
    #[error("{0:?} has an outcome, but was never proposed")]
    NotProposed(String),
    #[error("{0:?} has more outcomes than proposals")]
    EndedBefore(String),
}

impl ProtocolError {
    /// Converts this violation to a driver error. `path` holds the server's inputs up to the offending response.
    pub(crate) fn at(&self, path: &Path) -> DriverError {
        let advice = match self {
            ProtocolError::JobNotHeld(_) => {
                "without a `hold`, finish each job within the input that started it"
            }
            ProtocolError::ReadNotAsked(_) => "respond with the `id` from the `read` input",
            ProtocolError::OutcomesNotOffered => {
                "set `outcomes` in `host` of the handshake, to have them checked"
            }
            ProtocolError::NotProposed(_) => {
                "identify a command by the text from the `propose` input"
            }
            ProtocolError::EndedBefore(_) => {
                "report each proposal's outcome once, in the input that responds to its client"
            }
        };
        DriverError {
            problem: format!("the driver's response violates the protocol: {self}"),
            request: Some(path.request(None).to_string()),
            advice: advice.to_owned(),
            ..DriverError::default()
        }
    }
}
