//! The state graph of a small configuration, in the language of Graphviz.

use std::collections::{HashMap, VecDeque};

use raft_checker::config::BoundedConfig;
use raft_checker::stateright_model::StaterightModel;
use raft_view::notation::describe_action;
use stateright::Model;

use crate::error::Error;

/// Returns the graph over the bounded network, without symmetry. State 0 is the first one.
///
/// # Errors
///
/// [`Error::TooLarge`].
pub fn write(config: &BoundedConfig, max_states: usize) -> Result<String, Error> {
    let model = StaterightModel::new(config.clone()).with_witnesses([]);
    let mut waiting = VecDeque::from(model.init_states());
    let mut numbers: HashMap<_, usize> = waiting.iter().cloned().zip(0..).collect();
    let mut lines = vec!["node [shape=box, fontname=monospace]".to_owned()];
    while let Some(state) = waiting.pop_front() {
        let from = numbers[&state];
        let label = format!("{state:?}\n").replace('\n', "\\l");
        lines.push(format!("{from} [label=\"{label}\"]"));
        for (action, next) in model.next_steps(&state) {
            let unused = numbers.len();
            let to = *numbers.entry(next).or_insert_with_key(|next| {
                waiting.push_back(next.clone());
                unused
            });
            lines.push(format!("{from} -> {to} [label={:?}]", describe_action(&action)));
        }
        if numbers.len() > max_states {
            return Err(Error::TooLarge(max_states));
        }
    }
    Ok(format!("digraph {:?} {{\n  {}\n}}\n", config.name, lines.join("\n  ")))
}
