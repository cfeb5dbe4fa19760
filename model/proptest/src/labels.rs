//! Collects the labels that a user's closure attaches to one state or step.

use std::cell::RefCell;

thread_local! {
    /// The labels of the current call of a closure, or `None` outside a call.
    static LABELS: RefCell<Option<Vec<String>>> = const { RefCell::new(None) };
}

/// Labels the state or step that a property's closure is looking at. A check that passes prints how often each label
/// occurred, and [`Property::cover`](crate::Property::cover) demands a minimum. Guided runs go on from states with rare
/// labels.
///
/// A label counts once per state or step, and not at all if [`prop_assume!`](crate::prop_assume) skips that state or
/// step. A check may have up to 100 different labels. Outside a check's closure, this function does nothing.
pub fn label(name: &str) {
    LABELS.with_borrow_mut(|labels| {
        if let Some(labels) = labels {
            labels.push(name.to_owned());
        }
    });
}

/// Returns the result of `work`, and the distinct labels that it has attached, sorted.
pub(crate) fn collect<T>(work: impl FnOnce() -> T) -> (T, Vec<String>) {
    let outer = LABELS.replace(Some(Vec::new()));
    let result = work();
    let mut labels = LABELS.replace(outer).unwrap_or_default();
    labels.sort_unstable();
    labels.dedup();
    (result, labels)
}
