//! Servers in this process, on loopback.

use std::error::Error;
use std::net::Ipv4Addr;
use std::path::Path;

use checked_raft::{Config, Replicated, Role, Service, block_on};

pub(crate) type Outcome<T> = Result<T, Box<dyn Error>>;

/// A server's port is this plus its id. `benchmark/peers` has the same numbers.
const PORTS: u16 = 26400;
const PROXY_PORTS: u16 = 26500;

pub(crate) fn config(folder: &Path, id: u16, founders: u16) -> Config {
    let ports = if std::env::var_os("PROXY").is_some() { PROXY_PORTS } else { PORTS };
    let address = |id: u16| format!("127.0.0.1:{}", ports + id);
    let founders = (1..=founders).map(|id| (id.into(), address(id)));
    let config = Config::new("bench", id.into(), folder.join(id.to_string()), founders)
        .address(address(id))
        .listen((Ipv4Addr::LOCALHOST, PORTS + id).into());
    if std::env::var_os("STRICT").is_some() { config.strict_durability() } else { config }
}

pub(crate) fn start<S: Replicated>(folder: &Path, servers: u16) -> Outcome<Vec<Service<S>>> {
    let start = |id| Service::start(config(folder, id, servers));
    let started = (1..=servers).map(start).collect::<Result<_, _>>()?;
    block_on(Service::<S>::bootstrap(config(folder, 1, servers)))?;
    Ok(started)
}

/// Returns a server in a role, when all have caught up.
pub(crate) async fn find<S: Replicated<Query = ()>>(
    servers: &[Service<S>],
    role: Role,
) -> Outcome<Service<S>> {
    for server in servers {
        server.query(()).await?;
    }
    Ok(servers.iter().find(|it| it.watch().now().role == role).ok_or("no leader")?.clone())
}

/// Returns a figure of this process's memory in bytes: `VmRSS` now, or `VmHWM` at its peak. Only Linux has them.
pub(crate) fn memory(figure: &str) -> Option<u64> {
    let status = std::fs::read_to_string("/proc/self/status").ok()?;
    let line = status.lines().find(|line| line.starts_with(figure))?;
    Some(line.split_whitespace().nth(1)?.parse::<u64>().ok()? << 10)
}
