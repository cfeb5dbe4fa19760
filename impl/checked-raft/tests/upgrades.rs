//! Two versions of a program in one service, and states that differ.

use std::collections::{BTreeMap, HashSet};
use std::fmt::Debug;
use std::time::SystemTime;

use checked_raft::proptest::strategy::Just;
use checked_raft::{
    Alarm, CallError, Cause, Check, NodeId, Replicated, Service, State, block_on, decode, encode,
};
use raft_node_core::messages::digest::Digest;
use raft_testing::wait_for;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::support::Site;

mod first {
    use super::{Deserialize, HashSet, Serialize, State};

    #[derive(Debug, Default, Serialize, Deserialize)]
    pub(super) struct Guests<const IS_WRONG: bool = false> {
        present: HashSet<u32>,
    }

    #[derive(Debug, Serialize, Deserialize)]
    pub(super) enum Command {
        Arrive { guest: u32 },
    }

    impl<const IS_WRONG: bool> State for Guests<IS_WRONG> {
        type Command = Command;
        type Answer = usize;
        type Query = ();
        type Reply = usize;

        fn apply(&mut self, Command::Arrive { guest }: Command) -> usize {
            self.present.insert(guest + u32::from(IS_WRONG));
            self.present.len()
        }

        fn query(&self, (): ()) -> usize {
            self.present.len()
        }
    }
}

mod second {
    use super::{Deserialize, HashSet, Serialize, State};

    #[derive(Debug, Default, Serialize, Deserialize)]
    pub(super) struct Guests {
        #[serde(default)]
        departures: u32,
        present: HashSet<u32>,
    }

    #[derive(Debug, Serialize, Deserialize)]
    pub(super) enum Command {
        Leave { guest: u32 },
        Arrive { guest: u32 },
    }

    impl State for Guests {
        type Command = Command;
        type Answer = usize;
        type Query = ();
        type Reply = usize;

        const VERSION: u32 = 1;

        fn apply(&mut self, command: Command) -> usize {
            match command {
                Command::Leave { guest } => {
                    self.departures += u32::from(self.present.remove(&guest));
                }
                Command::Arrive { guest } => drop(self.present.insert(guest)),
            }
            self.present.len()
        }

        fn query(&self, (): ()) -> usize {
            self.present.len()
        }
    }
}

fn fill(server: &Service<first::Guests>) {
    for guest in 0..20 {
        block_on(server.submit(first::Command::Arrive { guest })).unwrap();
    }
}

/// Has `server` lead and compare the states, until that has `known` digests. Returns the servers that differ.
fn compare<S: Replicated>(
    server: &Service<S>,
    id: u64,
    others: &[&checked_raft::node::NodeHandle],
    known: usize,
) -> Vec<NodeId> {
    let is_known = |digest: &&Digest| matches!(digest, Digest::Known { .. });
    let comparison = wait_for("the comparison", || {
        for other in others {
            let _ = block_on(other.transfer(Some(NodeId(id))));
        }
        server.node().compare_states();
        let latest = wait_for("its end", || {
            let leads = server.watch().now().leader == Some(NodeId(id));
            let latest = server
                .node()
                .comparison()
                .filter(raft_node_core::decisions::monitor::Comparison::is_complete);
            (latest.is_some() || !leads).then_some(latest)
        })?;
        (latest.digests.values().filter(is_known).count() == known).then_some(latest)
    });
    comparison.differing().into_iter().collect()
}

#[test]
fn servers_are_upgraded_one_by_one_without_an_alarm_and_then_take_the_new_command() {
    let site = Site::of(3);
    let mut old = site.start_all::<first::Guests>();
    fill(&old[&1]);
    block_on(old[&1].query(())).unwrap();
    block_on(old[&1].snapshot()).unwrap();
    let mut new = BTreeMap::new();
    for id in 1..=3 {
        old.remove(&id);
        new.insert(id, site.start::<second::Guests>(id));
        assert_eq!(block_on(new[&id].query(())), Ok(20));
        let others = old
            .values()
            .map(Service::node)
            .chain(new.values().map(Service::node))
            .collect::<Vec<_>>();
        assert_eq!(compare(&new[&1], 1, &others, new.len()), []);
    }
    assert_eq!(block_on(new[&2].submit(second::Command::Leave { guest: 0 })), Ok(19));
}

