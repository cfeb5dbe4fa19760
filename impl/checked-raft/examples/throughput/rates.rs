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

pub(crate) async fn measure(
    folder: &Path,
    writes: bool,
    at_leader: bool,
    time: Duration,
    cases: &[&str],
) -> Outcome<()> {
    let servers = cluster::start::<Count>(folder, 3)?;
    for case in cases {
        let (bytes, clients) =
            case.split_once('x').ok_or("expected a case of the form BYTESxCLIENTS")?;
        let (bytes, clients) = (bytes.parse()?, clients.parse()?);
        let server =
            cluster::find(&servers, if at_leader { Role::Leader } else { Role::Follower }).await?;
        let load = Load::start(clients, None, move |_| {
            let server = server.clone();
            async move {
                if writes { server.submit("x".repeat(bytes)).await } else { server.query(()).await }
                    .is_ok()
            }
        });
        println!("{}", json!(load.end_after(time).await));
    }
    Ok(())
}
