//! The life of a server: it listens, starts its node, serves, and stops.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use metrics_exporter_prometheus::PrometheusHandle;
use raft_core::NodeId;
use raft_node::internal::certificates::Certificates;
use raft_node::{Bounds, NodeError, NodeHandle, Options};
use raft_node_core::storage::directory::absolute;
use tokio::runtime::Handle;
use tokio::sync::oneshot;
use tokio::task::spawn_blocking;

use super::disk::store_syncs;
use super::disk::volume::Volume;
use super::error::{ServerError, lost};
use super::http::connections::Limits;
use super::http::listener::{Port, PortSettings};
use super::http::routes::{Service, guarded};
use super::http::{bodies, health};
use super::start::{self, Started};
use super::tls;
use crate::client::Tls;
use crate::config::{Config, KeyError, Settings};

/// The connections at the address for health checks. Only the operators of the server should be able to reach it.
const HEALTH_LIMITS: Limits = Limits { connections: 64, per_address: 64 };

/// The time for which the end of a server waits for threads that read the disk.
const STOP_TIMEOUT: Duration = Duration::from_millis(100);

/// The time between two reports of a start.
const REPORT: Duration = Duration::from_secs(1);

/// The time between two lookups of the server's own names.
const LOOKUP_INTERVAL: Duration = Duration::from_secs(2);

/// What a server is doing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Phase<'t> {
    /// It reads its data. The text says how far it is; it is reported again whenever it has got further.
    Starting(&'t str),
    /// It answers clients and other servers, with or without a leader.
    Serving,
    /// It transfers leadership, answers the requests in flight, and closes its data.
    Stopping,
}

/// A server that is about to [run](Server::run).
#[derive(Debug)]
#[non_exhaustive]
pub struct Server {
    /// Its configuration.
    pub settings: Settings,
    /// Addresses at which to look for servers that do not answer at their usual ones.
    pub peers: Vec<(NodeId, String)>,
    /// The file to which every step of the node is appended.
    pub trace_log: Option<PathBuf>,
    /// Setting this makes the server read its certificates again.
    pub reload: Arc<AtomicBool>,
    /// Is told what the server is doing.
    pub report: fn(Phase<'_>),
}

/// The addresses on which a server listens. That for its peers is in the options.
struct Resolved {
    options: Options,
    clients: SocketAddr,
    health: Option<SocketAddr>,
}

impl Resolved {
    fn of(config: &Config) -> Result<Resolved, KeyError> {
        let (options, clients, health) =
            (config.node_options()?, config.client_address()?, config.health_address()?);
        config.warn_of_addresses();
        Ok(Resolved { options, clients, health })
    }
}

/// Where a server is reached.
struct Ports {
    clients: Port,
    health: Option<Port>,
    certificates: Option<Arc<Certificates>>,
}

impl Server {
    /// Returns a server with nothing but a configuration.
    pub fn new(settings: Settings) -> Server {
        Server {
            settings,
            peers: Vec::new(),
            trace_log: None,
            reload: Arc::default(),
            report: |_| {},
        }
    }

    /// Runs the server until `stop` completes or the node ends. If `stop` completes during the start, this returns at
    /// once. The process may then end; otherwise the data is closed when the start is over.
    ///
    /// # Errors
    ///
    /// The server cannot start, or has failed.
    pub fn run(
        mut self,
        metrics: &PrometheusHandle,
        stop: impl Future<Output = ()>,
    ) -> Result<(), ServerError> {
        self.settings.config.data = absolute(&self.settings.config.data);
        self.trace_log = self.trace_log.as_deref().map(absolute);
        let config = &self.settings.config;
        if let Err(doubt) = config.timing.check_units() {
            tracing::warn!("{doubt}");
        }
        let runtime = tokio::runtime::Builder::new_multi_thread()
            .worker_threads(config.threads)
            .thread_name("http")
            .enable_all()
            .build()
            .map_err(ServerError::System)?;
        runtime.spawn(upkeep(metrics.clone()));
        let end = runtime.block_on(async {
            let (mut stop, volume) = (pin!(stop), Volume::new(&config.data));
            let starting = async {
                let Resolved { mut options, clients, health } = self.resolve().await?;
                config.check_listeners(options.listen, clients, health)?;
                options.trace_log.clone_from(&self.trace_log);
                let ports = self.listen(clients, health, &volume, metrics)?;
                options.security = ports.certificates.as_ref().map(Certificates::for_peers);
                Ok::<_, ServerError>((self.start(options, volume).await?, ports))
            };
            let (started, ports) = tokio::select! {
                started = starting => started?,
                () = &mut stop => {
                    tracing::info!(reason = "shutdown requested during startup", "stopped");
                    (self.report)(Phase::Stopping);
                    return Ok(());
                }
            };
            self.serve(started, ports, metrics, stop).await
        });
        runtime.shutdown_timeout(STOP_TIMEOUT);
        end
    }

    /// Waits until the server's own names resolve. DNS may be late at boot, and no supervisor restarts a server that has blamed its
    /// configuration.
    async fn resolve(&self) -> Result<Resolved, ServerError> {
        self.settings.config.check_addresses()?;
        loop {
            let config = self.settings.config.clone();
            match spawn_blocking(move || Resolved::of(&config)).await.map_err(lost)? {
                Ok(resolved) => return Ok(resolved),
                Err(error) => {
                    tracing::warn!(
                        "{error}. Retrying; if the name is wrong, correct it and restart"
                    );
                    (self.report)(Phase::Starting(&error.to_string()));
                }
            }
            tokio::time::sleep(LOOKUP_INTERVAL).await;
        }
    }

