//! The names of earlier releases. Programs that use them keep compiling.

/// Former names in the module `api`.
pub(crate) mod api {
    pub use crate::api::status::{
        Alarm as Finding, AlarmKind as FindingKind, StatusReport as Report,
    };
}
