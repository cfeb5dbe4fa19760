//! The places in a command type where the gate can miss a change, and what to do about each.

use std::collections::BTreeSet;

/// The limit on the places that are listed.
const LISTED: usize = 20;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Cause {
    TooLarge,
    TooDeep,
    FlattenedEnum,
    NoSample,
    Other,
    PanicAborts,
    Untagged,
    Flatten,
    CustomCode,
    NotWritten,
}

impl Cause {
    fn explanation(self) -> &'static str {
        match self {
            Cause::TooLarge => {
                "the command type has too many names to announce them all. Make it smaller"
            }
            Cause::TooDeep => {
                "the command type is too deep or too recursive to inspect. Use externally tagged enums and less nesting"
            }
            Cause::FlattenedEnum => {
                "an enum or a validated type with `flatten` hides variants or fields. Use a named field instead of `flatten`"
            }
            Cause::NoSample => {
                "a validated type here rejects every sample value, which hides the parts beside it. Use named fields in a type without `tag`, `untagged` or `flatten`"
            }
            Cause::Other => "`#[serde(other)]` hides variants. Remove that attribute",
            Cause::PanicAborts => {
                "with `panic = \"abort\"`, this part is not inspected. Build with `panic = \"unwind\"`"
            }
            Cause::Untagged => {
                "a new variant of an `untagged` enum can look like an old one. Use a tagged enum"
            }
            Cause::Flatten => {
                "`flatten` hides the fields that `skip_serializing_if` omits. Use a named field instead of `flatten`"
            }
            Cause::NotWritten => {
                "no sample command with this part could be written, which hides the fields that it writes and does not read. Use `skip` instead of `skip_deserializing`"
            }
            Cause::CustomCode => {
                "custom code (`from`, `try_from`, `with` or a hand-written `Deserialize`) decides which values are valid. Use a derived enum or struct"
            }
        }
    }
}

/// Each cause with its path below the command type. The causes that hide most come first.
#[derive(Debug, Default)]
pub(super) struct BlindSpots(pub(super) BTreeSet<(Cause, String)>);

impl BlindSpots {
    /// Returns a warning for each place, given the name of the command type.
    pub(super) fn warnings(&self, command: &str) -> Vec<String> {
        let listed = self.0.iter().take(LISTED).map(|(cause, path)| {
            format!(
                "the version gate can miss a change at `{command}{path}`: {}; or, whenever you \
                 extend that part, raise `VERSION` and return it from `command_version`. Otherwise \
                 a new command can stop the servers that are not upgraded yet",
                cause.explanation()
            )
        });
        let more = self.0.len().saturating_sub(LISTED);
        let rest =
            format!("the version gate can miss a change at {more} more places in `{command}`");
        listed.chain((more > 0).then_some(rest)).collect()
    }
}