    /// Begins to answer at all addresses for HTTP, before the data is touched.
    fn listen(
        &self,
        clients: SocketAddr,
        health: Option<SocketAddr>,
        volume: &Arc<Volume>,
        metrics: &PrometheusHandle,
    ) -> Result<Ports, ServerError> {
        let Settings { config, serving } = &self.settings;
        let watched = |files| tls::watched(files, NodeId(config.id), self.reload.clone());
        let certificates = config.tls.as_ref().map(watched).transpose()?;
        let starting = guarded(health::while_starting(volume.clone(), metrics.clone()), config);
        let answer_bytes = serving.limit(Bounds::default()).client_bytes();
        let open =
            |whom, address: SocketAddr, tls, limits| {
                let settings =
                    PortSettings { tls, limits, keep_alive: serving.keep_alive, answer_bytes };
                Port::open(address, settings, starting.clone())
                    .map_err(|error| ServerError::Listen { whom, address, error })
            };
        let limits = Limits {
            connections: config.max_connections,
            per_address: config.connections_per_address(),
        };
        let is_mutual = config.tls.as_ref().is_some_and(|it| it.clients_need_certificates);
        let tls = certificates.as_ref().map(|it| it.for_clients(is_mutual).into());
        let clients = open("clients", clients, tls, limits)?;
        let health = health.map(|address| open("health", address, None, HEALTH_LIMITS));
        Ok(Ports { clients, health: health.transpose()?, certificates })
    }

    /// Starts the node on another thread, and reports how far that is.
    async fn start(&self, options: Options, volume: Arc<Volume>) -> Result<Started, ServerError> {
        let (done, mut started) = oneshot::channel();
        let (settings, on) = (self.settings.clone(), volume.clone());
        spawn_blocking(move || {
            if let Err(Ok(unwanted)) = done.send(start::start(&settings, options, &on)) {
                Handle::current().block_on(unwanted.node.handle.shutdown());
            }
        });
        let mut reported = String::new();
        loop {
            let progress = volume.progress();
            if progress != reported {
                (self.report)(Phase::Starting(&progress));
                reported = progress;
            }
            if let Ok(started) = tokio::time::timeout(REPORT, &mut started).await {
                return started
                    .map_err(|_| NodeError::Panicked("server startup panicked".to_owned()))?;
            }
        }
    }

    /// Serves until there is a reason to stop, and stops.
    async fn serve(
        &self,
        Started { node, reader, manager, check }: Started,
        ports: Ports,
        metrics: &PrometheusHandle,
        stop: Pin<&mut impl Future<Output = ()>>,
    ) -> Result<(), ServerError> {
        let (config, handle) = (&self.settings.config, node.handle.clone());
        self.introduce(&handle)?;
        handle.compare_states_regularly();
        if let Some(certificates) = ports.certificates.clone() {
            handle.set_alarm_source(move || certificates.alarms());
        }
        let service = Service::new(config.clone(), handle.clone(), reader, metrics.clone());
        service.bodies.limit_to(self.settings.serving.limit(Bounds::default()).client_bytes());
        let tls = ports.certificates.as_ref().map(|it| Tls::with(it.for_peers().dial));
        ports.clients.serve(service.router_with(tls, self.settings.serving.keep_alive));
        if let Some(port) = &ports.health {
            port.serve(service.health_router());
        }
        let (health, downloads) = (service.health(), service.downloads.clone());
        drop(service);
        let (clients, peers) = (ports.clients.address, node.address);
        tracing::info!(id = config.id, cluster = config.cluster, %clients, %peers, "serving");
        (self.report)(Phase::Serving);

        let mut checked = Ok(());
        tokio::select! {
            () = stop => {}
            () = handle.ended() => {}
            end = start::check(&check, config.snapshots.mib_per_second << 22) => checked = end,
            () = manager.reclaim(&handle) => {}
            () = store_syncs::follow_snapshots(&handle, &manager) => {}
            () = downloads.expire(&handle, NodeId(config.id)) => {}
            () = health.watch() => {}
        }

        (self.report)(Phase::Stopping);
        health.begin_to_stop();
        // A leader transfers leadership while it still serves, so that its clients are sent to the next leader.
        // The node logs the outcome.
        handle.drain(true).await;
        let _ = handle.transfer(None).await;
        ports.clients.close(bodies::SILENCE_TIMEOUT.saturating_add(config.request_timeout)).await;
        handle.shutdown().await;
        let ended = spawn_blocking(|| node.join()).await.map_err(lost)?;
        // After damage, the node knows only that the storage engine refuses to work.
        check.verdict()?;
        checked?;
        Ok(ended?)
    }

    /// Tells the node the addresses that its options have no place for.
    fn introduce(&self, node: &NodeHandle) -> Result<(), ServerError> {
        node.announce_client_address(self.settings.config.own()?.0.client);
        for (server, address) in &self.peers {
            node.suggest_address(*server, address.clone());
        }
        Ok(())
    }
}

/// Keeps the histograms small while nobody asks for them.
async fn upkeep(metrics: PrometheusHandle) {
    loop {
        tokio::time::sleep(Duration::from_secs(5)).await;
        metrics.run_upkeep();
    }
}
