//! Reports to the recorder of the crate `metrics`, and adds the label `service`.
//!
//! A series keeps its key, and looks its handle up at each use. An exporter with an idle timeout forgets the handle of an
//! expired series, and whatever is recorded through it afterwards.

use metrics::{Key, Label, Level, Metadata, with_recorder};

use super::service_scope::ServiceScope;

type Labels<'l> = &'l [(&'static str, &'l str)];

const SOURCE: Metadata<'static> = Metadata::new(module_path!(), Level::INFO, None);

fn key(name: &'static str, labels: Labels<'_>) -> Key {
    let service = ServiceScope::current().name().map(|it| Label::new("service", it));
    let others = labels.iter().map(|it| Label::new(it.0, it.1.to_owned()));
    Key::from_parts(name, service.into_iter().chain(others).collect::<Vec<_>>())
}

/// A series that only grows.
#[derive(Clone, Debug)]
pub struct Counter(Key);

/// Returns the counter with this name and these labels.
pub fn counter(name: &'static str, labels: Labels<'_>) -> Counter {
    Counter(key(name, labels))
}

impl Counter {
    /// Adds to the counter.
    pub fn increment(&self, by: u64) {
        with_recorder(|it| it.register_counter(&self.0, &SOURCE)).increment(by);
    }
}

/// A series with a current value.
#[derive(Clone, Debug)]
pub struct Gauge(Key);

/// Returns the gauge with this name and these labels.
pub fn gauge(name: &'static str, labels: Labels<'_>) -> Gauge {
    Gauge(key(name, labels))
}

impl Gauge {
    /// Sets the value.
    pub fn set(&self, value: f64) {
        with_recorder(|it| it.register_gauge(&self.0, &SOURCE)).set(value);
    }

    pub(crate) fn increment(&self, by: i32) {
        with_recorder(|it| it.register_gauge(&self.0, &SOURCE)).increment(by);
    }
}

/// A series of samples.
#[derive(Clone, Debug)]
pub struct Histogram(Key);

pub(crate) fn histogram(name: &'static str, labels: Labels<'_>) -> Histogram {
    Histogram(key(name, labels))
}

impl Histogram {
    /// Adds a sample.
    pub fn record(&self, value: f64) {
        with_recorder(|it| it.register_histogram(&self.0, &SOURCE)).record(value);
    }

    /// Creates the series if it does not exist.
    pub(crate) fn register(&self) {
        with_recorder(|it| it.register_histogram(&self.0, &SOURCE)).record_many(0, 0);
    }
}