#[test]
fn a_server_that_does_not_know_a_command_stops_and_goes_on_when_it_is_upgraded() {
    let site = Site::of(3);
    let new = [1, 2].map(|id| site.start::<second::Guests>(id));
    block_on(new[0].submit_as("new", second::Command::Leave { guest: 0 })).unwrap();
    let old = site.start::<first::Guests>(3);
    let end = old.wait().unwrap_err().to_string();
    assert!(
        end.contains("unknown variant `Leave`") && end.contains("upgrade this server"),
        "{end}"
    );
    assert_eq!(block_on(site.start::<second::Guests>(3).query(())), Ok(0));
}

#[test]
fn a_server_stops_at_the_snapshot_of_a_later_version() {
    let site = Site::of(1);
    let new = site.start::<second::Guests>(1);
    block_on(new.query(())).unwrap();
    compact(&new);
    drop(new);
    let refusal = Service::<first::Guests>::start(site.config(1)).unwrap_err().to_string();
    assert!(
        refusal.contains("the snapshot has version 1, but this binary has version 0"),
        "{refusal}"
    );
}

#[test]
fn an_old_server_reads_a_command_with_a_new_field_only_while_that_is_left_out() {
    #[derive(Debug, Serialize, Deserialize)]
    #[serde(tag = "kind")]
    enum Old {
        Arrive { guest: u32 },
    }
    #[derive(Serialize)]
    #[serde(tag = "kind")]
    enum New {
        Arrive {
            guest: u32,
            #[serde(default, skip_serializing_if = "Option::is_none")]
            room: Option<u32>,
        },
    }
    let read = |room| decode::<Old>(encode(&New::Arrive { guest: 1, room }).unwrap().as_slice());
    read(None).unwrap();
    assert!(read(Some(0)).unwrap_err().to_string().contains("a field that this binary would drop"));
}

#[test]
fn a_server_whose_state_differs_raises_an_alarm_and_answers_no_query() {
    let site = Site::of(3);
    let right = [1, 2].map(|id| site.start::<first::Guests>(id));
    let wrong = site.start::<first::Guests<true>>(3);
    fill(&right[0]);
    assert_eq!(compare(&right[0], 1, &[right[1].node(), wrong.node()], 3), [NodeId(3)]);
    block_on(wrong.watch().until(|it| it.differs)).unwrap();
    assert_eq!(
        [block_on(wrong.query(())), wrong.query_stale(())],
        [const { Err(CallError::Differs) }; 2]
    );
    assert!(matches!(block_on(wrong.alarms())[..], [(NodeId(3), Alarm::Differs(_)), ..]));
}

#[test]
fn states_are_compared_without_a_request() {
    let site = Site::of(1);
    let server = site.start::<first::Guests>(1);
    assert_eq!(server.node().comparison(), None);
    assert_eq!(wait_for("a comparison", || server.node().comparison()).digests.len(), 1);
}

/// A command adds a guest, or with `None` sorts the line.
#[derive(Debug, Default, Serialize, Deserialize)]
struct Line<const AT_FRONT: bool>(Vec<u32>, HashSet<u32>);

impl<const AT_FRONT: bool> State for Line<AT_FRONT> {
    type Command = Option<u32>;
    type Answer = ();
    type Query = ();
    type Reply = usize;

    fn apply(&mut self, guest: Option<u32>) {
        self.1.extend(guest);
        match guest {
            Some(guest) => self.0.insert(if AT_FRONT { 0 } else { self.0.len() }, guest),
            None => self.0.sort_unstable(),
        }
    }

    fn query(&self, (): ()) -> usize {
        self.0.len()
    }
}

#[test]
fn a_difference_of_order_alone_is_an_alarm_while_it_lasts_and_takes_no_server_out() {
    let site = Site::of(3);
    let [one, two] = [1, 2].map(|id| site.start::<Line<false>>(id));
    let three = site.start::<Line<true>>(3);
    let reordered = || -> Vec<NodeId> {
        assert_eq!(compare(&one, 1, &[two.node(), three.node()], 3), []);
        let alarms = block_on(one.alarms()).into_iter();
        alarms.filter(|it| matches!(it.1, Alarm::OrderDiffers(_))).map(|it| it.0).collect()
    };
    (0..9).for_each(|guest| block_on(one.submit(Some(guest))).unwrap());
    assert_eq!(reordered(), [NodeId(3)]);
    assert_eq!(block_on(three.query(())), Ok(9));
    block_on(one.submit(None)).unwrap();
    assert_eq!(reordered(), []);
}

