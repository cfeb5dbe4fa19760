//! What stands in the place of the crate `metrics` without its feature: metrics that record nothing.

#![expect(clippy::unused_self, reason = "they are methods with the feature")]

#[derive(Clone, Debug)]
pub(crate) struct Unrecorded;

impl Unrecorded {
    pub(crate) fn increment<T>(&self, _: T) {}

    pub(crate) fn register(&self) {}

    pub(crate) fn set<T>(&self, _: T) {}

    pub(crate) fn record<T>(&self, _: T) {}
}

pub(crate) fn unrecorded(_name: &str, _labels: &[(&str, &str)]) -> Unrecorded {
    Unrecorded
}

pub(crate) use {Unrecorded as Counter, Unrecorded as Gauge, Unrecorded as Histogram};
pub(crate) use {unrecorded as counter, unrecorded as gauge, unrecorded as histogram};
