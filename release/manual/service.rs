//! The smallest service in the README of checked-raft 0.7.0, with its deliberate bug corrected.

#![expect(unreachable_pub, reason = "the example is the root of a library")]

use checked_raft::{Config, Service, State};
use std::{error::Error, time::Duration};

#[derive(Debug, Default, serde::Serialize, serde::Deserialize)]
pub struct Counter {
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

#[tokio::test]
async fn it_serves_after_a_bootstrap() {
    let (home, ports) = (tempfile::tempdir().unwrap(), raft_testing::Ports::reserve());
    let members = [1, 2, 3].map(|id| (u64::from(id), format!("127.0.0.1:{}", ports.at(id))));
    let dir = |id| format!("{}/{id}", home.path().display());
    let server = async |id| serve(id, &dir(id), members.to_vec()).await;
    // The step of the release notes.
    let bootstrap = async {
        Ok(Service::<Counter>::bootstrap(Config::new("counter", 1, dir(1), members.to_vec()))
            .await?)
    };
    tokio::try_join!(server(1), server(2), server(3), bootstrap).unwrap();
}
