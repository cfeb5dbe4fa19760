//! A key-value server that embeds the library, as a user's program would. Each server of a `Service` runs it.

mod command;
mod in_memory;
mod on_disk;
mod requests;

use std::collections::BTreeMap;
use std::error::Error;
use std::fs::{self, File};
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::Arc;

use checked_raft::{Config, InMemory, Index, Role, Service};
use raft_node_core::threads::lock::Locked as _;
use tokio::signal::unix::{SignalKind, signal};

use crate::feature::Feature;
use crate::protocol::{
    DATA, EXIT_AS_LEADER, EXIT_FAILED, EXIT_REFUSED, HEARTBEAT, OWN_DATABASE, PEM_FILES,
    REQUEST_TIMEOUT, Settings, Task,
};
use command::{Context, Store, Value, Version, new, newer, old};
use in_memory::Map;
use on_disk::OnDisk;

type Ended = Result<ExitCode, Box<dyn Error>>;

/// Runs a server or an offline procedure in the working directory. A run passes the argument.
pub fn main(argument: &str) -> ExitCode {
    tracing_subscriber::fmt()
        .with_writer(std::io::stderr)
        .with_ansi(false)
        .with_target(false)
        .init();
    let run = || -> Ended {
        let (settings, task): (Settings, Task) = serde_json::from_str(argument)?;
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        // Upgraded servers differ too, so that the gate has to consider several programs.
        if settings.is_upgraded && rand::random() {
            runtime.block_on(run_version::<newer::Styles>(&settings, task))
        } else if settings.is_upgraded {
            runtime.block_on(run_version::<new::Styles>(&settings, task))
        } else {
            runtime.block_on(run_version::<old::Styles>(&settings, task))
        }
    };
    run().unwrap_or_else(|error| {
        eprintln!("{error}");
        EXIT_REFUSED.into()
    })
}

async fn run_version<V: Version>(settings: &Settings, task: Task) -> Ended {
    if settings.target.is_in_memory() {
        run::<V, InMemory<Map<V>>>(settings, task).await
    } else {
        run::<V, OnDisk<V>>(settings, task).await
    }
}

async fn run<V: Version, S: Store<V>>(settings: &Settings, task: Task) -> Ended {
    let config = config(settings)?;
    let kept = match task {
        Task::Serve => return serve::<V, S>(settings, config).await,
        Task::Init => Service::<S>::bootstrap(config).await.map(|()| None),
        Task::ConfirmMove => Service::<S>::confirm_move(config).await.map(|()| None),
        Task::LastEntry => Service::<S>::last_entry(config).await.map(Some),
        Task::Recover => Service::<S>::recover(config).await.map(Some),
        Task::RecoverWithout(index) => {
            Service::<S>::recover_without(config, Index(index)).await.map(Some)
        }
        Task::SalvagePreview => Service::<S>::salvage_preview(config).await.map(|it| Some(it.last)),
        Task::Salvage => Service::<S>::salvage(config).await.map(|it| Some(it.last)),
        Task::Restore(path) => Service::<S>::restore(config, File::open(path)?).await.map(|_| None),
        Task::Import(path) => {
            let values: BTreeMap<String, String> = serde_json::from_slice(&fs::read(path)?)?;
            let values = values.into_iter().map(|(key, text)| (key, Value { text, version: 1 }));
            Service::<S>::import(config, S::import(values.collect())).await.map(|_| None)
        }
    };
    if let Some(last) = kept? {
        println!("keeps the log up to term {}, index {}", last.term, last.index);
    }
    Ok(ExitCode::SUCCESS)
}

async fn serve<V: Version, S: Store<V>>(settings: &Settings, config: Config) -> Ended {
    let mut terminate = signal(SignalKind::terminate())?;
    let context = Context {
        own_database: settings
            .has(Feature::OwnDatabase)
            .then_some(std::path::absolute(OWN_DATABASE)?),
        poison_fixed_through: Index(settings.poison_fixed_through),
        diverges: Arc::default(),
        leader_task: Arc::default(),
    };
    let service = Service::<S>::open_with(config, context.clone()).await?;
    if settings.has(Feature::RelativePaths) {
        let elsewhere = Path::new("elsewhere");
        fs::create_dir_all(elsewhere)?;
        std::env::set_current_dir(elsewhere)?;
    }
    requests::serve(
        TcpListener::bind(settings.host.for_clients())?,
        service.clone(),
        context.clone(),
    );
    let task = async || {
        let term = service.watch().now().term.0;
        let status = service.node().status().await;
        *context.leader_task.locked() = status.map(|it| (term, it.applied_index.0));
    };
    let ended = tokio::select! {
        () = service.while_leader(task) => service.stopped().await,
        _ = terminate.recv() => service.shutdown().await,
    };
    if let Err(error) = &ended {
        eprintln!("{error}");
    }
    Ok(match ended {
        _ if service.watch().now().role == Role::Leader => EXIT_AS_LEADER.into(),
        Ok(()) => ExitCode::SUCCESS,
        Err(_) => EXIT_FAILED.into(),
    })
}

fn config(settings: &Settings) -> Result<Config, Box<dyn Error>> {
    let home = if settings.has(Feature::RelativePaths) {
        PathBuf::new()
    } else {
        std::env::current_dir()?
    };
    let (address, data) = (settings.host.for_peers().to_string(), home.join(DATA));
    let mut config = if settings.target.uses_discovery() {
        let seeds = settings.seeds.iter().map(|(_, it)| it.for_peers().to_string());
        Config::discover("chaos", address, data, seeds)
    } else {
        let founders = settings.founders.iter();
        let founders = founders.map(|(id, it)| (*id, settings.address_of(*id, *it).to_string()));
        Config::new("chaos", settings.id, data, founders).address(address)
    };
    if settings.has(Feature::Tls) {
        let [authority, certificate, key] = PEM_FILES.map(|it| home.join(it));
        config = config.tls_files(authority, certificate, key)?;
    }
    if settings.has(Feature::StrictDurability) {
        config = config.strict_durability();
    }
    if let Some(timeout) = settings.healing_timeout {
        config = config.self_healing().discovery_timeout(timeout);
    }
    Ok(config.tune(|it| {
        it.timing.election_min = settings.election_timeout;
        it.timing.election_max = 2 * settings.election_timeout;
        it.timing.heartbeat = HEARTBEAT;
        it.bounds.request_timeout = REQUEST_TIMEOUT;
        if settings.has(Feature::Snapshots) {
            (it.bounds.snapshot_log_bytes, it.bounds.compaction_patience) = (16 << 10, 32 << 10);
            it.limits.batch = 16;
        }
        let (tiny, limits, bounds) = (settings.limits, &mut it.limits, &mut it.bounds);
        limits.batch = tiny.batch.unwrap_or(limits.batch);
        limits.window = tiny.window.unwrap_or(limits.window);
        limits.reads = tiny.reads.unwrap_or(limits.reads);
        bounds.unanswered = tiny.unanswered.unwrap_or(bounds.unanswered);
        bounds.apply_backlog = tiny.apply_backlog.unwrap_or(bounds.apply_backlog);
        bounds.log_bytes = settings.log_limit.or(tiny.log_bytes).unwrap_or(bounds.log_bytes);
    }))
}
