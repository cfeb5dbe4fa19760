//! The test by which `raftgate mutate --compare` judges a changed core.

use raft_comparison_case::{Case, RECORDING};
use raft_core::{Node, Paper};

#[test]
fn the_core_gives_the_recorded_answers() {
    let recording = std::fs::read(std::env::var_os(RECORDING).expect(RECORDING)).unwrap();
    let mut rest = &recording[..];
    assert!(!rest.is_empty());
    while !rest.is_empty() {
        let (case, recorded) = postcard::take_from_bytes::<Case>(rest).unwrap();
        let answer = case.answer(
            |node, input, effects| raft_core::step(&Paper, node, input, effects),
            |config, disk, applied| Node::restart(&Paper, config, disk, applied),
        );
        let answer = postcard::to_vec(&answer).unwrap();
        rest = recorded.strip_prefix(&answer[..]).expect("the answer is the recorded one");
    }
}
