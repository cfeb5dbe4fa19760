//! Latency and memory with a large state in memory, through three snapshots and a consistency check.

use std::collections::{BTreeMap, HashMap};
use std::fmt::Debug;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use checked_raft::{Role, Service, State};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::cluster::{self, Outcome, memory};
use crate::load::Load;

/// The steady load, in commands of 1 KiB a second.
const RATE: f64 = 5000.0;

/// The number of entries that one command adds before the load begins.
const FILL: u64 = 50_000;

/// The time before each snapshot and before the consistency check.
const REST: Duration = Duration::from_secs(3);

pub(crate) trait Map:
    Clone + Debug + Default + Serialize + DeserializeOwned + Send + Sync + 'static
{
    const IS_CHEAP_TO_CLONE: bool;
    fn put(&mut self, key: u64, value: String);
}

pub(crate) type Plain = HashMap<u64, String>;

impl Map for Plain {
    const IS_CHEAP_TO_CLONE: bool = false;

    fn put(&mut self, key: u64, value: String) {
        self.insert(key, value);
    }
}

/// The simplest persistent map: a tree of three levels, whose nodes are copied on write.
pub(crate) type Sharded = BTreeMap<u64, Arc<BTreeMap<u64, Arc<BTreeMap<u64, String>>>>>;

impl Map for Sharded {
    const IS_CHEAP_TO_CLONE: bool = true;

    fn put(&mut self, key: u64, value: String) {
        let branch = Arc::make_mut(self.entry(key >> 13).or_default());
        Arc::make_mut(branch.entry(key >> 5).or_default()).insert(key, value);
    }
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
struct Store<M>(M);

impl<M: Map> State for Store<M> {
    /// The first key, the number of keys that get a value of 100 bytes, and padding.
    type Command = (u64, u64, String);
    type Answer = ();
    type Query = ();
    type Reply = ();

    fn apply(&mut self, (first, count, _): (u64, u64, String)) {
        (first..first + count).for_each(|key| self.0.put(key, "v".repeat(100)));
    }

    fn query(&self, (): ()) {}

    fn frozen_view(&self) -> Option<Self> {
        M::IS_CHEAP_TO_CLONE.then(|| self.clone())
    }
}

pub(crate) async fn measure<M: Map>(folder: &Path, entries: u64, servers: u16) -> Outcome<()> {
    let servers = cluster::start::<Store<M>>(folder, servers)?;
    let mut leader = cluster::find(&servers, Role::Leader).await?;
    for first in (0..entries.div_ceil(FILL)).map(|part| part * FILL) {
        leader.submit((first, FILL.min(entries - first), String::new())).await?;
        leader = cluster::find(&servers, Role::Leader).await?;
    }
    let (term, state_memory, server) = (leader.watch().now().term, memory("VmRSS"), leader.clone());
    // A single server shows the memory, so its log has to stay short.
    let load =
        Load::start(64, Some(if servers.len() == 1 { 100.0 } else { RATE }), move |number| {
            let (server, key) = (server.clone(), u64::from(number) * 7_368_787 % entries.max(1));
            async move { server.submit((key, 1, "x".repeat(1024))).await.is_ok() }
        });
    let (began, mut phases) = (Instant::now(), Vec::new());
    for name in ["snapshot", "snapshot", "snapshot", "check"] {
        // The longest latency of the machine itself shows only in a long run.
        tokio::time::sleep(if entries == 0 { 5 * REST } else { REST }).await;
        let from = began.elapsed().as_secs_f64();
        match name {
            "snapshot" => leader.snapshot().await.map(drop)?,
            _ => check_consistency(&cluster::find(&servers, Role::Leader).await?).await?,
        }
        phases.push((name, from, began.elapsed().as_secs_f64()));
    }
    let mut seen = json!(load.end_after(REST / 3).await);
    seen["phases"] = json!(phases);
    seen["elections"] = json!(leader.watch().now().term.0 - term.0);
    (seen["state_memory"], seen["peak_memory"]) = (json!(state_memory), json!(memory("VmHWM")));
    println!("{seen}");
    // Freeing the states would take seconds.
    std::process::exit(0)
}

async fn check_consistency<M: Map>(leader: &Service<Store<M>>) -> Outcome<()> {
    let due = leader.watch().now().applied;
    leader.node().compare_states();
    while leader.watch().now().role == Role::Leader {
        tokio::time::sleep(Duration::from_millis(20)).await;
        if let Some(check) =
            leader.node().comparison().filter(|it| it.index >= due && it.is_complete())
        {
            let agree = check.digests.values().all(|it| Some(*it) == check.agreed);
            return if agree { Ok(()) } else { Err(format!("{check:?}").into()) };
        }
    }
    Err("the leader has changed during the consistency check".into())
}
