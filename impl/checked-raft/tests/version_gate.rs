//! Commands that only some members can read.

use checked_raft::{CallError, NodeId, Replicated, Service, State, block_on};
use raft_testing::wait_for;
use serde::{Deserialize, Serialize};

use crate::support::Site;

#[derive(Serialize, Deserialize)]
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
