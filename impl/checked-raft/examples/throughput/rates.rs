//! Throughput and latency with a state that costs nothing.

use std::path::Path;
use std::time::Duration;

use checked_raft::{Role, State};
use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::cluster::{self, Outcome};
use crate::load::Load;

#[derive(Debug, Default, Serialize, Deserialize)]
struct Count(u64);

impl State for Count {
    type Command = String;
    type Answer = u64;
    type Query = ();
    type Reply = u64;

    fn apply(&mut self, _: String) -> u64 {
        self.0 += 1;
        self.0
    }

    fn query(&self, (): ()) -> u64 {
        self.0
    }
}

/// Commands without a key or with one of each kind, or queries.
#[derive(Clone, Copy)]
enum Calls {
    Commands,
    Pairs,
    Strings,
    Reads,
}

pub(crate) async fn measure(
    folder: &Path,
    calls: &str,
    at_leader: bool,
    time: Duration,
    cases: &[&str],
) -> Outcome<()> {
    let servers = cluster::start::<Count>(folder, 3)?;
    let rate = std::env::var("RATE").ok().map(|it| it.parse()).transpose()?;
    let kind = match calls {
        "commands" => Calls::Commands,
        "pairs" => Calls::Pairs,
        "strings" => Calls::Strings,
        _ => Calls::Reads,
    };
    for (round, case) in cases.iter().enumerate() {
        let (bytes, clients) =
            case.split_once('x').ok_or("expected a case of the form BYTESxCLIENTS")?;
        let (bytes, clients) = (bytes.parse()?, clients.parse()?);
        let server =
            cluster::find(&servers, if at_leader { Role::Leader } else { Role::Follower }).await?;
        let load = Load::start(clients, rate, move |number| {
            let (server, command) = (server.clone(), move || "x".repeat(bytes));
            async move {
                let client = || format!("{round}-{}", number % clients);
                match kind {
                    Calls::Commands => server.submit(command()).await,
                    Calls::Pairs => server.submit_as((client(), number.into()), command()).await,
                    Calls::Strings => {
                        server.submit_as(format!("{round}-{number}"), command()).await
                    }
                    Calls::Reads => server.query(()).await,
                }
                .is_ok()
            }
        });
        let mut seen = json!(load.end_after(time).await);
        seen["peak_memory"] = json!(cluster::memory("VmHWM"));
        println!("{seen}");
    }
    Ok(())
}
