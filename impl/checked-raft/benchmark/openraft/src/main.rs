//! Measures three servers of openraft, with the clients of `examples/throughput`. It prints a line of JSON for each case.

mod counter;
#[path = "../../../examples/throughput/load.rs"]
mod load;
mod log;
mod network;
mod types;

use std::collections::BTreeSet;
use std::error::Error;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use counter::Counter;
use load::Load;
use log::Log;
use network::{Network, Server};
use openraft::{Config, SnapshotPolicy};

const USAGE: &str = "usage: openraft-peer DIR SECONDS BYTESxCLIENTS..
With PROXY in the environment, the servers reach each other through `peers proxy`.";

type Outcome<T> = Result<T, Box<dyn Error>>;

/// Starts three servers, and returns their leader.
async fn start(folder: &Path) -> Outcome<Server> {
    let config = Arc::new(Config {
        election_timeout_min: 1000,
        election_timeout_max: 2000,
        heartbeat_interval: 100,
        max_payload_entries: 4096,
        snapshot_policy: SnapshotPolicy::Never,
        ..Config::default()
    });
    let (ids, mut servers) = (BTreeSet::from([1, 2, 3]), Vec::new());
    for &id in &ids {
        let log = Log::create(&folder.join(id.to_string()))?;
        let server = Server::new(id, config.clone(), Network, log, Counter::default()).await?;
        network::listen(id, server.clone()).await?;
        servers.push(server);
    }
    // The server that initializes a cluster starts the first election.
    let leader = servers.swap_remove(0);
    leader.initialize(ids).await?;
    leader
        .wait(Some(Duration::from_secs(10)))
        .applied_index_at_least(Some(1), "the first leader")
        .await?;
    Ok(leader)
}

#[tokio::main]
async fn main() -> Outcome<()> {
    let words: Vec<String> = std::env::args().skip(1).collect();
    let [folder, seconds, cases @ ..] = &words[..] else {
        eprintln!("{USAGE}");
        std::process::exit(2)
    };
    let (leader, time) = (start(Path::new(folder)).await?, Duration::from_secs(seconds.parse()?));
    for case in cases {
        let (bytes, clients) =
            case.split_once('x').ok_or("expected a case of the form BYTESxCLIENTS")?;
        let (command, leader) = (Arc::<str>::from("x".repeat(bytes.parse()?)), leader.clone());
        // Connections are opened before the clock starts.
        leader.client_write("".into()).await?;
        let load = Load::start(clients.parse()?, None, move |_| {
            let (leader, command) = (leader.clone(), command.clone());
            async move { leader.client_write(command).await.is_ok() }
        });
        println!("{}", serde_json::json!(load.end_after(time).await));
    }
    // The runtime would wait for the threads of the logs.
    std::process::exit(0)
}
