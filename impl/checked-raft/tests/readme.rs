//! The smallest service of the tutorial, this crate's README, runs, and its test prints the report that is shown there.
//! `guide.rs` checks that the tutorial shows this code, and `.ci/readme` builds it in a new crate.

#![expect(unreachable_pub, reason = "the example is the root of a library")]

use checked_raft::Check;
use checked_raft::proptest::strategy::Just;
use raft_testing::Ports;

use checked_raft::{Config, Service, State};
use std::{error::Error, time::Duration};

#[derive(Debug, Default, serde::Serialize, serde::Deserialize)]
pub struct Counter {
    #[serde(skip)] // A deliberate bug.
    total: u64,
}

impl State for Counter {
    type Command = u64;
    type Answer = ();
    type Query = ();
    type Reply = u64;

    fn apply(&mut self, amount: u64) {
        self.total = self.total.saturating_add(amount);
    }
    fn query(&self, (): ()) -> u64 {
        self.total
    }
}

#[rustfmt::skip]
// Call this on each server. `members` lists ids and addresses.
pub async fn serve(id: u64, dir: &str, members: Vec<(u64, String)>) -> Result<Service<Counter>, Box<dyn Error>> {
    let service = Service::<Counter>::open(Config::new("counter", id, dir, members)).await?;
    service.join(Duration::from_mins(5)).await?; // Awaits a quorum.
    service.submit_as("order-17", 5).await?; // Retries with this idempotency key apply once.
    assert_eq!(service.query(()).await?, 5); // A linearizable read.
    Ok(service)
}

#[rustfmt::skip]
// Call this once, while they run, from a command of its own such as `counter init`. Never call it at every start.
pub async fn init(id: u64, dir: &str, members: Vec<(u64, String)>) -> Result<(), Box<dyn Error>> {
    Ok(Service::<Counter>::bootstrap(Config::new("counter", id, dir, members)).await?)
}

#[expect(dead_code, reason = "it would store its run among the sources, so the test uses `Check`")]
// #[test]
fn survives_faults() {
    checked_raft::check::<Counter>(1..10_u64, checked_raft::proptest::strategy::Just(()));
}

#[tokio::test]
async fn three_servers_that_start_one_by_one_and_submit_the_same_order_count_it_once() {
    /// The delay is what is tested: the first server has no quorum for longer than the 5 s timeout of a command.
    const STAGGER: Duration = Duration::from_secs(8);
    let (home, ports) = (tempfile::tempdir().unwrap(), Ports::reserve());
    let members = [1, 2, 3].map(|id| (u64::from(id), format!("127.0.0.1:{}", ports.at(id))));
    let server = async |id: u32| {
        tokio::time::sleep(STAGGER * (id - 1)).await;
        serve(id.into(), &format!("{}/{id}", home.path().display()), members.to_vec()).await
    };
    tokio::try_join!(server(1), server(2), server(3), init(1, "unused", members.to_vec())).unwrap();
}

#[test]
fn the_check_prints_the_report_of_the_readme() {
    let check = Check::<Counter>::new(1..10_u64, Just(())).seed(1).regressions(None);
    let report = check.run().unwrap_err().to_string();
    let (_, section) = include_str!("../README.md").split_once("## The smallest service").unwrap();
    let (shown, _) = section.split_once("```text\n").unwrap().1.split_once("\n```").unwrap();
    assert!(report.contains(shown.trim()), "{shown}\nis not in\n{report}");
}
