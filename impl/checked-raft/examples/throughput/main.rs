//! Our part of `impl/checked-raft/benchmark/run`. It prints each measurement as a line of JSON.

mod cluster;
mod floor;
mod join;
mod large_state;
mod load;
#[path = "../queue/state.rs"]
mod queue;
mod rates;
mod slow;

use std::path::Path;
use std::time::Duration;

use cluster::Outcome;
use large_state::{Plain, Sharded};
use serde_json::json;

const USAGE: &str = "usage: throughput DIR floor SECONDS
       throughput DIR commands|pairs|strings|reads leader|follower SECONDS BYTESxCLIENTS..
       throughput DIR plain|frozen ENTRIES SERVERS
       throughput DIR join MEGABYTES
       throughput DIR slow SCENARIO_JSON
With RATE, the clients together make that many calls in a second.
With PROXY in the environment, the servers reach each other through `peers proxy`.
With STRICT, they use strict durability.";

#[tokio::main(flavor = "current_thread")]
async fn main() -> Outcome<()> {
    let words: Vec<String> = std::env::args().skip(1).collect();
    let words: Vec<&str> = words.iter().map(String::as_str).collect();
    let folder = Path::new(words.first().unwrap_or(&""));
    let time = |seconds: &str| seconds.parse().map(Duration::from_secs);
    match words[..] {
        [_, "floor", seconds] => {
            std::fs::create_dir_all(folder)?;
            for syncs in [1, 2] {
                let rate = floor::floor(folder, time(seconds)?, syncs == 2)?;
                println!("{}", json!({ "syncs": syncs, "rate": rate }));
            }
            Ok(())
        }
        [
            _,
            calls @ ("commands" | "pairs" | "strings" | "reads"),
            at @ ("leader" | "follower"),
            seconds,
            ref cases @ ..,
        ] => rates::measure(folder, calls, at == "leader", time(seconds)?, cases).await,
        [_, "plain", entries, servers] => {
            large_state::measure::<Plain>(folder, entries.parse()?, servers.parse()?).await
        }
        [_, "frozen", entries, servers] => {
            large_state::measure::<Sharded>(folder, entries.parse()?, servers.parse()?).await
        }
        [_, "join", megabytes] => join::measure(folder, megabytes.parse()?).await,
        [_, "slow", scenario] => slow::measure(folder, serde_json::from_str(scenario)?).await,
        [_, "newcomer"] => join::be_newcomer(folder).await,
        _ => {
            eprintln!("{USAGE}");
            std::process::exit(2)
        }
    }
}
