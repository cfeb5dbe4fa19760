//! Commands that only some members can read.

use std::process::Command;

use checked_raft::proptest::strategy::Just;
use checked_raft::{CallError, Check, NodeId, Replicated, Service, State, block_on};
use raft_testing::wait_for;
use serde::{Deserialize, Serialize};

use crate::support::Site;

#[derive(Clone, Debug, Serialize, Deserialize)]
enum Before {
    Tick,
}

#[derive(Serialize, Deserialize)]
enum After {
    Tick,
    Reset,
    Set(Tagged),
}

/// Serde writes its tag, and does not list that among its fields.
#[derive(Serialize, Deserialize)]
#[serde(tag = "type")]
struct Tagged {
    count: u8,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
enum Request<Op> {
    Run {
        op: Op,
        #[serde(flatten)]
        labels: std::collections::BTreeMap<String, String>,
    },
}

fn run<Op>(op: Op) -> Request<Op> {
    Request::Run { op, labels: [("team".to_owned(), "blue".to_owned())].into() }
}

/// Defines a state that ignores its commands.
macro_rules! state {
    ($name:ident, $command:ty, $($more:item)*) => {
        #[derive(Debug, Default, Serialize, Deserialize)]
        struct $name;

        impl State for $name {
            type Command = $command;
            type Answer = ();
            type Query = ();
            type Reply = ();

            fn apply(&mut self, _: $command) {}

            fn query(&self, (): ()) {}

            $($more)*
        }
    };
}

state!(Old, Before,);
state!(New, After,);
state!(OldFlat, Request<Before>,);
state!(NewFlat, Request<After>,);
state!(Opcodes, u32,);
state! {
    Declaring,
    u32,
    const VERSION: u32 = 1;

    fn command_version(opcode: &u32) -> u32 {
        u32::from(*opcode >= 100)
    }
}

fn await_upgraded<S: Replicated>(server: &Service<S>, wanted: bool) {
    wait_for("the announcements", || (server.watch().now().all_upgraded == wanted).then_some(()));
}

fn rejected(member: u64, lacks: &str) -> Result<(), CallError> {
    Err(CallError::NotUpgraded { member: NodeId(member), lacks: lacks.to_owned() })
}

#[test]
fn a_new_variant_is_rejected_until_the_last_member_is_upgraded_even_if_that_is_down() {
    let site = Site::of(3);
    let old = site.start_all::<Old>();
    for server in old.values() {
        await_upgraded(server, true);
    }
    drop(old);
    let [one, _two] = [1, 2].map(|id| site.start::<New>(id));
    block_on(one.submit(After::Tick)).unwrap();
    assert_eq!(block_on(one.submit(After::Reset)), rejected(3, "the variant `Reset`"));
    assert!(!one.watch().now().all_upgraded);

    let three = site.start::<New>(3);
    await_upgraded(&one, true);
    drop(three);
    block_on(one.submit(After::Reset)).expect("an upgraded member that is down blocks nothing");
}

#[test]
fn a_rollback_closes_the_gate_again() {
    let site = Site::of(2);
    let [one, two] = [1, 2].map(|id| site.start::<New>(id));
    await_upgraded(&one, true);
    drop(two);
    let _two = site.start::<Old>(2);
    await_upgraded(&one, false);
    assert_eq!(
        block_on(one.submit(After::Set(Tagged { count: 1 }))),
        rejected(2, "the variant `Set`")
    );
}

#[test]
fn a_declared_version_is_checked_from_the_first_command_on() {
    let site = Site::of(2);
    let (_old, new) = (site.start::<Opcodes>(1), site.start::<Declaring>(2));
    assert_eq!(block_on(new.submit(100)), rejected(1, "version 1"));
    assert_eq!(block_on(new.submit(99)), Ok(()));
}

#[test]
fn of_a_type_with_a_blind_spot_only_the_new_commands_are_rejected() {
    let site = Site::of(2);
    let (_old, new) = (site.start::<OldFlat>(1), site.start::<NewFlat>(2));
    assert_eq!(block_on(new.submit(run(After::Tick))), Ok(()));
    assert_eq!(block_on(new.submit(run(After::Reset))), rejected(1, "the variant `Reset`"));
}

/// It runs itself as a child process, to read the standard error.
#[test]
fn check_and_the_startup_log_name_a_blind_spot_and_the_remedy() {
    const NAME: &str = "version_gate::check_and_the_startup_log_name_a_blind_spot_and_the_remedy";
    if std::env::var_os("SHOW_BLIND_SPOTS").is_some() {
        let check = Check::<OldFlat>::new(Just(run(Before::Tick)), Just(()));
        check.runs_alone(0).cluster_runs(0).regressions(None).run().unwrap();
        tracing_subscriber::fmt().with_writer(std::io::stderr).init();
        return Site::of(1).start::<OldFlat>(1).stop().unwrap();
    }
    let mut child = Command::new(std::env::current_exe().unwrap());
    let output = child.args(["--exact", NAME]).env("SHOW_BLIND_SPOTS", "1").output().unwrap();
    raft_testing::assert_exit(&output, 0);
    let said = String::from_utf8_lossy(&output.stderr);
    for source in ["warning: ", "WARN"] {
        let parts = [source, "Before>::Run`: `flatten`", "`command_version`"];
        assert!(said.lines().any(|line| parts.iter().all(|it| line.contains(it))), "{said}");
    }
}
