//! The routes that say how a server is: `/livez`, `/readyz` and `/metrics`.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use axum::Router;
use axum::extract::State;
use axum::routing::{MethodRouter, get};
use hyper::header::CONTENT_TYPE;
use metrics_exporter_prometheus::PrometheusHandle;
use raft_node::{NodeHandle, NodeStatus};
use raft_node_core::threads::lock::Locked as _;

use super::reply::Refusal;
use crate::config::Config;
use crate::server::disk::volume::Volume;
use crate::server::metrics;

/// The time that the node has to report its status. After this time it counts as not alive.
const LIFE_SIGN: Duration = Duration::from_secs(2);

/// The number of the longest election timeouts for which a server stays ready without a leader.
const ELECTIONS: u32 = 20;

/// How a server is whose node has started.
#[derive(Debug)]
pub(crate) struct Health {
    node: NodeHandle,
    metrics: PrometheusHandle,
    election_max: Duration,
    /// The first look that found no leader, if none has found one since.
    leaderless_since: Mutex<Option<Instant>>,
    is_stopping: AtomicBool,
}

impl Health {
    pub(crate) fn new(config: &Config, node: NodeHandle, metrics: PrometheusHandle) -> Arc<Health> {
        let (leaderless_since, is_stopping) = Default::default();
        Arc::new(Health {
            node,
            metrics,
            election_max: config.timing.election_max,
            leaderless_since,
            is_stopping,
        })
    }

    pub(crate) fn routes(self: &Arc<Health>) -> Router {
        let is_alive = async |State(health): State<Arc<Health>>| health.liveness().await;
        let is_ready = async |State(health): State<Arc<Health>>| health.readiness().await;
        Router::new()
            .route("/livez", get(is_alive))
            .route("/readyz", get(is_ready))
            .route("/healthz", get(is_ready))
            .with_state(self.clone())
            .route("/metrics", exposed(self.metrics.clone()))
    }

    pub(crate) fn begin_to_stop(&self) {
        self.is_stopping.store(true, Ordering::Relaxed);
    }

    /// Keeps track of the leader between two probes, until the node has stopped.
    pub(crate) async fn watch(&self) {
        while let Some(status) = self.node.status().await {
            self.time_without_leader(&status);
            tokio::time::sleep(self.election_max).await;
        }
    }

    fn time_without_leader(&self, status: &NodeStatus) -> Duration {
        let mut since = self.leaderless_since.locked();
        if status.leader.is_some() && status.in_contact != Some(false) {
            *since = None;
            return Duration::ZERO;
        }
        since.get_or_insert_with(Instant::now).elapsed()
    }

    /// Returns the status of the node, or a refusal if the node does not answer within [`LIFE_SIGN`].
    pub(crate) async fn life_sign(&self) -> Result<NodeStatus, Refusal> {
        match tokio::time::timeout(LIFE_SIGN, self.node.status()).await {
            Ok(Some(status)) => Ok(status),
            Ok(None) => Err(Refusal::overloaded("the server is stopping")),
            Err(_) => {
                let message =
                    format!("the Raft node did not respond within {} s", LIFE_SIGN.as_secs());
                Err(Refusal::overloaded(&message))
            }
        }
    }

    async fn liveness(&self) -> Result<&'static str, Refusal> {
        if self.is_stopping.load(Ordering::Relaxed) {
            return Ok("stopping\n");
        }
        self.life_sign().await.map(|_| "ok\n")
    }

    /// Says whether the cluster can count on this server, so that another one may be stopped.
    async fn readiness(&self) -> Result<&'static str, Refusal> {
        if self.is_stopping.load(Ordering::Relaxed) {
            return Err(Refusal::overloaded("the server is stopping"));
        }
        let status = self.life_sign().await?;
        let NodeStatus { applied_index, snapshot_index, leader, .. } = status;
        if self.time_without_leader(&status) > self.election_max.saturating_mul(ELECTIONS) {
            Err(Refusal::no_leader())
        } else if applied_index < snapshot_index {
            Err(Refusal::overloaded(&format!(
                "catching up: loading the snapshot of index {snapshot_index}"
            )))
        } else if self.node.awaits_space() {
            Err(Refusal::overloaded(&format!(
                "the disk is full: stuck behind the cluster at applied index {applied_index}; \
                 free disk space"
            )))
        } else if self.node.has_caught_up() {
            Ok("ok\n")
        } else if leader.is_none() {
            Err(Refusal::no_leader())
        } else {
            Err(Refusal::overloaded(&format!("catching up: applied up to index {applied_index}")))
        }
    }
}

/// Returns the routes of a server whose node has not started yet. They say how far the start is.
pub(crate) fn while_starting(volume: Arc<Volume>, metrics: PrometheusHandle) -> Router {
    Router::new()
        .route("/livez", get(async |State(volume): State<Arc<Volume>>| volume.progress() + "\n"))
        .fallback(async |State(volume): State<Arc<Volume>>| Refusal::starting(volume.progress()))
        .with_state(volume)
        .route("/metrics", exposed(metrics))
}

fn exposed(handle: PrometheusHandle) -> MethodRouter {
    let render = async |State(handle): State<PrometheusHandle>| {
        ([(CONTENT_TYPE, "text/plain; version=0.0.4; charset=utf-8")], metrics::render(&handle))
    };
    get(render).with_state(handle)
}
