//! A new server joins a queue on a disk under half the peak load. It is a process of its own, so that its memory shows.

use std::path::Path;
use std::process::Stdio;
use std::time::{Duration, Instant};

use checked_raft::{Role, Service};
use serde_json::{Value, json};

use crate::cluster::{self, Outcome, memory};
use crate::load::Load;
use crate::queue::{Command, Queue};

const JOB_BYTES: u32 = 1000;
const CLIENTS: u32 = 256;

/// Starts clients that push jobs. If the queue is to stay as it is, every other call pops one.
fn load(server: &Service<Queue>, rate: Option<f64>, grows: bool) -> Load {
    let server = server.clone();
    Load::start(CLIENTS, rate, move |number| {
        let (server, pushes) = (server.clone(), grows || number % 2 == 0);
        let command =
            if pushes { Command::Push("x".repeat(JOB_BYTES as usize)) } else { Command::Pop };
        async move { server.submit(command).await.is_ok() }
    })
}

pub(crate) async fn measure(folder: &Path, megabytes: u64) -> Outcome<()> {
    let servers = cluster::start::<Queue>(folder, 3)?;
    let leader = cluster::find(&servers, Role::Leader).await?;
    let filling = load(&leader, None, true);
    while leader.query_stale(())? * u64::from(JOB_BYTES) < megabytes * 1_000_000 {
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    filling.end().await;
    let leader = cluster::find(&servers, Role::Leader).await?;
    let full = load(&leader, None, false);
    // The newcomer is to get the whole state in a snapshot.
    leader.snapshot().await?;
    let peak = full.end_after(Duration::from_secs(3)).await.rate;

    let (term, steady) = (leader.watch().now().term, load(&leader, Some(peak / 2.0), false));
    let mut newcomer = tokio::process::Command::new(std::env::current_exe()?);
    let newcomer = newcomer.arg(folder).arg("newcomer").stdout(Stdio::piped()).spawn()?;
    let output = newcomer.wait_with_output().await?;
    let mut seen = json!(steady.end().await);
    (seen["seconds"], seen["peak_memory"]) =
        serde_json::from_slice::<(Value, Value)>(&output.stdout)?;
    seen["elections"] = json!(leader.watch().now().term.0 - term.0);
    seen["peak_rate"] = json!(peak);
    println!("{seen}");
    // A clean end would sync gigabytes that are about to be removed.
    std::process::exit(0)
}

pub(crate) async fn be_newcomer(folder: &Path) -> Outcome<()> {
    let began = Instant::now();
    let server = Service::<Queue>::start(cluster::config(folder, 4, 3))?;
    server.join(Duration::from_mins(10)).await?;
    println!("{}", json!((began.elapsed().as_secs_f64(), memory("VmHWM"))));
    std::process::exit(0)
}
