//! A well-formed answer of a driver, and the differences between two of them.

use std::collections::BTreeMap;
use std::sync::Arc;

use itertools::Itertools as _;
use serde_json::Value;

use crate::interface::output::Output;
use crate::interface::view::View;
use crate::report::Difference;

/// What a server does at an event.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Observation {
    /// It comes to rest.
    Done {
        output: Output,
        view: Arc<View>,
        /// The server after a restart, if it was asked for.
        restarted: Option<Arc<View>>,
    },
    /// It panics with this text.
    Panicked(String),
}

/// Returns the fields of a view as texts, by name. Those of `more` have their own names.
pub(crate) fn fields(view: &View) -> BTreeMap<String, String> {
    let mut fields = json_fields(view);
    fields.remove("more");
    for (name, value) in &view.more {
        let name = if fields.contains_key(name) { format!("more.{name}") } else { name.clone() };
        fields.insert(name, value.clone());
    }
    fields
}

fn json_fields(value: &impl serde::Serialize) -> BTreeMap<String, String> {
    let Ok(Value::Object(fields)) = serde_json::to_value(value) else { return BTreeMap::new() };
    let text = |value: Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    fields.into_iter().map(|(name, value)| (name, text(value))).collect()
}

impl Observation {
    pub(crate) fn view(&self) -> Option<&View> {
        match self {
            Observation::Done { view, .. } => Some(view),
            Observation::Panicked(_) => None,
        }
    }

    /// Returns the fields in which two observations differ. All panics are the same, because their texts often have
    /// addresses.
    pub(crate) fn differences(&self, other: &Observation) -> Vec<Difference> {
        use Observation::{Done, Panicked};
        let one = |field: &str, values| vec![Difference { field: field.to_owned(), values }];
        match (self, other) {
            (Panicked(_), Panicked(_)) => Vec::new(),
            (Panicked(text), Done { .. }) => one("panic", [text.clone(), NOTHING.to_owned()]),
            (Done { .. }, Panicked(text)) => one("panic", [NOTHING.to_owned(), text.clone()]),
            (Done { output, view, restarted }, Done { output: o, view: v, restarted: r }) => {
                let mut all = Vec::new();
                if view != v {
                    all = compare(&[fields(view), fields(v)], "");
                } else if let Some((a, b)) =
                    restarted.as_ref().zip(r.as_ref()).filter(|(a, b)| a != b)
                {
                    all = compare(&[fields(a), fields(b)], " after a restart");
                }
                if output != o {
                    all.extend(compare_outputs([output, o]));
                }
                all
            }
        }
    }
}

const NOTHING: &str = "nothing";

fn compare(both: &[BTreeMap<String, String>; 2], suffix: &str) -> Vec<Difference> {
    let difference = |name: &String| Difference {
        field: format!("{name}{suffix}"),
        values: both.each_ref().map(|it| it.get(name).map_or(NOTHING, String::as_str).to_owned()),
    };
    let names = both[0].keys().merge(both[1].keys()).dedup();
    names.filter(|name| both[0].get(*name) != both[1].get(*name)).map(difference).collect()
}

/// Shows messages in words, unless the words are the same.
fn compare_outputs(both: [&Output; 2]) -> Vec<Difference> {
    let words = both.map(|output| match &output.sent[..] {
        [] => NOTHING.to_owned(),
        sent => sent.iter().map(|sent| format!("to n{}: {}", sent.to, sent.words())).join("; "),
    });
    let mut all = compare(&both.map(json_fields), "");
    if let Some(sent) = all.iter_mut().find(|it| it.field == "sent" && words[0] != words[1]) {
        sent.values = words;
    }
    all
}
