//! What stands in the place of the crate `metrics` without its feature: metrics that record nothing.

#![expect(missing_docs, reason = "each item stands for the one of its name in `recorder.rs`")]

#[derive(Clone, Debug)]
pub struct Unrecorded;

impl Unrecorded {
    pub fn increment<T>(&self, _: T) {}

    #[expect(clippy::unused_self, reason = "it is a method with the feature")]
    pub(crate) fn register(&self) {}

    pub fn set<T>(&self, _: T) {}

    pub fn record<T>(&self, _: T) {}
}

pub fn unrecorded(_name: &str, _labels: &[(&str, &str)]) -> Unrecorded {
    Unrecorded
}

pub use {Unrecorded as Counter, Unrecorded as Gauge, Unrecorded as Histogram};
pub use {unrecorded as counter, unrecorded as gauge, unrecorded as histogram};
