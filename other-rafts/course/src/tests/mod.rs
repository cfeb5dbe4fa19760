//! The test of the layers, and the fixture that the unit tests share.

mod layers;
pub(crate) mod subject;
