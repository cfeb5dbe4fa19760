//! What keeps a cluster from settling without pre-vote, without check quorum, or without a majority that is
//! mutually connected.

use itertools::Itertools;
use raft_checker::node_properties::connectivity::Connectivity;
use raft_checker::node_properties::recovers_on_any_graph::{Rounds, Unsettled, check_graph};
use raft_core::{LeaderStability, NodeId, Paper};

use super::{BOTH, CHECK_QUORUM_ALONE, PLAIN, PRE_VOTE_ALONE, Run};

/// Servers n1, n2 and n3 are mutually connected, n4 reaches n2 alone, and n5 reaches n3 alone.
const BEHIND_ONE_LINK_EACH: [(u64, u64); 5] = [(1, 2), (1, 3), (2, 3), (2, 4), (3, 5)];

/// Returns how a cluster does on a graph.
fn on_graph(run: &Run, graph: Connectivity) -> Result<(), Unsettled> {
    check_graph(&run.settings, &Paper, &run.cluster, graph).map(|_| ())
}

/// Returns the longest time in rounds for which one leader is in office, out of 60 rounds, and the highest term
/// at the end.
fn longest_in_office(run: &Run, graph: Connectivity, order: Vec<NodeId>) -> (usize, u64) {
    let mut rounds = Rounds::begin(&run.settings, &Paper, &run.cluster, graph, order);
    let offices = std::iter::repeat_with(|| {
        rounds.round();
        rounds.in_office()
    });
    let offices: Vec<_> = offices.take(60).collect();
    let stays = offices.iter().dedup_with_count();
    let longest = stays.filter(|(_, office)| office.is_some()).map(|(length, _)| length).max();
    let terms = rounds.servers().iter().map(|server| server.current_term().0);
    (longest.unwrap_or(0), terms.max().expect("there are servers"))
}

#[test]
fn two_servers_behind_one_link_each_depose_every_leader_of_plain_raft_for_ever() {
    let graph = Connectivity::between(5, &BEHIND_ONE_LINK_EACH);
    let run = Run::start(5, PLAIN);
    let in_order = |order| longest_in_office(&run, graph, order);
    let (longest, terms): (Vec<_>, Vec<_>) = graph.ids().permutations(5).map(in_order).unzip();
    assert_eq!((longest.iter().max(), terms.iter().min()), (Some(&3), Some(&41)));
    let unsettled = on_graph(&run, graph).expect_err("nobody stays");
    assert!(!unsettled.at_rest);
    for stability in [PRE_VOTE_ALONE, BOTH] {
        assert_eq!(on_graph(&Run::start(5, stability), graph), Ok(()), "{stability:?}");
    }
}

#[test]
#[ignore = "nightly: every graph of five servers"]
fn plain_raft_and_check_quorum_alone_do_not_settle_on_some_graphs_of_five() {
    // The graphs on which it settles in no order, and those on which it does not in some.
    let unsettled = |stability: LeaderStability| {
        let (mut in_all, mut in_some) = (0, 0);
        let graphs = Connectivity::up_to_renaming(5).into_iter();
        for graph in
            graphs.filter(|graph| graph.has_connected_quorum(&raft_core::Variant::default()))
        {
            let Run { settings, cluster } = Run::start(5, stability);
            let settles = |order| Rounds::begin(&settings, &Paper, &cluster, graph, order).settle();
            let mut orders = graph.ids().permutations(5);
            in_all += usize::from(orders.clone().all(|order| settles(order).is_err()));
            in_some += usize::from(orders.any(|order| settles(order).is_err()));
        }
        (in_all, in_some)
    };
    let counts = [PLAIN, CHECK_QUORUM_ALONE, PRE_VOTE_ALONE, BOTH].map(unsettled);
    assert_eq!(counts, [(3, 10), (0, 4), (0, 0), (0, 0)], "of 20");
}

/// Server n1 leads, and reaches only n2, which is in contact with it and so gives nobody a pre-vote.
#[test]
fn a_leader_that_one_of_three_others_hears_leads_for_ever_with_pre_vote_alone() {
    let graph = Connectivity::between(4, &[(1, 2), (2, 3), (2, 4), (3, 4)]);
    let run = |stability| Run::start(4, stability).elect(&[1, 2, 3, 4]);
    let unsettled = on_graph(&run(PRE_VOTE_ALONE), graph).expect_err("n1 is captive");
    assert!(unsettled.at_rest, "{unsettled}");
    for stability in [PLAIN, CHECK_QUORUM_ALONE, BOTH] {
        assert_eq!(on_graph(&run(stability), graph), Ok(()), "{stability:?}");
    }
}

/// Server n1 leads, n2 hears it, and it hears nobody. Servers n2 and n3 are a majority.
#[test]
fn a_leader_that_hears_nobody_leads_for_ever_with_pre_vote_alone() {
    let graph = Connectivity::between(3, &[(2, 3)]).with_one_way(1, 2);
    let run = |stability| Run::start(3, stability).elect(&[1, 2, 3]);
    let unsettled = on_graph(&run(PRE_VOTE_ALONE), graph).expect_err("n1 is captive");
    assert!(unsettled.at_rest, "{unsettled}");
    for stability in [PLAIN, CHECK_QUORUM_ALONE, BOTH] {
        assert_eq!(on_graph(&run(stability), graph), Ok(()), "{stability:?}");
    }
}

/// The hub n1 is linked to all others, which are not linked to each other, and lacks an entry that they have
/// committed. Nobody votes for it, and nobody else reaches a majority.
#[test]
fn a_hub_that_lacks_a_committed_entry_does_not_replace_a_connected_majority() {
    for (servers, group) in [(4, vec![2, 3, 4]), (5, vec![2, 3, 4])] {
        let links: Vec<_> = (2..=servers).map(|other| (1, other)).collect();
        let star = Connectivity::between(servers, &links);
        assert!(star.has_hub() && !star.has_connected_quorum(&raft_core::Variant::default()));
        let run = Run::start(servers, BOTH);
        assert_eq!(on_graph(&run, star), Ok(()), "while all logs are the same");
        let committed = run.elect(&group).commit(&group).step_down(2);
        let unsettled = on_graph(&committed, star).expect_err("nobody wins");
        assert!(unsettled.at_rest, "{unsettled}");
    }
}
