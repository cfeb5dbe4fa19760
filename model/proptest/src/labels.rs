//! Collects the labels that a user's closure attaches to one state or step.

use std::cell::RefCell;
use std::collections::BTreeSet;

thread_local! {
    /// The labels of the current call of a closure, or `None` outside a call.
    static LABELS: RefCell<Option<BTreeSet<String>>> = const { RefCell::new(None) };
}

/// Labels the state or step that a property's closure is looking at. A check that passes prints how often each label
/// occurred, and [`Property::cover`](crate::Property::cover) demands a minimum.
///
/// A label counts once per state or step, and not at all if [`prop_assume!`](crate::prop_assume) skips that state or
/// step. A check may have up to 100 different labels. Outside a check's closure, this function does nothing.
pub fn label(name: &str) {
    LABELS.with_borrow_mut(|labels| {
        if let Some(labels) = labels {
            labels.insert(name.to_owned());
        }
    });
}

/// Returns the result of `work`, and the labels that it has attached.
pub(crate) fn collect<T>(work: impl FnOnce() -> T) -> (T, BTreeSet<String>) {
    let outer = LABELS.replace(Some(BTreeSet::new()));
    let result = work();
    (result, LABELS.replace(outer).unwrap_or_default())
}
