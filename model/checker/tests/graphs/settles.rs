//! With pre-vote and check quorum, clusters of three, four and five servers settle on every graph in which a
//! majority is mutually connected, in every order of timers, from states that several leaders have left
//! behind. Explorations ask all states of three and four servers within their bounds.

use raft_checker::node_properties::connectivity::Connectivity;
use raft_checker::node_properties::recovers_on_any_graph::{check, check_graph, rounds};
use raft_core::{Index, NodeId, Paper};
use raft_trace::Action;

use super::{BOTH, Run};

/// Returns states, one for all that are equal up to renaming.
fn situations(servers: u64) -> Vec<(&'static str, Run)> {
    let start = || Run::start(servers, BOTH);
    // Two majorities that share n2 alone, or as little as two of four servers can.
    let first: Vec<u64> = (1..=servers / 2 + 1).collect();
    let second: Vec<u64> = [2].into_iter().chain(servers - servers / 2 + 1..=servers).collect();
    let second: Vec<u64> = if servers == 4 { vec![2, 3, 4] } else { second };
    let third: Vec<u64> = [servers].into_iter().chain(first.iter().copied().skip(1)).collect();
    let led = || start().elect(&first).commit(&first);
    let mut transferring = led();
    transferring.act(&Action::TransferLeadership { server: NodeId(1), to: NodeId(servers) });
    let mut crashed = led();
    for server in [NodeId(1), NodeId(2)] {
        crashed.act(&Action::Crash { server, writes_kept: 0, applied_kept: Index::ZERO });
    }
    let late = second.iter().rev().copied().collect::<Vec<_>>();
    vec![
        ("nobody has led", start()),
        ("a leader has committed on a majority", led()),
        ("it hands over to a server without its entries", transferring),
        ("it crashes, and so does a follower", crashed),
        ("a second leader is elected, and the first one leads on", led().elect(&second)),
        (
            "a third leader has committed, and the others lead on",
            led().elect(&second).elect(&third).commit(&third),
        ),
        (
            "a candidate of a later term has no entries",
            start().enter_term(&late).enter_term(&late).elect(&first).commit(&first),
        ),
    ]
}

/// Returns the number of schedules that are different, and the most rounds that one of them takes.
fn settle_on_all_graphs(servers: u64) -> (usize, usize) {
    let (mut schedules, mut longest) = (0, 0);
    for (situation, Run { settings, cluster }) in situations(servers) {
        for graph in Connectivity::all(servers)
            .filter(|graph| graph.has_connected_quorum(&raft_core::Variant::default()))
        {
            let settled = check_graph(&settings, &Paper, &cluster, graph)
                .unwrap_or_else(|unsettled| panic!("{situation}: {unsettled}"));
            schedules += settled.len();
            longest = settled.iter().map(|settled| settled.rounds).fold(longest, usize::max);
        }
    }
    assert!(longest <= rounds(usize::try_from(servers).expect("it is small")));
    (schedules, longest)
}

#[test]
fn three_servers_settle_on_every_graph() {
    assert_eq!(settle_on_all_graphs(3), (91, 5));
}

#[test]
fn four_servers_settle_on_every_graph() {
    assert_eq!(settle_on_all_graphs(4), (881, 7));
}

#[test]
#[ignore = "nightly: every graph of five servers"]
fn five_servers_settle_on_every_graph() {
    assert_eq!(settle_on_all_graphs(5), (61_429, 7));
}

#[test]
fn the_witness_is_an_election_beside_a_server_beyond_reach() {
    let witnessed = |run: &Run| check(&run.settings, &Paper, &run.cluster);
    let start = Run::start(3, BOTH);
    assert_eq!(witnessed(&start), Ok(true));
    // Server n1 leads wherever it is linked, and n2 and n3 without it have nobody beside them.
    assert_eq!(witnessed(&start.elect(&[1, 2, 3])), Ok(false));
}
