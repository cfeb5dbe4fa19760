//! Bugs in pre-vote and check quorum that keep a cluster from settling, each with a state and a graph that
//! show it.

use raft_checker::evidence::mutants::{self, Mutant};
use raft_checker::node_properties::connectivity::Connectivity;
use raft_checker::node_properties::recovers_on_any_graph::{Settled, check_graph};
use raft_core::{Bytes, NodeId, Paper};
use raft_trace::Action;

use super::{BOTH, PRE_VOTE_ALONE, Run};

/// Checks that a cluster settles on a graph, and that it does not with the bug.
fn keeps_from_settling(id: &str, run: &Run, graph: Connectivity) {
    let Run { settings, cluster } = run;
    assert!(check_graph(settings, &Paper, cluster, graph).is_ok(), "without {id}");
    let all = mutants::all();
    let mutant: &Mutant = all.iter().find(|mutant| mutant.id == id).expect("it is one of them");
    assert!(check_graph(settings, mutant, cluster, graph).is_err(), "with {id}");
}

#[test]
fn no_pre_vote_lets_two_servers_behind_one_link_each_depose_every_leader() {
    let graph = Connectivity::between(5, &[(1, 2), (1, 3), (2, 3), (2, 4), (3, 5)]);
    keeps_from_settling("P-01", &Run::start(5, PRE_VOTE_ALONE), graph);
}

#[test]
fn a_leader_that_nobody_answers_holds_the_one_server_that_hears_it() {
    let graph = Connectivity::between(4, &[(1, 2), (2, 3), (2, 4), (3, 4)]);
    keeps_from_settling("P-02", &Run::start(4, BOTH).elect(&[1, 2, 3, 4]), graph);
}

/// Server n3 is in a later term, with a shorter log than n2.
#[test]
fn a_server_needs_the_later_term_of_one_with_a_shorter_log() {
    let run = Run::start(3, BOTH).enter_term(&[3, 2]).enter_term(&[3, 2]);
    let run = run.elect(&[1, 2]).commit(&[1, 2]).step_down(1);
    let graph = Connectivity::between(3, &[(2, 3)]);
    keeps_from_settling("P-04", &run, graph);
    keeps_from_settling("P-05", &run, graph);
}

/// Server n4 has the entry of n1, and reaches n3 alone, which has it too. Only n3 can win on n2, n3 and n5, but
/// each time n4 asks it first.
#[test]
fn a_given_pre_vote_must_not_restart_the_timer() {
    let run = Run::start(5, BOTH).elect(&[1, 3, 4]).step_down(1);
    let graph = Connectivity::between(5, &[(2, 3), (2, 5), (3, 5), (3, 4)]);
    keeps_from_settling("P-06b", &run, graph);
}

/// Server n2 still takes n1 for the leader, and lacks its last entry. But when its own timer runs out, it becomes
/// a pre-candidate, which has no leader.
#[test]
fn a_wrong_belief_in_the_former_leader_ends_with_the_own_timer() {
    let mut run = Run::start(3, BOTH).elect(&[1, 2, 3]);
    run.act(&Action::Propose { server: NodeId(1), command: Bytes::from("x") });
    run.deliver_within(&[]);
    let Run { settings, cluster } = run.step_down(1);
    for mutant in mutants::all().iter().filter(|mutant| ["P-06", "P-07"].contains(&&*mutant.id)) {
        let rounds = |settled: Vec<Settled>| settled.iter().map(|one| one.rounds).max();
        let graph = Connectivity::between(3, &[(1, 2)]);
        let with = check_graph(&settings, mutant, &cluster, graph).map(rounds);
        let without = check_graph(&settings, &Paper, &cluster, graph).map(rounds);
        assert_eq!((with, without), (Ok(Some(5)), Ok(Some(4))), "{}", mutant.id);
    }
}
