//! `raftctl verify`: compares the states of all servers.

use std::time::{Duration, Instant};

use raft_cli::progress::Progress;
use raft_kv::api::{Comparison, StateDigest};

use crate::args::VerifyArgs;
use crate::cluster::{Cluster, ServerReply};
use crate::failure::{Exit, Failure};
use crate::output;

/// The time between two questions whether the consistency check is complete.
const PAUSE: Duration = Duration::from_millis(50);

pub(crate) async fn run(cluster: &Cluster, args: &VerifyArgs) -> Result<Exit, Failure> {
    let (mut out, results) = args.json.open()?;
    let mut progress = Progress::new();
    let compared = compare(cluster, args.patience, &mut progress).await;
    progress.clear();
    let comparison = compared?;
    results.write(&comparison)?;
    let mut table = output::table(&["id", "bytes-checksum", ""], &[]);
    for StateDigest { id, digest, differs } in &comparison.servers {
        let remark = match digest {
            None => "unreachable, or far behind",
            Some(_) if *differs => "differs",
            Some(_) => "",
        };
        table.add_row([&format!("n{id}"), digest.as_deref().unwrap_or("-"), remark]);
    }
    let Comparison { index, servers, .. } = &comparison;
    let (verdict, exit) = if servers.iter().any(|server| server.differs) {
        (
            format!(
                "DIFFERENT: server states differ at index {index}. Run `raftctl status` for \
                 the remedy."
            ),
            Exit::No,
        )
    } else if servers.iter().any(|server| server.digest.is_none()) {
        (format!("INCOMPLETE: not all servers were compared at index {index}."), Exit::No)
    } else {
        (format!("EQUAL: all servers have the same state at index {index}."), Exit::Fine)
    };
    out.print(&format!("{}\n{verdict}\n", output::lines(&table)));
    out.finish()?;
    Ok(exit)
}

/// Begins a consistency check, and waits for its end. If the leader changes before, the next one is asked.
async fn compare(
    cluster: &Cluster,
    time_limit: Duration,
    progress: &mut Progress,
) -> Result<Comparison, Failure> {
    let began = Instant::now();
    let mut client = cluster.client()?;
    loop {
        let started = client.compare_states().await?;
        let report = client.status().await?;
        let Some(id) = report.leader else { continue };
        let mut leader =
            cluster.client_of(&[ServerReply::new(client.target().clone(), Ok(report))], id)?;
        loop {
            tokio::time::sleep(PAUSE).await;
            let mut status = leader.status().await?;
            let comparison = status.comparison.take();
            let is_late = began.elapsed() >= time_limit;
            match comparison.filter(|comparison| comparison.index >= started.index) {
                Some(comparison) if comparison.complete || is_late => return Ok(comparison),
                None if is_late => {
                    return Err(Failure::NotCompared("timed out; retry with a longer --patience"));
                }
                _ if status.role != "leader" => break,
                _ => progress.show("waiting for the servers to checksum their states", None),
            }
        }
    }
}
