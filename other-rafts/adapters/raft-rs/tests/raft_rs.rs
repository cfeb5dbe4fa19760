//! What a search finds in raft-rs, in hosts with a mistake, and in views that forget something.

use clap::Parser;
use raft_driver::{
    ANY, Bounds, Control, Driver, Input, Members, Obstacle, Options, Output, Pipe, Property, Raft,
    Recovery, Server, View, check, check_with,
};
use raft_rs_driver::{Host, RaftRs};

fn raft(flags: &str) -> RaftRs {
    RaftRs::parse_from(std::iter::once("raft-rs-driver").chain(flags.split_whitespace()))
}

fn bounds(terms: u64, commands: u8, crashes: u8) -> Bounds {
    Bounds { terms, commands, crashes, ..Bounds::default() }
}

fn change_to(voters: &[u64], learners: &[u64]) -> Bounds {
    let members = vec![Members { voters: voters.to_vec(), learners: learners.to_vec() }];
    Bounds { changes: 1, members, ..bounds(1, 0, 0) }
}

#[track_caller]
fn holds(driver: &dyn Driver, bounds: &Bounds, tested: Property) {
    let report = check(driver, bounds);
    assert!(report.holds() && report.summary.properties_tested.contains(&tested), "{report}");
}

#[track_caller]
fn breaks(driver: &dyn Driver, bounds: &Bounds, property: Property, words: &str) {
    // With more threads, the first violation and the sample of recoveries depend on their order.
    let options = Options { threads: 1, ..Options::default() };
    let report = check_with(driver, bounds, &options, &Control::default()).unwrap();
    assert_eq!(report.summary.property, Some(property), "{report}");
    let text = report.to_string().split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(text.contains(words), "{report}");
}

#[test]
fn two_elections_hold_with_any_crashes() {
    holds(&raft(""), &bounds(2, 0, ANY), Property::LeaderCompleteness);
}

#[test]
fn the_program_serves_a_pipe() {
    let pipe = Pipe::new(concat!("'", env!("CARGO_BIN_EXE_raft-rs-driver"), "' --window 2"));
    holds(&pipe, &bounds(1, 1, 0), Property::StateMachineSafety);
}

#[test]
fn pre_votes_with_priorities_hold_from_term_one_on() {
    let raft = raft("--pre-vote --priorities 1,2,3 --first-term 1");
    holds(&raft, &bounds(1, 0, 0), Property::VoteOnce);
}

#[test]
fn checks_of_the_quorum_hold() {
    let bounds = Bounds { check_quorum: true, ..bounds(1, 0, ANY) };
    holds(&raft("--check-quorum"), &bounds, Property::CanRecover);
}

#[test]
fn transfers_end() {
    holds(&raft(""), &Bounds { transfers: 1, ..bounds(2, 0, 0) }, Property::TransferEnds);
}

#[test]
fn reads_hold() {
    holds(&raft(""), &Bounds { reads: 1, ..bounds(2, 0, 0) }, Property::Reads);
}

#[test]
fn snapshots_hold() {
    let bounds = Bounds { snapshots: ANY, ..bounds(1, 1, 0) };
    holds(&raft("--snapshots"), &bounds, Property::SnapshotIsPrefix);
}

#[test]
fn a_joint_change_of_the_members_is_safe() {
    let bounds = Bounds { recovery: Recovery::None, ..change_to(&[1], &[2]) };
    holds(&raft(""), &bounds, Property::NobodyHalts);
}

/// <https://github.com/tikv/raft-rs/issues/511>
#[test]
fn a_pre_vote_that_is_refused_in_term_zero_panics() {
    let raft = raft("--pre-vote --priorities 1,2,3");
    breaks(&raft, &Bounds::default(), Property::NobodyHalts, "term should be set");
}

#[test]
fn priorities_block_a_transfer() {
    let bounds = Bounds { transfers: 1, ..Bounds::default() };
    breaks(&raft("--priorities 1,2,3"), &bounds, Property::TransferEnds, "no vote");
}

/// <https://github.com/tikv/raft-rs/pull/584>
#[test]
fn a_removed_leader_keeps_the_others_from_electing() {
    breaks(&raft(""), &change_to(&[1, 2], &[]), Property::CanRecover, "n3 is removed");
}

/// A mistake of the host or of its view. The library has no part in it.
#[derive(Clone, Copy)]
enum Mistake {
    ForgetsVote,
    SendsBeforeItStores,
    /// The state machine survives a crash, and the host does not set `Config::applied`.
    AppliesTwice,
    Hides(&'static str),
}

struct Mistaken(Host, Mistake);

impl Raft for Mistake {
    type Server = Mistaken;

    fn start(&self, id: u64, servers: &[u64]) -> Mistaken {
        if let Mistake::Hides(_) = self {
            // As on a busy machine, the view is tested on the smallest sample.
            std::thread::sleep(std::time::Duration::from_micros(500));
        }
        Mistaken(RaftRs::default().start(id, servers), *self)
    }
}

impl Server for Mistaken {
    fn input(&mut self, input: &Input, out: &mut Output) {
        let Mistaken(host, mistake) = self;
        let applied = host.commands.clone();
        host.input(input, out);
        match (mistake, input) {
            (Mistake::ForgetsVote, _) => host.node.mut_store().state.vote = 0,
            (Mistake::SendsBeforeItStores, _) => {
                out.sent.iter_mut().for_each(|sent| sent.after_writes = 0);
            }
            (Mistake::AppliesTwice, Input::Restart { .. }) => {
                host.commands.splice(..0, applied);
            }
            _ => {}
        }
    }

    fn view(&self) -> View {
        let mut view = self.0.view();
        match self.1 {
            Mistake::Hides(name) => drop(view.more.remove(name)),
            Mistake::AppliesTwice => view.disk = None,
            _ => {}
        }
        view
    }
}

#[test]
fn a_host_that_forgets_the_vote_elects_two_leaders() {
    breaks(&Mistake::ForgetsVote, &bounds(1, 0, 1), Property::ElectionSafety, "CRASH");
}

#[test]
fn a_host_that_sends_before_it_stores_is_found() {
    // It breaks several properties. Which one comes first depends on the order of the threads.
    let report = check(&Mistake::SendsBeforeItStores, &bounds(1, 0, 1));
    let mut steps = report.run.iter().flat_map(|run| &run.steps);
    assert!(steps.any(|step| step.action.input == Input::Restart { writes: Some(0) }), "{report}");
}

#[test]
fn a_host_that_applies_twice_is_found() {
    breaks(&Mistake::AppliesTwice, &bounds(1, 1, 1), Property::StateMachineSafety, "CRASH");
}

#[track_caller]
fn is_refused_without(field: &'static str, word: &str) {
    // The first difference depends on the order of threads.
    let options = Options { threads: 1, ..Options::default() };
    let (driver, bounds) = (Mistake::Hides(field), bounds(1, 1, 0));
    let report = check_with(&driver, &bounds, &options, &Control::default()).unwrap();
    let Some(Obstacle::Forgotten(forgotten)) = &report.obstacle else { panic!("{report}") };
    assert!(!report.holds() && forgotten.advice.contains(word), "{report}");
}

#[test]
fn a_view_without_the_votes_is_refused() {
    is_refused_without("votes", "votes");
}

#[test]
fn a_view_without_the_windows_is_refused() {
    is_refused_without("windows", "window");
}
