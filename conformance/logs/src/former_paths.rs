//! The names of earlier releases. Programs that use them keep compiling.

/// Those of the module `validate`.
pub(crate) mod validate {
    pub use crate::validate::report::ValidationReport as Report;
}
