//! The enumeration assumes no more than is true.

use std::collections::HashSet;
use std::sync::Mutex;

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use raft_checker::check::{Options, check};
use raft_checker::cluster::server::Server;
use raft_checker::config::Catalog;
use raft_checker::control::Control;
use raft_checker::evidence::baseline::Baseline;
use raft_core::{
    Config, Effect, HaltReason, Index, Input, Node, NodeId, Paper, PersistentState, Role,
};
use raft_steps::{Case, LoneServer, Scale, Size, Stimulus, Varies, Watch, enumerate, slices};
use raft_testing::{by_tier, repository};
use raft_trace::Action;
use raft_view::obligations::Stored;
use raft_view::protocol::{Memory, Protocol};
use raft_view::snapshot_data::decode;
use raft_view::verdict::Verdict;

use super::{cases, huge};

/// Checks a running server against its real disk, which the enumeration replaces by the worst one.
fn assert_well_formed(server: &Server) {
    let Some(process) = &server.process else { return };
    let mut disks = vec![server.disk.clone()];
    for (_, write) in &process.writes {
        let mut next = disks[disks.len() - 1].clone();
        next.write(write);
        disks.push(next);
    }
    let whole = |log: &raft_core::Log| [&decode(&log.snapshot().handle), log.entries()].concat();
    let logs: Vec<_> = disks.iter().map(|disk| whole(&disk.log)).collect();
    let stored = disks.iter().zip(&logs).map(|(disk, log)| Stored {
        term: disk.current_term,
        voted_for: disk.voted_for,
        log,
        snapshot: disk.log.base().index,
    });
    let formed = LoneServer::of(process.node.clone()).is_well_formed(&stored.collect::<Vec<_>>());
    assert_eq!(formed, Ok(()), "{server:?}");
    let has_applied = |log: &Vec<_>| log.starts_with(&server.state_machine);
    assert!(logs.iter().all(has_applied), "a restart assumes that the log has what is applied");
}

#[test]
fn every_local_transition_of_the_clusters_is_one_that_steps_generates() {
    let catalog = Catalog::embedded().unwrap();
    let few =
        ["election-3", "overwritten-queue-3", "snapshot-2", "recover-members-3", "transfer-2"];
    let baseline = Baseline::read(&repository("specs/baseline.toml")).unwrap();
    // The largest clusters take a minute and a half, which a merge does not have.
    let max = by_tier([1_000_000, 1_000_000, u64::MAX]);
    let many = baseline.entries().iter().filter(|it| it.counts["transitions"] <= max);
    let names =
        by_tier([few[..2].to_vec(), few.to_vec(), many.map(|it| it.name.as_str()).collect()]);
    let configs = names.into_iter().map(|name| catalog.find(name).unwrap());
    for config in configs {
        let steps = AtomicU64::new(0);
        let judge = |transitions: &[(&Server, Action)]| {
            for (server, action) in transitions {
                assert_well_formed(server);
                for case in server.cases(&config.settings, &Paper, action) {
                    assert!(case.is_among(&huge()), "{}: {case:#?}", config.name);
                    assert_eq!(case.judge(&Paper).err(), None, "{}: {case:#?}", config.name);
                    steps.fetch_add(1, Relaxed);
                }
            }
        };
        let options = Options { threads: 2, on_transitions: Some(&judge), ..Options::default() };
        let report = check(&config, &options, &Control::default()).unwrap().summary;
        let steps = steps.load(Relaxed);
        assert_eq!(report.verdict, Verdict::Holds);
        assert!(steps > 50, "{} has only {steps} steps", config.name);
    }
}

#[test]
fn the_state_after_a_step_is_one_that_steps_generates() {
    for case in cases(Size::everything(5, 5, 4, 3), 1 + raft_testing::seed())
        .take(by_tier([3_000, 3_000, 50_000]))
    {
        let after = case.judge(&Paper).unwrap();
        let next = Case::new(after, Stimulus::Input(Input::Heartbeat, Vec::new()));
        assert!(next.is_among(&huge()), "{case:#?} leads to {next:#?}");
    }
}

#[test]
fn a_case_is_among_those_of_the_size_that_it_was_drawn_from() {
    let size = Size::everything(4, 3, 3, 2);
    assert!(cases(size, 2).take(3_000).all(|case| case.is_among(&size)));
}

#[test]
fn a_case_is_not_among_those_of_a_smaller_size() {
    let followers = Size::new(3, 2, 2, &[Varies::Follower, Varies::LocalInputs]);
    let mut longer = followers;
    longer.entries = 3;
    for case in cases(longer, 3).filter(|case| case.server.log.len() == 3).take(100) {
        assert!(!case.is_among(&followers), "{case:#?}");
    }
}

#[test]
fn a_state_that_is_not_well_formed_is_not_generated() {
    let spoil: [fn(&mut Node); 3] = [
        |node| node.commit_index = node.log.last_index().next(),
        |node| node.last_applied = Index(node.apply_requested.0 + 1),
        |node| node.role = Role::Follower { leader: Some(NodeId(1)), in_contact: false },
    ];
    for (mut case, spoil) in
        cases(Size::everything(3, 3, 3, 2), 4).zip(spoil.iter().cycle()).take(300)
    {
        spoil(&mut case.server.node);
        assert!(!case.is_among(&huge()), "{case:#?}");
    }
}

/// Raft-core, which notes every state and input that it is given.
#[derive(Default)]
struct Noting(Mutex<Vec<(Node, Input)>>);

impl Protocol for Noting {
    fn step(&self, node: &mut Node, memory: &mut Memory, input: Input, effects: &mut Vec<Effect>) {
        self.0.lock().unwrap().push((node.clone(), input.clone()));
        Paper.step(node, memory, input, effects);
    }

    fn restart(
        &self,
        config: Config,
        disk: PersistentState,
        applied: Index,
    ) -> Result<Node, HaltReason> {
        Paper.restart(config, disk, applied)
    }
}

#[test]
fn the_enumeration_meets_every_case_that_can_be_drawn_from_its_size() {
    let (size, noting) = (slices(Scale::new(2, 1, 2))[0].size, Noting::default());
    let outcome = enumerate(&size, &noting, 3, &Watch::default());
    assert!(outcome.failure.is_none() && !outcome.stopped);
    let met: HashSet<_> = noting.0.into_inner().unwrap().into_iter().collect();
    for case in cases(size, 8).take(20_000) {
        let Stimulus::Input(input, _) = case.stimulus else { continue };
        assert!(met.contains(&(case.server.node, input)));
    }
}
