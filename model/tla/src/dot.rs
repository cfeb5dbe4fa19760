//! The state graph of a small configuration, in the language of Graphviz.

use std::collections::{HashMap, VecDeque};

use itertools::Itertools;
use raft_checker::cluster::server_view::describe_server_in_detail;
use raft_checker::config::BoundedConfig;
use raft_checker::stateright_model::{StaterightModel, StaterightState};
use raft_view::notation::{describe_action, describe_envelope};
use stateright::Model;

use crate::error::Error;

/// Returns the graph over the bounded network, without symmetry. State 0 is the first one.
///
/// # Errors
///
/// [`Error::TooLarge`].
pub fn write(config: &BoundedConfig, most_states: usize) -> Result<String, Error> {
    let model = StaterightModel::new(config.clone());
    let mut waiting = VecDeque::from(model.init_states());
    let mut numbers: HashMap<_, usize> = waiting.iter().cloned().zip(0..).collect();
    let mut lines = vec!["node [shape=box, fontname=monospace]".to_owned()];
    while let Some(state) = waiting.pop_front() {
        let from = numbers[&state];
        lines.push(format!("{from} [label=\"{}\\l\"]", label(&state)));
        for (action, next) in model.next_steps(&state) {
            let unused = numbers.len();
            let to = *numbers.entry(next).or_insert_with_key(|next| {
                waiting.push_back(next.clone());
                unused
            });
            lines.push(format!("{from} -> {to} [label={:?}]", describe_action(&action)));
        }
        if numbers.len() > most_states {
            return Err(Error::TooLarge(most_states));
        }
    }
    Ok(format!("digraph {:?} {{\n  {}\n}}\n", config.name, lines.join("\n  ")))
}

/// Returns a line for each server, each message in flight, and each broken property.
fn label(StaterightState { cluster, broken, .. }: &StaterightState) -> String {
    let servers =
        cluster.servers.iter().map(|it| format!("{} {}", it.id, describe_server_in_detail(it)));
    let messages =
        cluster.network.iter().flat_map(|(it, copies)| vec![describe_envelope(it); *copies]);
    let broken = broken.iter().map(|property| format!("VIOLATED {}", property.name()));
    servers.chain(messages).chain(broken).join("\\l")
}
