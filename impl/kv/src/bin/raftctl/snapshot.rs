//! `raftctl snapshot`: makes servers take a snapshot.

use std::time::{Duration, Instant};

use crate::args::SnapshotArgs;
use crate::cluster::{Cluster, leader, rest};
use crate::failure::{Exit, Failure, complain};
use crate::output;
use crate::status::reason;

/// What shows whether a snapshot was taken.
const HOW_TO_CHECK: &str =
    "`raftctl status` shows each server's snapshot index; the command is safe to retry";

pub(crate) async fn run(cluster: &Cluster, args: &SnapshotArgs) -> Result<Exit, Failure> {
    let began = Instant::now();
    let seen = cluster.survey(Duration::from_secs(2)).await;
    let mut exit = Exit::Fine;
    let servers = if args.all { seen.iter().collect() } else { Vec::from_iter(leader(&seen)) };
    if servers.is_empty() {
        return Err(Failure::NoLeader);
    }
    for server in servers {
        let id = match &server.status {
            Ok(status) => status.id,
            Err(error) => {
                complain(format_args!(
                    "cannot request a snapshot from {}: {}",
                    server.name(),
                    reason(server, error)
                ));
                exit = Exit::Unavailable;
                continue;
            }
        };
        let mut client = cluster.client_of(&seen, id)?;
        client.set_deadline(rest(cluster.options.deadline, began));
        let started =
            client.snapshot().await.map_err(|error| Failure::of_operator(error, HOW_TO_CHECK))?;
        let name = server.name();
        output::print(&format!("{name} is taking a snapshot up to index {}\n", started.index))?;
    }
    Ok(exit)
}
