//! Explains a single-server transition that is correct with small numbers, but behaves differently when its indexes,
//! terms, read rounds and write marks (sequence numbers of disk writes) are shifted up by large offsets. The usual
//! cause is a narrowing cast or a comparison with a constant.

use raft_steps::{Case, Difference, Offsets};
use raft_support::difference::differences;
use raft_support::text_width::cut;
use raft_view::protocol::Protocol;
use serde_json::{Value, json};

/// The maximum number of characters printed for a value.
const MAX_VALUE_WIDTH: usize = 76;

/// Describes how a transition changes when its numbers are shifted up by large offsets. Returns the report sections
/// that follow the description of the original transition, each as a heading and its lines: the offsets, the first
/// differing field of the effects, and the first differing field of the node.
pub(crate) fn describe(
    case: &Case,
    protocol: &dyn Protocol,
    offsets: Offsets,
) -> Vec<(&'static str, Vec<String>)> {
    let Offsets { index, term, round, mark, .. } = offsets;
    let kinds = [("indexes", index), ("terms", term), ("rounds", round), ("marks", mark)];
    let moves = kinds.map(|(kind, offset)| format!("{kind} by {}", below_a_power(offset)));
    let mut parts = vec![("moved", moves.to_vec())];
    match case.difference(protocol, offsets) {
        Some(Difference { expected: (node, effects), found: Ok(found), .. }) => {
            parts.extend(first("effects", &json!(effects), &json!(found.1)));
            parts.extend(first("node", &json!(node), &json!(found.0)));
        }
        Some(Difference { found: Err(wrong), .. }) => parts.push(("then", vec![wrong.to_owned()])),
        None => parts.push((
            "then",
            vec!["the difference did not recur when the step was repeated".to_owned()],
        )),
    }
    parts
}

fn below_a_power(offset: u64) -> String {
    let power = offset.next_power_of_two();
    format!("{offset} = 2^{} - {}", power.ilog2(), power - offset)
}

fn first(name: &str, expected: &Value, found: &Value) -> Option<(&'static str, Vec<String>)> {
    let first = differences(name, expected, found).into_iter().next()?;
    let show = |it: Option<&Value>| {
        it.map_or("nothing".into(), |it| cut(&it.to_string(), MAX_VALUE_WIDTH))
    };
    let (expected, found) = (show(first.left), show(first.right));
    Some(("differs", vec![first.path, format!("expected {expected}"), format!("found {found}")]))
}

#[cfg(test)]
mod tests {
    use raft_core::{
        AppendEntries, Config, Entry, Index, Input, LeaderStability, Limits, LogPosition, Message,
        Node, NodeId, Paper, Payload, ReadRound, Rule, Rules, Term,
    };

    use super::*;

    /// An injected bug: a follower truncates its new commit index to eight bits.
    struct EightBits;

    impl Rules for EightBits {
        fn holds(&self, _: Rule, answer: bool) -> bool {
            answer
        }

        fn value(&self, rule: Rule, value: u64) -> u64 {
            if rule == Rule::FollowerCommit { value % 256 } else { value }
        }
    }

    #[test]
    fn the_offsets_and_the_first_field_that_differs_are_named() {
        let initial_members = [NodeId(1), NodeId(2)].into();
        let config =
            Config::new(NodeId(1), initial_members, Limits::default(), LeaderStability::off());
        let message = Message::AppendEntries(AppendEntries {
            term: Term(1),
            prev_log: LogPosition::default(),
            entries: vec![Entry { term: Term(1), payload: Payload::Noop }],
            leader_commit: Index(1),
            read_round: ReadRound(0),
        });
        let input = Input::Receive { from: NodeId(2), message };
        let case = Case::of(Node::boot(&Paper, config).unwrap(), input);
        let parts = describe(&case, &EightBits, Offsets::new(255, 126, 127, 127));
        assert_eq!(parts[0].1[..2], ["indexes by 255 = 2^8 - 1", "terms by 126 = 2^7 - 2"]);
        assert_eq!(parts[1].1, ["node.commit_index", "expected 256", "found 255"]);
    }
}
