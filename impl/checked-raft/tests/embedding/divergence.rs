//! What a server still serves after the consistency check has found that its state differs.

use checked_raft::{Alarm, Config, NodeId, Service, ServiceError, State, block_on};
use raft_node_core::decisions::monitor::Comparison;
use raft_testing::wait_for;
use serde::{Deserialize, Serialize};

use crate::support::{Site, Sum};

#[derive(Debug, Default, Serialize, Deserialize)]
struct Doubling(u64);

impl State for Doubling {
    type Command = u64;
    type Answer = u64;
    type Query = ();
    type Reply = u64;

    fn apply(&mut self, amount: u64) -> u64 {
        self.0 += 2 * amount;
        self.0
    }

    fn query(&self, (): ()) -> u64 {
        self.0
    }
}

/// Returns two right servers, and a third that has raised the alarm about itself.
fn diverged(
    site: &Site,
    configure: fn(Config) -> Config,
) -> ([Service<Sum>; 2], Service<Doubling>) {
    let right = [1, 2].map(|id| site.start::<Sum>(id));
    block_on(right[0].submit(1)).unwrap();
    site.initialize(3);
    let wrong = Service::<Doubling>::start(configure(site.config(3))).unwrap();
    block_on(wrong.query(())).unwrap();
    let compare = || right.iter().for_each(|it| it.node().compare_states());
    compare();
    let alarm = wait_for("the alarm", || {
        if wrong
            .node()
            .comparison()
            .filter(Comparison::is_complete)
            .is_some_and(|it| it.differing().is_empty())
        {
            compare();
        }
        block_on(wrong.alarms()).into_iter().find(|it| matches!(it, (NodeId(3), Alarm::Differs(_))))
    });
    assert!(alarm.1.to_string().contains("consistency_alarm_only"));
    (right, wrong)
}

#[test]
fn the_feed_of_a_diverged_server_ends_and_publishes_no_wrong_answer() {
    let site = Site::of(3);
    let (_right, wrong) = diverged(&site, |config| config);
    assert_eq!(block_on(wrong.subscribe_after(checked_raft::Index::ZERO).next()), None);
}

#[test]
fn in_alarm_only_mode_a_diverged_server_stays_in_service() {
    let site = Site::of(3);
    let (_right, wrong) = diverged(&site, Config::consistency_alarm_only);
    assert_eq!(block_on(wrong.query(())), Ok(2));
}

#[test]
fn a_diverged_server_is_recovered_only_in_alarm_only_mode() {
    let site = Site::of(3);
    drop(diverged(&site, |config| config));
    let recovery = block_on(Service::<Doubling>::recover(site.config(3))).map(drop);
    let salvage = block_on(Service::<Doubling>::salvage(site.config(3))).map(drop);
    for result in [recovery, salvage] {
        assert!(
            matches!(&result, Err(ServiceError::Refused(why)) if why.contains("differs")),
            "{result:?}"
        );
    }
    block_on(Service::<Doubling>::recover(site.config(3).consistency_alarm_only())).unwrap();
}
