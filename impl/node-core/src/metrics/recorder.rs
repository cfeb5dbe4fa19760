//! Reports to the recorders of both supported versions of the crate `metrics`, and adds the label `service`.
//!
//! A series keeps its key, and looks its handle up at each use. An exporter with an idle timeout forgets the handle of an
//! expired series, and whatever is recorded through it afterwards.

use super::service_scope::ServiceScope;

type Labels<'l> = &'l [(&'static str, &'l str)];

#[derive(Clone, Debug)]
struct Series(metrics::Key, metrics_0_24::Key);

impl Series {
    fn new(name: &'static str, labels: Labels<'_>) -> Series {
        let service = ServiceScope::current().name();
        macro_rules! key {
            ($version:ident) => {{
                let service = service.iter().map(|it| $version::Label::new("service", it.clone()));
                let others = labels.iter().map(|it| $version::Label::new(it.0, it.1.to_owned()));
                $version::Key::from_parts(name, service.chain(others).collect::<Vec<_>>())
            }};
        }
        Series(key!(metrics), key!(metrics_0_24))
    }
}

/// Calls a method of a series' handle in each version.
macro_rules! update {
    ($series:expr, $register:ident, $method:ident($($value:expr),*)) => {
        update!(metrics: &$series.0, $register, $method($($value),*));
        update!(metrics_0_24: &$series.1, $register, $method($($value),*));
    };
    ($version:ident: $key:expr, $register:ident, $method:ident($($value:expr),*)) => {
        let source = $version::Metadata::new(module_path!(), $version::Level::INFO, None);
        $version::with_recorder(|recorder| recorder.$register($key, &source)).$method($($value),*);
    };
}

/// A series that only grows.
#[derive(Clone, Debug)]
pub struct Counter(Series);

/// Returns the counter with this name and these labels.
pub fn counter(name: &'static str, labels: Labels<'_>) -> Counter {
    Counter(Series::new(name, labels))
}

impl Counter {
    /// Adds to the counter.
    pub fn increment(&self, by: u64) {
        update!(self.0, register_counter, increment(by));
    }
}

/// A series with a current value.
#[derive(Clone, Debug)]
pub struct Gauge(Series);

/// Returns the gauge with this name and these labels.
pub fn gauge(name: &'static str, labels: Labels<'_>) -> Gauge {
    Gauge(Series::new(name, labels))
}

impl Gauge {
    /// Sets the value.
    pub fn set(&self, value: f64) {
        update!(self.0, register_gauge, set(value));
    }

    pub(crate) fn increment(&self, by: i32) {
        update!(self.0, register_gauge, increment(by));
    }
}

/// A series of samples.
#[derive(Clone, Debug)]
pub struct Histogram(Series);

pub(crate) fn histogram(name: &'static str, labels: Labels<'_>) -> Histogram {
    Histogram(Series::new(name, labels))
}

impl Histogram {
    /// Adds a sample.
    pub fn record(&self, value: f64) {
        update!(self.0, register_histogram, record(value));
    }

    /// Creates the series if it does not exist.
    pub(crate) fn register(&self) {
        update!(self.0, register_histogram, record_many(0, 0));
    }
}
