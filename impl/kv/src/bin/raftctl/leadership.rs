//! `raftctl transfer` and `raftctl drain`: hand the leadership over.

use std::time::{Duration, Instant};

use crate::args::{DrainArgs, TransferArgs};
use crate::cluster::{Cluster, rest};
use crate::failure::{Exit, Failure};
use crate::output;

/// What shows whether a command has taken effect.
const HOW_TO_CHECK: &str =
    "`raftctl status` shows the leader and any drained servers; the command is safe to retry";

pub(crate) async fn transfer(cluster: &Cluster, args: &TransferArgs) -> Result<Exit, Failure> {
    let transferred = cluster.client()?.transfer(args.to).await;
    let leader = transferred.map_err(|error| Failure::of_operator(error, HOW_TO_CHECK))?.leader;
    output::print(&format!("n{leader} is the leader\n"))?;
    Ok(Exit::Fine)
}

pub(crate) async fn drain(cluster: &Cluster, args: &DrainArgs) -> Result<Exit, Failure> {
    let began = Instant::now();
    let seen = cluster.survey(Duration::from_secs(2)).await;
    let id = args.server;
    let mut client = cluster.client_of(&seen, id)?;
    client.set_deadline(rest(cluster.options.deadline, began));
    let drained = client.drain(!args.undo).await;
    let leader = drained.map_err(|error| Failure::of_operator(error, HOW_TO_CHECK))?.leader;
    let leader =
        leader.map_or_else(|| "no leader is known".to_owned(), |id| format!("n{id} is the leader"));
    let state =
        if args.undo { "is no longer draining" } else { "is draining and will avoid leadership" };
    output::print(&format!("n{id} {state}; {leader}\n"))?;
    Ok(Exit::Fine)
}
