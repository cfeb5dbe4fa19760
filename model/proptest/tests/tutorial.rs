use raft_proptest::{check_runs, prop_assert};

#[test]
fn a_commit_index_stays_within_the_log() {
    check_runs(3, |cluster| {
        for node in cluster.nodes() {
            prop_assert!(node.commit_index <= node.log.last_index());
        }
        Ok(())
    });
}
