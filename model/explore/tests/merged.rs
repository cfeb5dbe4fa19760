//! Tests of the merged search against a plain search, on a system other than Raft.

use std::sync::Mutex;

use itertools::{Itertools as _, iproduct};
use raft_explore::control::{Control, StopReason};
use raft_explore::merged::{self, Cell, Features, Options, Outcome, Partition, Rank};
use raft_explore::{Initial, ServerStep, System as _, unreduced};

use crate::system::{CONSISTENT, Decision, Message, Server, TwoPhaseCommit};

/// What the key records, as one number for each server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Keyed {
    /// Nothing, so all runs are merged.
    Trivially,
    /// The coordinator's decision, and which participants have ever prepared.
    ByPromises,
    /// How many participants have prepared. Unlike the states that arrive in its cells, this key has no names.
    ByCount,
}

type Key = Vec<u8>;

impl Partition<TwoPhaseCommit> for Keyed {
    type Key = Key;
    type Change = u8;
    type Feature = Server;

    fn initial_key(&self, initial: &Initial<TwoPhaseCommit>) -> Key {
        vec![0; initial.servers.len()]
    }

    fn change(&self, before: &Server, step: &ServerStep<TwoPhaseCommit>) -> Option<u8> {
        match (before, step.sent.first()?) {
            _ if *self == Keyed::Trivially => None,
            (Server::Coordinator(..), _) if *self == Keyed::ByCount => None,
            (Server::Coordinator(Decision::Open, _), Message::Abort(_)) => Some(2),
            _ => Some(1),
        }
    }

    fn apply(&self, key: &mut Key, place: usize, change: &u8) {
        if *self != Keyed::ByCount {
            key[place] = *change;
        } else if usize::from(key[0]) < key.len() {
            key[0] += 1;
        }
    }

    fn rename_change(&self, change: &u8, _: &[usize]) -> u8 {
        *change
    }

    fn rename_key(&self, key: &Key, places: &[usize]) -> Key {
        places.iter().zip(key).sorted().map(|(_, it)| *it).collect()
    }

    fn signature(&self, key: &Key, place: usize) -> u64 {
        key[place].into()
    }

    fn rank(&self, key: &Key, (): (), (): &()) -> Rank {
        Rank { stage: key.iter().copied().map(u64::from).sum(), order: 0 }
    }

    fn features(&self, server: &Server) -> Features<Server> {
        Features { pairwise: server.clone(), single: Vec::new(), view: server.clone() }
    }
}

const ONE_THREAD: Options = Options { threads: 1, symmetry: true };

fn correct(participants: usize) -> TwoPhaseCommit {
    TwoPhaseCommit { participants, enough: participants }
}

fn run(system: TwoPhaseCommit, keyed: Keyed, options: Options) -> Outcome<Key> {
    merged::search(&system, &keyed, options, &Control::default(), None).outcome
}

#[test]
fn every_reachable_state_lies_in_a_cell_with_any_key() {
    let keys = [Keyed::Trivially, Keyed::ByPromises];
    for (participants, keyed, symmetry) in iproduct!(1..=4, keys, [false, true]) {
        let (system, cells) = (correct(participants), Mutex::new(Vec::new()));
        let look = |cell: Cell<'_, TwoPhaseCommit>| cells.lock().unwrap().push(cell.servers);
        let options = Options { symmetry, ..ONE_THREAD };
        merged::search(&system, &keyed, options, &Control::default(), Some(&look));
        let cells: Vec<Vec<Vec<Server>>> = cells.into_inner().unwrap();
        let renamings = system.renamings();
        for (servers, (), ()) in unreduced::search(system).tuples {
            let is_covered = |renaming: usize| {
                let renamed =
                    servers.iter().map(|it| system.rename_server(renaming, it)).collect_vec();
                let places = &renamings[renaming];
                cells
                    .iter()
                    .any(|cell| renamed.iter().zip(places).all(|(it, to)| cell[*to].contains(it)))
            };
            let tried = if symmetry { renamings.len() } else { 1 };
            assert!((0..tried).any(is_covered), "{servers:?} {keyed:?} {options:?}");
        }
    }
}

#[test]
fn a_server_leaves_a_cell_for_all_servers_that_the_key_does_not_tell_apart() {
    let outcome = run(correct(3), Keyed::ByCount, ONE_THREAD);
    let unreduced = run(correct(3), Keyed::ByCount, Options { symmetry: false, ..ONE_THREAD });
    assert_eq!((outcome.unfolded, outcome.findings), (unreduced.cells, unreduced.findings));
    assert!(outcome.cells > 2);
}

#[test]
fn a_finer_key_clears_the_false_alarm_of_the_trivial_key() {
    let trivial = run(correct(3), Keyed::Trivially, ONE_THREAD);
    assert_eq!((trivial.cells, trivial.findings.broken, trivial.complete), (1, CONSISTENT, false));
    let finer = run(correct(3), Keyed::ByPromises, ONE_THREAD);
    assert!(finer.complete && finer.findings.broken == 0 && finer.alarms.is_empty());
}

#[test]
fn a_bug_raises_an_alarm_with_any_key() {
    let hasty = TwoPhaseCommit { participants: 3, enough: 2 };
    for (keyed, symmetry) in iproduct!([Keyed::Trivially, Keyed::ByPromises], [false, true]) {
        let outcome = run(hasty, keyed, Options { symmetry, ..ONE_THREAD });
        assert_eq!(outcome.findings.broken, CONSISTENT, "{keyed:?}");
        assert!(!outcome.complete && !outcome.alarms.is_empty(), "{keyed:?}");
    }
}

/// Before the decision and after an abort, any of the 16 sets of participants may have prepared. After a commit, all
/// have. With symmetry, only the 5 sizes of the sets matter.
#[test]
fn there_is_one_cell_for_each_reachable_key() {
    for (symmetry, cells) in [(false, 2 * 16 + 1), (true, 2 * 5 + 1)] {
        let outcome = run(correct(4), Keyed::ByPromises, Options { symmetry, ..ONE_THREAD });
        assert_eq!((outcome.cells, outcome.unfolded), (cells, 2 * 16 + 1));
    }
}

#[test]
fn the_counts_do_not_depend_on_the_threads() {
    for symmetry in [false, true] {
        let counts = [1, 2, 4].map(|threads| {
            let it = run(correct(4), Keyed::ByPromises, Options { threads, symmetry });
            (it.complete, it.cells, it.unfolded, it.transitions, it.local_transitions)
        });
        assert_eq!(counts, [counts[0]; 3]);
    }
}

#[test]
fn a_stopped_search_is_not_complete() {
    let (system, control) = (correct(3), Control::default());
    control.stop(StopReason::Interrupted);
    assert!(
        !merged::search(&system, &Keyed::ByPromises, ONE_THREAD, &control, None).outcome.complete
    );
}
