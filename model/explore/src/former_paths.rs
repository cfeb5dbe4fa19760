//! The names of earlier releases. Programs that use them keep compiling.

pub use crate::system::ServerStep as Step;
#[cfg(feature = "stateright")]
pub use crate::unreduced as explicit;
