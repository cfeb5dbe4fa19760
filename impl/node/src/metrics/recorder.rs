//! Looks metrics up by their names and labels, and adds the label `service`.

use metrics::Label;
pub(crate) use metrics::{Counter, Gauge, Histogram};

use super::service_scope::ServiceScope;

type Labels<'l> = &'l [(&'static str, &'l str)];

fn with_service(labels: Labels<'_>) -> Vec<Label> {
    let service = ServiceScope::current().name().map(|name| Label::new("service", name));
    let others = labels.iter().map(|(key, value)| Label::new(*key, (*value).to_owned()));
    service.into_iter().chain(others).collect()
}

pub(crate) fn counter(name: &'static str, labels: Labels<'_>) -> Counter {
    metrics::counter!(name, with_service(labels))
}

pub(crate) fn gauge(name: &'static str, labels: Labels<'_>) -> Gauge {
    metrics::gauge!(name, with_service(labels))
}

pub(crate) fn histogram(name: &'static str, labels: Labels<'_>) -> Histogram {
    metrics::histogram!(name, with_service(labels))
}
