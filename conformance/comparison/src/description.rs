//! Describes a difference for people: the case in the notation of runs, and the fields in which the answers differ.

use raft_comparison_case::{Answer, Case};
use raft_core::{Config, DiskProgress, Limits, Node, Paper, PersistentState};
use raft_steps::{LoneServer, Stimulus};
use raft_support::difference::differences;
use raft_view::View;
use raft_view::notation::describe_server;
use serde::Serialize;
use serde_json::{Value, json};

use crate::comparison::Difference;

/// The most writes in flight that get a line each.
const MAX_WRITES: u64 = 5000;

/// A field in which two answers differ.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Field {
    /// The way to it, such as `node.commit_index` or `effects[1].send.to`.
    pub path: String,
    /// Its value in the answer of the Rust, if that has it.
    pub rust: Option<Value>,
    /// Its value in the answer of the model, if that has it.
    pub model: Option<Value>,
}

impl Difference {
    /// Returns the fields that differ, those of the node first.
    pub fn fields(&self) -> Vec<Field> {
        let rust = match &self.rust {
            Ok(answer) => parts(answer),
            Err(what) => {
                let (rust, model) = (Some(json!(what)), Some(json!("answers")));
                return vec![Field { path: "the call".to_owned(), rust, model }];
            }
        };
        let mut fields = Vec::new();
        for ((name, rust), (_, model)) in rust.iter().zip(&parts(&self.model)) {
            fields.extend(differences(name, rust, model).into_iter().map(|it| Field {
                path: it.path,
                rust: it.left.cloned(),
                model: it.right.cloned(),
            }));
        }
        fields
    }

    /// Describes the case, as pairs of a heading and its lines.
    pub fn describe(&self) -> Vec<(&'static str, Vec<String>)> {
        match &self.case {
            Case::Step { node, input } => {
                let mut node = node.clone();
                let (more, DiskProgress { issued, durable, .. }) =
                    (volatile(&node), &mut node.disk);
                durable.0 = durable.0.max(issued.0.saturating_sub(MAX_WRITES));
                let config = ("config", vec![config(&node.config)]);
                let stimulus = Stimulus::Input(input.clone(), Vec::new());
                let step = raft_steps::Case::new(LoneServer::of(node), stimulus);
                let mut parts = step.describe(&Paper);
                parts.retain(|(heading, _)| ["before", "input"].contains(heading));
                parts[0].1.push(more);
                parts.insert(0, config);
                parts
            }
            Case::Restart { config: it, disk, applied } => vec![
                ("config", vec![config(it)]),
                ("disk", vec![stored(disk)]),
                ("input", vec![format!("restart; its state machine has kept {applied} entries")]),
            ],
            Case::Write { disk, write } => {
                vec![("disk", vec![stored(disk)]), ("write", vec![json!(write).to_string()])]
            }
        }
    }
}

fn parts(answer: &Answer) -> Vec<(&'static str, Value)> {
    match answer {
        Answer::Step { node, effects } => vec![("node", json!(node)), ("effects", json!(effects))],
        Answer::Restart(Ok(node)) => vec![("node", json!(node))],
        Answer::Restart(Err(reason)) => vec![("node", json!(reason))],
        Answer::Write(disk) => vec![("disk", json!(disk))],
    }
}

fn config(config: &Config) -> String {
    let Limits { batch, window, reads } = config.limits;
    let founders: Vec<_> = config.voters.iter().map(ToString::to_string).collect();
    let feature = |is_on, name| if is_on { name } else { "" };
    format!(
        "{}, initial members [{}], batch {batch}, window {window}, reads {reads}{}{}",
        config.id,
        founders.join(" "),
        feature(config.stability.pre_vote, ", pre-vote"),
        feature(config.stability.check_quorum, ", check quorum"),
    )
}

/// Returns what the notation of a server leaves out.
fn volatile(node: &Node) -> String {
    let (requested, durable) = (node.apply_requested, node.disk.durable.0);
    format!("apply requested up to index {requested}; writes durable up to {durable}")
}

fn stored(disk: &PersistentState) -> String {
    describe_server(&View::of_disk(raft_core::NodeId(0), disk))
}