#[test]
fn only_a_variant_with_named_fields_or_several_fields_can_get_another() {
    #[derive(Serialize, Deserialize)]
    enum Old {
        Unit,
        Newtype(u8),
        Tuple(u8, u8),
        Struct {},
    }
    #[derive(Serialize, Deserialize)]
    enum New {
        Unit { room: Option<u8> },
        Newtype(u8, #[serde(default)] Option<u8>),
        Tuple(u8, u8, #[serde(default)] Option<u8>),
        Struct { room: Option<u8> },
    }
    let is_read = |old| decode::<New>(encode(&old).unwrap().as_slice()).is_ok();
    let variants = [Old::Unit, Old::Newtype(1), Old::Tuple(1, 2), Old::Struct {}];
    assert_eq!(variants.map(is_read), [false, false, true, true]);
}

/// The latest command.
#[derive(Debug, Default, Serialize, Deserialize)]
struct Latest<T, const VERSION: u32 = 0>(T);

impl<T, const VERSION: u32> State for Latest<T, VERSION>
where
    T: Clone + Debug + Default + Serialize + DeserializeOwned + Send + Sync + 'static,
{
    type Command = T;
    type Answer = ();
    type Query = ();
    type Reply = T;

    const VERSION: u32 = VERSION;

    fn apply(&mut self, command: T) {
        self.0 = command;
    }

    fn query(&self, (): ()) -> T {
        self.0.clone()
    }
}

fn compact<S: Replicated>(server: &Service<S>) {
    let index = block_on(server.snapshot()).unwrap();
    wait_for("the compaction", || {
        block_on(server.node().status()).filter(|it| it.snapshot_index == index)
    });
}

#[test]
fn a_stored_field_is_dropped_only_by_a_program_that_says_so_whatever_its_version() {
    #[derive(Clone, Debug, Default, Serialize, Deserialize)]
    struct Booking {
        guest: u8,
    }
    #[derive(Clone, Debug, Default, Serialize, Deserialize)]
    struct WithoutRoom {
        guest: u8,
        #[serde(default, skip_serializing, rename = "room")]
        _room: u8,
    }
    let site = Site::of(1);
    let server = site.start::<Latest<serde_json::Value>>(1);
    block_on(server.submit(serde_json::json!({"guest": 1, "room": 7}))).unwrap();
    compact(&server);
    drop(server);
    let same = Service::<Latest<Booking>>::start(site.config(1)).unwrap_err();
    let higher = Service::<Latest<Booking, 1>>::start(site.config(1)).unwrap_err();
    for refusal in [same, higher].map(|it| it.to_string()) {
        assert!(refusal.contains("in `room`") && refusal.contains("skip_serializing"), "{refusal}");
    }
    assert_eq!(block_on(site.start::<Latest<WithoutRoom, 1>>(1).query(())).unwrap().guest, 1);
}

/// A number in a text, which is read without the sign of a zero.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(from = "String")]
struct Amount(String);

impl From<String> for Amount {
    fn from(text: String) -> Amount {
        Amount(text.replace("-0", "0"))
    }
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
struct Debts {
    amounts: Vec<Amount>,
    #[serde(default)]
    #[serde(with = "checked_raft::uncompared")]
    changed_at: Option<SystemTime>,
}

impl State for Debts {
    type Command = u8;
    type Answer = Amount;
    type Query = ();
    type Reply = usize;

    fn apply(&mut self, debt: u8) -> Amount {
        let amount = Amount(format!("-{debt}"));
        self.amounts.push(amount.clone());
        self.changed_at = Some(SystemTime::now());
        amount
    }

    fn query(&self, (): ()) -> usize {
        self.amounts.len()
    }

    fn frozen_view(&self) -> Option<Self> {
        Some(self.clone())
    }
}

#[test]
fn a_restored_server_does_not_differ_by_an_uncompared_field() {
    let site = Site::of(3);
    let [one, two, three] = [1, 2, 3].map(|id| site.start::<Debts>(id));
    assert_eq!(block_on(one.submit(1)), Ok(Amount("-1".into())));
    block_on(three.query(())).unwrap();
    compact(&three);
    drop(three);
    let three = site.start::<Debts>(3);
    assert_eq!(block_on(three.query(())), Ok(1));
    assert_eq!(compare(&one, 1, &[two.node(), three.node()], 3), []);
}

/// Returns the change in a server's alarm about a normalised value.
fn normalised(server: &Service<Debts>) -> Option<String> {
    let change = |(_, it)| if let Alarm::Normalised(change) = it { Some(change) } else { None };
    block_on(server.alarms()).into_iter().find_map(change)
}

#[test]
fn a_state_that_a_restore_would_change_is_stored_with_an_alarm_that_names_the_field() {
    let site = Site::of(1);
    let server = site.start::<Debts>(1);
    assert_eq!(block_on(server.submit(0)), Ok(Amount("0".into())));
    block_on(server.backup(Vec::new())).unwrap();
    let change = wait_for("the alarm", || normalised(&server));
    assert!(change.contains("in `amounts`"), "{change}");
}

#[test]
fn a_server_whose_restore_has_changed_its_state_never_answers_beside_those_that_run_on() {
    let site = Site::of(3);
    let [one, _two, three] = [1, 2, 3].map(|id| site.start::<Debts>(id));
    block_on(one.submit(0)).unwrap();
    block_on(three.query(())).unwrap();
    compact(&three);
    drop(three);
    let three = site.start::<Debts>(3);
    let early = three.query_stale(());
    assert!(matches!(early, Err(CallError::Unconfirmed | CallError::Differs)), "{early:?}");
    assert_eq!(block_on(three.subscribe_after(checked_raft::Index::ZERO).next()), None);
    block_on(three.join(raft_testing::WAIT_TIMEOUT)).unwrap();
    assert_eq!(block_on(three.query(())), Err(CallError::Differs));
    assert_eq!(block_on(one.submit(1)), Ok(Amount("-1".into())));
}

#[test]
fn servers_whose_restores_have_all_changed_their_states_alike_answer_before_a_regular_check() {
    // A regular check comes after 10 s, which are 50 ticks.
    const TICKS: usize = 40;
    for founders in [1, 3] {
        let site = Site::of(founders);
        let servers = site.start_all::<Debts>();
        block_on(servers[&1].submit(0)).unwrap();
        for server in servers.values() {
            block_on(server.query(())).unwrap();
            compact(server);
        }
        drop(servers);
        for server in site.start_all::<Debts>().values() {
            block_on(server.watch().until(|it| it.leader.is_some())).unwrap();
            let mut ticks = (0..TICKS).map(|_| block_on(server.node().next_tick()));
            assert!(ticks.any(|_| server.query_stale(()) != Err(CallError::Unconfirmed)));
            assert_eq!(block_on(server.query(())), Ok(1));
            wait_for("the end of the alarm", || normalised(server).is_none().then_some(()));
        }
    }
}

#[test]
fn an_old_server_stops_at_a_command_that_it_would_take_for_another() {
    #[derive(Clone, Debug, Default, Serialize, Deserialize)]
    #[serde(from = "u8")]
    struct Opcode<const KNOWN: u8>(u8);
    impl<const KNOWN: u8> From<u8> for Opcode<KNOWN> {
        fn from(code: u8) -> Self {
            Opcode(if code <= KNOWN { code } else { 0 })
        }
    }
    let site = Site::of(3);
    let old = site.start::<Latest<Opcode<1>>>(1);
    let new = [2, 3].map(|id| site.start::<Latest<Opcode<2>>>(id));
    block_on(new[0].submit_as("known", Opcode(1))).unwrap();
    // The old server may lead, and stop before it answers.
    wait_for("the new command", || block_on(new[0].submit_as("new", Opcode(2))).ok());
    let why = old.wait().unwrap_err().to_string();
    assert!(why.contains("a value that it would change") && why.contains("upgrade"), "{why}");
    assert_eq!(block_on(site.start::<Latest<Opcode<2>>>(1).query(())).unwrap().0, 2);
}

#[test]
fn the_check_accepts_an_uncompared_field_and_reports_a_value_that_a_restore_changes() {
    let cause = |debts: std::ops::Range<u8>| {
        let check = Check::<Debts>::new(debts, Just(())).seed(1).regressions(None);
        check.runs_alone(20).longest_run(40).cluster_runs(1).run().err().map(|it| it.cause)
    };
    assert_eq!([cause(1..3), cause(0..3)], [None, Some(Cause::Fails)]);
}
