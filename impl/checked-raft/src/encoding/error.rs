//! Why a value cannot be written or read, and where in it.

use std::any::type_name;
use std::fmt::{self, Display};
use std::panic::{AssertUnwindSafe, catch_unwind};

use rmp::encode::ValueWriteError;

/// The number of steps of a path that an error shows.
pub(super) const PATH_STEPS: usize = 8;

/// The length that an error keeps of a message, which may quote a whole value.
const MESSAGE_LENGTH: usize = 400;

/// A serialization or deserialization error.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum EncodingError {
    /// The value fails to serialize, exceeds a limit, or does not survive a round trip.
    #[error("cannot encode a `{type_name}`: {reason}")]
    Write {
        /// The type of the value.
        type_name: &'static str,
        /// The reason.
        reason: String,
    },
    /// The bytes do not match the type, or contain data that the type would drop.
    #[error("cannot decode a `{type_name}`: {reason}")]
    Read {
        /// The type that was expected.
        type_name: &'static str,
        /// The reason.
        reason: String,
    },
}

impl EncodingError {
    pub(crate) fn into_reason(self) -> String {
        let (EncodingError::Write { reason, .. } | EncodingError::Read { reason, .. }) = self;
        reason
    }
}

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum Problem {
    #[error("{0}")]
    Serde(String),
    /// The same, after serde has read a part without its type.
    #[error(
        "{0}. Serde buffers what is in an internally tagged, untagged or flattened type, and cannot read \
         from that buffer a 128-bit integer or a type with a compact form, such as `IpAddr`. If there is \
         one, store it as a string, or remove `tag`, `untagged` or `flatten`"
    )]
    Buffered(String),
    #[error("unknown {0} `{1:.MESSAGE_LENGTH$}`")]
    Unknown(&'static str, String),
    #[error("the data has a field that this binary would drop, or a value that it would change")]
    Dropped,
    #[error(
        "the value would change in a serialization round trip. Look for an untagged enum in which \
         an earlier variant fits too, for a field that is skipped in a tuple or in one direction, \
         and for a `Deserialize` that discards what it reads, or changes it again each time"
    )]
    Changed,
    #[error(
        "the type's `Deserialize` changes a value, so a restored server would differ from the \
         others. Normalise the value in `apply`, or, if no result depends on it, mark the field \
         `#[serde(with = \"checked_raft::uncompared\")]`"
    )]
    Normalised,
    #[error(
        "a tuple leaves out one of several optional fields, and its bytes do not show which. Remove \
         `skip_serializing_if` from it"
    )]
    Ambiguous,
    #[error(
        "the value is nested more than {0} levels deep. Use a flat form, such as a `Vec` of nodes"
    )]
    TooDeep(usize),
    #[error(
        "the value is nested too deeply for the stack. Use a flat form, such as a `Vec` of nodes"
    )]
    OutOfStack,
    #[error("the encoded value is longer than {0} bytes")]
    TooLong(usize),
    #[error(
        "the type's `Serialize` declares a length that differs from the number of items it writes"
    )]
    WrongLength,
    #[error("unexpected end of input")]
    Truncated,
    #[error("the type's `Serialize` or `Deserialize` has panicked: {0:.MESSAGE_LENGTH$}")]
    Panicked(String),
}

/// A problem and its place. It is boxed, because every frame of a recursion has room for several.
#[derive(Debug)]
pub(super) struct Error(Box<Located>);

#[derive(Debug)]
struct Located {
    problem: Problem,
    /// Fields, variants, keys and positions, from the outermost on.
    path: Vec<String>,
}

pub(super) type Result<T, E = Error> = std::result::Result<T, E>;

impl Error {
    pub(super) fn problem(&self) -> &Problem {
        &self.0.problem
    }

    pub(super) fn is_of_depth(&self) -> bool {
        matches!(self.problem(), Problem::TooDeep(_) | Problem::OutOfStack)
    }

    /// Adds the step that leads to the place so far.
    #[cold]
    pub(super) fn within(mut self, step: &dyn Display) -> Error {
        self.0.path.truncate(PATH_STEPS - 1);
        self.0.path.insert(0, step.to_string());
        self
    }

    /// Notes that serde may have raised the error while it read from its buffer.
    #[cold]
    pub(super) fn after_buffering(mut self) -> Error {
        if let Located { problem: Problem::Serde(message), path } = &mut *self.0
            && path.is_empty()
        {
            self.0.problem = Problem::Buffered(std::mem::take(message));
        }
        self
    }

    pub(super) fn writing<T>(self) -> EncodingError {
        EncodingError::Write { type_name: type_name::<T>(), reason: self.to_string() }
    }

    /// Is for stored bytes only: those of a trial cannot come from another version.
    pub(super) fn reading<T>(self) -> EncodingError {
        let advice = match self.problem() {
            Problem::Dropped => {
                ". If a later version of the program wrote the data, upgrade this server. If you \
                 have renamed a field, add `#[serde(alias = \"..\")]`. To drop one, keep it \
                 with `#[serde(default, skip_serializing)]`"
            }
            Problem::Unknown(..) => {
                ". If a later version of the program wrote the data, upgrade this server"
            }
            Problem::Serde(_) | Problem::Buffered(_) => {
                ". If the type has changed since the data was written, run a version that reads both forms"
            }
            _ => "",
        };
        EncodingError::Read { type_name: type_name::<T>(), reason: format!("{self}{advice}") }
    }
}

impl From<Problem> for Error {
    #[cold]
    fn from(problem: Problem) -> Error {
        Error(Box::new(Located { problem, path: Vec::new() }))
    }
}

impl From<ValueWriteError> for Error {
    fn from(error: ValueWriteError) -> Error {
        message(error)
    }
}

impl Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &*self.0 {
            Located { problem, path } if path.is_empty() => write!(f, "{problem}"),
            Located { problem, path } => write!(f, "in `{}`: {problem}", path.join(".")),
        }
    }
}

impl std::error::Error for Error {}

impl serde::ser::Error for Error {
    fn custom<T: Display>(text: T) -> Error {
        message(text)
    }
}

impl serde::de::Error for Error {
    fn custom<T: Display>(text: T) -> Error {
        message(text)
    }

    fn unknown_variant(variant: &str, _: &[&str]) -> Error {
        Problem::Unknown("variant", variant.to_owned()).into()
    }

    fn unknown_field(field: &str, _: &[&str]) -> Error {
        Problem::Unknown("field", field.to_owned()).into()
    }
}

#[cold]
pub(super) fn message(text: impl Display) -> Error {
    let mut text = text.to_string();
    text.truncate(text.floor_char_boundary(MESSAGE_LENGTH));
    Problem::Serde(text).into()
}

/// Runs a `Serialize` or a `Deserialize`. Neither changes a state, so its panic need not stop a server.
pub(super) fn catching<T>(work: impl FnOnce() -> Result<T>) -> Result<T> {
    catch_unwind(AssertUnwindSafe(work)).unwrap_or_else(|panic| {
        let text = panic.downcast_ref::<&str>().copied();
        let text = text.or_else(|| panic.downcast_ref::<String>().map(String::as_str));
        Err(Problem::Panicked(text.unwrap_or("without a message").to_owned()).into())
    })
}
