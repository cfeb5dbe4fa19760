//! The page for a run. `replay --html` writes it with the run inside, and the stepper serves it with controls.

use raft_checker::cluster::Cluster;
use raft_checker::runs::replay::{Replay, ReplayedStep};
use raft_support::html;
use raft_view::ending::title;
use raft_view::log_figure;
use raft_view::properties::{Property, PropertySet};
use raft_view::run::Run;
use serde_json::{Value, json};

use super::words;

/// Returns the style of the page.
pub(crate) fn style() -> String {
    [include_str!("page.css"), &log_figure::style()].concat()
}

/// Returns the script of the page, followed by one that calls its `showRun`.
pub(crate) fn script(caller: &str) -> String {
    [log_figure::SCRIPT, include_str!("page.js"), caller].concat()
}

/// Returns the page. `header` is its first element.
pub(crate) fn html(name: &str, header: &str, script: &str) -> String {
    let body =
        format!(include_str!("page.html"), header = header, legend = include_str!("legend.html"));
    html::page(name, &style(), &body, script)
}

/// Returns a page that has its run inside, and needs no other file and no server.
pub(super) fn with_run(run: &Value) -> String {
    let header = format!(
        "<script type=\"application/json\" id=\"data\">{}</script>",
        html::script_data(run)
    );
    html("raftcheck replay", &header, &script("showRun(JSON.parse(byId(\"data\").textContent));\n"))
}

/// Returns what the page shows only of raft-core: the messages, the rules of each step, and the properties. `except` are those
/// that the run leaves out.
pub(super) fn details(replay: &Replay, run: &Run, except: PropertySet) -> Value {
    let messages = |cluster: &Cluster| -> Value {
        cluster
            .network
            .iter()
            .map(|(it, copies)| json!({ "words": words::envelope(it), "copies": copies }))
            .collect()
    };
    let step = |step: &ReplayedStep| {
        let rules = step.asked.iter().map(|(rule, answer)| {
            let text = rule.text();
            json!({ "name": rule.name(), "answer": answer.text(), "sentence": text.sentence, "source": text.source })
        });
        json!({ "words": words::step(&step.action), "rules": rules.collect::<Value>() })
    };
    let first =
        |has: &dyn Fn(&ReplayedStep) -> bool| replay.steps.iter().position(has).map(|it| it + 1);
    let property = |property: Property| {
        // The liveness properties are judged only at the end of the faults.
        let of_run = run.violation.filter(|it| it.1.contains(property)).map(|it| it.0 + 1);
        json!({
            "name": property.name(),
            "title": title(property),
            "sentence": property.sentence(),
            "is_left_out": except.contains(property),
            "violated_at": first(&|it| it.broken.contains(property)).or(of_run),
            "at_risk_at": first(&|it| it.witnessed.contains(property.witness())),
        })
    };
    json!({
        "messages": clusters(replay).map(messages).collect::<Value>(),
        "steps": replay.steps.iter().map(step).collect::<Value>(),
        "properties": Property::ALL.map(property).to_vec(),
    })
}

/// Returns the cluster before the first step, and after each.
pub(super) fn clusters(replay: &Replay) -> impl Iterator<Item = &Cluster> {
    std::iter::once(&replay.start).chain(replay.steps.iter().map(|step| &step.after))
}
